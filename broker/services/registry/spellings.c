/* spellings.c - see spellings.h. */
#include "broker/services/registry/spellings.h"

#include "broker/services/registry/text.h"

enum { MAP_ENTRY_SIZE = 96 }; /* About what a map and the allocator add to an entry. */

struct spelled_key {
    struct list spellings; /* Those whose last record has a value. It is never empty. */
    struct list in_stale;
};

struct spelling {
    struct list in_key;
    int32_t size;
    char text[];
};

void spellings_init(struct spellings *spellings)
{
    *spellings = (struct spellings){0};
    list_init(&spellings->stale);
}

static void free_values(struct map *map)
{
    void *value = NULL;
    for (size_t at = 0; map_next(map, &at, (void *)&value);)
        mem_free(value);
    map_free(map);
}

void spellings_free(struct spellings *spellings)
{
    free_values(&spellings->keys);
    free_values(&spellings->texts);
}

static void add_spelling(struct spellings *spellings, struct spelled_key *key, struct str text)
{
    if (map_get_str(&spellings->texts, text))
        return;

    struct spelling *spelling = mem_alloc(sizeof *spelling + text_size(text));
    spelling->size = text.size;
    memcpy(spelling->text, text.data, text_size(text));
    list_push(&key->spellings, &spelling->in_key);
    map_put_str(&spellings->texts, text, spelling);
    spellings->bytes += MAP_ENTRY_SIZE + 2 * (int64_t)text.size;
}

static void remove_spelling(struct spellings *spellings, struct str text)
{
    struct spelling *spelling = map_remove_str(&spellings->texts, text);
    if (!spelling)
        return;

    list_unlink(&spelling->in_key);
    mem_free(spelling);
    spellings->bytes -= MAP_ENTRY_SIZE + 2 * (int64_t)text.size;
}

void spellings_apply(struct spellings *spellings, const struct spelling_change *change)
{
    struct spelled_key *key = map_get_str(&spellings->keys, change->key);
    if (!key && str_eq(change->key, change->text))
        return;

    if (!key) {
        key = mem_zalloc(sizeof *key);
        list_init(&key->spellings);
        map_put_str(&spellings->keys, change->key, key);
        spellings->bytes += MAP_ENTRY_SIZE + change->key.size;
        if (change->was_present)
            add_spelling(spellings, key, change->key);
    }

    if (change->is_present)
        add_spelling(spellings, key, change->text);
    else if (change->text.size >= 0)
        remove_spelling(spellings, change->text);

    list_unlink(&key->in_stale);
    if (list_empty(&key->spellings)) {
        mem_free(map_remove_str(&spellings->keys, change->key));
        spellings->bytes -= MAP_ENTRY_SIZE + change->key.size;
    } else if (!change->is_present) {
        list_push(&spellings->stale, &key->in_stale);
    }
}

static bool visit_key(const struct spelled_key *key, spelling_visit *visit, void *context)
{
    list_each(&key->spellings, link) {
        const struct spelling *spelling = container_of(link, struct spelling, in_key);
        if (!visit(context, (struct str){spelling->text, spelling->size}))
            return false;
    }
    return true;
}

bool spellings_each(const struct spellings *spellings, struct str key, spelling_visit *visit, void *context)
{
    const struct spelled_key *known = map_get_str(&spellings->keys, key);
    return known ? visit_key(known, visit, context) : visit(context, key);
}

bool spellings_each_stale(const struct spellings *spellings, spelling_visit *visit, void *context)
{
    list_each(&spellings->stale, link)
        if (!visit_key(container_of(link, struct spelled_key, in_stale), visit, context))
            return false;
    return true;
}
