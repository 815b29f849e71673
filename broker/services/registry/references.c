/* references.c - the references of a schema under normalize=true, where their order does not count. PURE. */
#include "broker/services/registry/call.h"

#include "common/sort.h"
#include "common/vec.h"

struct placed {
    struct registry_reference reference;
    int64_t index; /* In the schema's list. */
};

typedef VEC(struct placed) placed_list;

static int compare_targets(const struct placed *a, const struct placed *b)
{
    int order = str_cmp(a->reference.subject, b->reference.subject);
    return order ? order : compare_ints(a->reference.version, b->reference.version);
}

static int compare_contents(const struct placed *a, const struct placed *b)
{
    int order = compare_targets(a, b);
    return order ? order : str_cmp(a->reference.name, b->reference.name);
}

static int by_content(const void *left, const void *right)
{
    const struct placed *a = left, *b = right;
    int order = compare_contents(a, b);
    return order ? order : compare_ints(a->index, b->index);
}

static int by_target(const void *left, const void *right)
{
    const struct placed *a = left, *b = right;
    int order = compare_targets(a, b);
    return order ? order : compare_ints(a->index, b->index);
}

/* The first of each set of equal references, sorted by content. The caller frees the list. */
static placed_list find_distinct(const struct registry_schema *schema)
{
    placed_list list = {0};
    for (size_t i = 0; i < schema->reference_count; i++)
        vec_push(&list, ((struct placed){schema->references[i], (int64_t)i}));
    sort_array(&list, by_content);

    size_t kept = 0;
    for (size_t i = 0; i < list.count; i++)
        if (!kept || compare_contents(&list.items[kept - 1], &list.items[i]))
            list.items[kept++] = list.items[i];

    list.count = kept;
    return list;
}

void references_normalize(struct registry_schema *schema, struct arena *arena)
{
    placed_list list = find_distinct(schema);
    sort_array(&list, by_target);

    struct registry_reference *references = arena_alloc(arena, list.count * sizeof *references);
    for (size_t i = 0; i < list.count; i++)
        references[i] = list.items[i].reference;

    schema->references = references;
    schema->reference_count = list.count;
    vec_free(&list);
}

bool references_are_same_set(const struct registry_schema *a, const struct registry_schema *b)
{
    placed_list first = find_distinct(a), second = find_distinct(b);
    bool is_same = first.count == second.count;
    for (size_t i = 0; is_same && i < first.count; i++)
        is_same = !compare_contents(&first.items[i], &second.items[i]);

    vec_free(&first);
    vec_free(&second);
    return is_same;
}
