/*
 * json_schema_compare.c - pairs of schemas, their cycles, and allOf, anyOf, oneOf and not.
 *
 * The verdict on each pair is remembered, so definitions that refer to each other cost a step for each pair
 * and not for each path. A pair that is met again while it is being compared is assumed to be compatible:
 *
 *   UNKNOWN -> OPEN                 its comparison begins
 *   OPEN -> ASSUMED                 it is met again
 *   OPEN, ASSUMED -> COMPATIBLE     no difference was found
 *   OPEN, ASSUMED -> INCOMPATIBLE   this is final, since an assumption never adds a difference
 *   COMPATIBLE -> UNKNOWN           it was settled during the comparison of a pair that was wrongly assumed
 */
#include "broker/base/schema/json_schema_compare.h"

/* A verdict costs more than a step, so that the budget also limits the memory. */
enum { STEPS_PER_VERDICT = 4, PATH_SIZE_MAX = 600 };

enum verdict_state {
    VERDICT_UNKNOWN,
    VERDICT_OPEN,
    VERDICT_ASSUMED,
    VERDICT_COMPATIBLE,
    VERDICT_INCOMPATIBLE
};

struct json_verdict {
    enum verdict_state state;
    bool is_reported;
};

static void put_path(const struct json_path *path, struct buf *out)
{
    if (!path)
        return;

    put_path(path->parent, out);
    if (out->size > PATH_SIZE_MAX)
        return;

    if (path->parent)
        buf_put_u8(out, '/');
    if (path->name.size < 0)
        buf_put_decimal(out, path->index);
    else
        json_put_excerpt(path->name, out);
}

bool json_compare_report(struct json_comparer *comparer, const struct json_path *path, struct json_rule rule)
{
    if (!json_compare_goes_on(comparer, false))
        return false;

    bool is_new = comparer->comparison->reader_is_new;
    struct buf text = {0};
    buf_printf(&text, "At path '#/");
    put_path(path, &text);
    buf_printf(&text, "', the %s schema %s the %s schema", is_new ? "new" : "old", rule.phrase,
               is_new ? "old" : "new");

    schema_add_difference(comparer->comparison, (struct schema_difference){rule.name, buf_text(&text)});
    buf_free(&text);
    return false;
}

static bool try_pair(struct json_comparer *comparer, struct json_pair pair)
{
    comparer->quiet++;
    bool is_compatible = json_compare_parts(comparer, pair);
    comparer->quiet--;
    return is_compatible;
}

/* ---- combinations ---- */

/* Gives each member of the smaller combination ("few") a compatible one of its own in the other ("many"). */
struct matching {
    struct json_pair pair;
    bool writer_has_few;
    uint32_t many_count;
    uint32_t next; /* Members mostly keep their order, so a search begins after the last partner. */
    struct match_slot {
        bool is_taken;
        uint32_t owner;  /* The one of the few that has taken it. */
        uint32_t search; /* The last search that reached it, plus one. */
        uint32_t
            came_from; /* The slot whose owner could move here, or UINT32_MAX for the searching member. */
    } * slots;
    uint32_t *queue;
};

static bool fits(struct json_comparer *comparer, const struct matching *matching, uint32_t few, uint32_t many)
{
    struct json_pair pair = matching->pair;
    pair.writer = pair.writer->members[matching->writer_has_few ? few : many];
    pair.reader = pair.reader->members[matching->writer_has_few ? many : few];
    return try_pair(comparer, pair);
}

/* Each owner on the way to the free slot `at` moves on by one, which makes room for `member`. */
static void shift_owners(struct matching *matching, uint32_t member, uint32_t at)
{
    matching->next = at + 1;
    matching->slots[at].is_taken = true;
    for (; at != UINT32_MAX; at = matching->slots[at].came_from) {
        uint32_t from = matching->slots[at].came_from;
        matching->slots[at].owner = from == UINT32_MAX ? member : matching->slots[from].owner;
    }
}

/* A breadth-first search for an augmenting path. Pairs are compared only when it needs them. */
static bool find_partner(struct json_comparer *comparer, struct matching *matching, uint32_t member)
{
    uint32_t queued = 1;
    matching->queue[0] = UINT32_MAX;

    for (uint32_t head = 0; head < queued; head++) {
        uint32_t from = matching->queue[head];
        uint32_t mover = from == UINT32_MAX ? member : matching->slots[from].owner;

        for (uint32_t i = 0; i < matching->many_count; i++) {
            uint32_t at = (matching->next + i) % matching->many_count;
            struct match_slot *slot = &matching->slots[at];
            if (!json_spend(&comparer->parts.budget, 1))
                return false;
            if (slot->search == member + 1 || !fits(comparer, matching, mover, at))
                continue;

            slot->search = member + 1;
            slot->came_from = from;
            if (!slot->is_taken) {
                shift_owners(matching, member, at);
                return true;
            }
            matching->queue[queued++] = at;
        }
    }
    return false;
}

static bool match_members(struct json_comparer *comparer, struct json_pair pair)
{
    uint32_t writers = pair.writer->distinct_count, readers = pair.reader->distinct_count;
    struct matching matching = {.pair = pair, .writer_has_few = writers <= readers};
    uint32_t few_count = matching.writer_has_few ? writers : readers;
    matching.many_count = matching.writer_has_few ? readers : writers;
    if (!json_spend(&comparer->parts.budget, matching.many_count))
        return false;

    matching.slots = mem_zalloc((matching.many_count + 1) * sizeof *matching.slots);
    matching.queue = mem_alloc((matching.many_count + 1) * sizeof *matching.queue);
    bool is_complete = true;
    for (uint32_t i = 0; is_complete && i < few_count; i++)
        is_complete = find_partner(comparer, &matching, i);

    mem_free(matching.slots);
    mem_free(matching.queue);
    return is_complete;
}

static bool may_change_kind(const struct json_part *writer, const struct json_part *reader)
{
    if (writer->kind == reader->kind || reader->kind == KIND_ANY_OF)
        return true;
    if (writer->count == 1 && (reader->count == 1 || reader->kind == KIND_ONE_OF))
        return true;
    return reader->count == 1 && writer->kind == KIND_ALL_OF;
}

static bool compare_combinations(struct json_comparer *comparer, struct json_pair pair)
{
    static const struct json_rule CHANGED = {"COMBINED_TYPE_CHANGED",
                                             "combines its subschemas in another way than"},
                                  EXTENDED = {"PRODUCT_TYPE_EXTENDED",
                                              "has more subschemas that must all hold than"},
                                  NARROWED = {"SUM_TYPE_NARROWED", "has fewer alternatives than"},
                                  UNMATCHED = {"COMBINED_TYPE_SUBSCHEMAS_CHANGED",
                                               "has no compatible counterpart for a subschema of"};
    struct json_part *writer = pair.writer, *reader = pair.reader;
    if (!may_change_kind(writer, reader))
        return json_compare_report(comparer, pair.path, CHANGED);

    json_part_dedupe(&comparer->parts, writer);
    json_part_dedupe(&comparer->parts, reader);
    bool is_compatible = true;
    if (reader->distinct_count > writer->distinct_count && reader->kind == KIND_ALL_OF)
        is_compatible = json_compare_report(comparer, pair.path, EXTENDED);
    if (reader->distinct_count < writer->distinct_count && writer->kind != KIND_ALL_OF)
        is_compatible = json_compare_report(comparer, pair.path, NARROWED);

    if (json_compare_goes_on(comparer, is_compatible) && !match_members(comparer, pair))
        is_compatible = json_compare_report(comparer, pair.path, UNMATCHED);
    return is_compatible;
}

/* One alternative of the reader is enough for a plain writer, and so is one of a writer's allOf. */
static bool fits_a_member(struct json_comparer *comparer, struct json_pair pair)
{
    const struct json_part *writer = pair.writer, *reader = pair.reader;
    if (json_part_is_combination(reader) && (reader->count == 1 || reader->kind != KIND_ALL_OF))
        for (uint32_t i = 0; i < reader->count && comparer->parts.budget.left >= 0; i++)
            if (try_pair(comparer, (struct json_pair){pair.writer, reader->members[i], pair.path}))
                return true;

    if (json_part_is_combination(writer) && (writer->count == 1 || writer->kind == KIND_ALL_OF))
        for (uint32_t i = 0; i < writer->count && comparer->parts.budget.left >= 0; i++)
            if (try_pair(comparer, (struct json_pair){writer->members[i], pair.reader, pair.path}))
                return true;
    return false;
}

/* ---- pairs ---- */

static bool compare_negations(struct json_comparer *comparer, struct json_pair pair)
{
    struct json_pair reversed = {
        .writer = json_part_child(&comparer->parts, pair.reader, json_part_get(pair.reader, KW_NOT)),
        .reader = json_part_child(&comparer->parts, pair.writer, json_part_get(pair.writer, KW_NOT))};
    return try_pair(comparer, reversed) ||
           json_compare_report(comparer, JSON_PATH(pair.path, STR("not")),
                               (struct json_rule){"NOT_TYPE_EXTENDED", "excludes more than"});
}

/* Kafka Connect has written its decimals both as strings and as numbers. */
static bool is_connect_bytes(const struct json_part *part)
{
    return part->is_whole && str_is(doc_string(doc_get(part->at.doc, "connect.type")), "bytes");
}

static bool compare_by_kind(struct json_comparer *comparer, struct json_pair pair)
{
    const struct json_part *writer = pair.writer, *reader = pair.reader;
    if (json_part_is_combination(writer) && json_part_is_combination(reader))
        return compare_combinations(comparer, pair);

    if (writer->kind != reader->kind)
        return fits_a_member(comparer, pair) || (is_connect_bytes(writer) && is_connect_bytes(reader)) ||
               json_compare_report(comparer, pair.path,
                                   (struct json_rule){"TYPE_CHANGED", "has another type than"});
    if (writer->kind == KIND_NOT)
        return compare_negations(comparer, pair);

    bool is_compatible = true;
    if (writer->kind == KIND_OBJECT)
        is_compatible = json_compare_objects(comparer, pair);
    else if (writer->kind == KIND_ARRAY)
        is_compatible = json_compare_arrays(comparer, pair);
    return json_compare_values(comparer, pair) && is_compatible;
}

static struct json_verdict *verdict_of(struct json_comparer *comparer, struct json_pair pair)
{
    const void *key[] = {pair.writer, pair.reader};
    struct json_verdict *verdict = map_get(&comparer->verdicts, (const void *)key, sizeof key);
    if (!verdict) {
        json_spend(&comparer->parts.budget, STEPS_PER_VERDICT);
        verdict = arena_zalloc(&comparer->parts.arena, sizeof *verdict);
        map_put(&comparer->verdicts, (const void *)key, sizeof key, verdict);
    }
    return verdict;
}

static bool settle(struct json_comparer *comparer, struct json_pair pair, struct json_verdict *verdict)
{
    verify(verdict->state == VERDICT_UNKNOWN);
    size_t settled_before = comparer->settled.count;
    verdict->state = VERDICT_OPEN;
    verdict->is_reported = !comparer->quiet;

    bool is_compatible = compare_by_kind(comparer, pair);
    verify(verdict->state == VERDICT_OPEN || verdict->state == VERDICT_ASSUMED);
    if (is_compatible)
        vec_push(&comparer->settled, verdict);
    while (!is_compatible && verdict->state == VERDICT_ASSUMED && comparer->settled.count > settled_before)
        comparer->settled.items[--comparer->settled.count]->state = VERDICT_UNKNOWN;

    verdict->state = is_compatible ? VERDICT_COMPATIBLE : VERDICT_INCOMPATIBLE;
    return is_compatible;
}

static bool compare_once(struct json_comparer *comparer, struct json_pair pair)
{
    struct json_verdict *verdict = verdict_of(comparer, pair);
    if (verdict->state == VERDICT_UNKNOWN)
        return settle(comparer, pair, verdict);
    if (verdict->state == VERDICT_OPEN)
        verdict->state = VERDICT_ASSUMED;
    if (verdict->state != VERDICT_INCOMPATIBLE)
        return true;

    /* So far it was only tried as an alternative, so its differences are still to be reported. */
    if (!comparer->quiet && !verdict->is_reported) {
        verdict->is_reported = true;
        compare_by_kind(comparer, pair);
    }
    return false;
}

/* Whether comparing it can take more than a few steps. */
static bool is_worth_remembering(const struct json_part *part)
{
    return json_part_is_combination(part) || part->kind == KIND_OBJECT || part->kind == KIND_ARRAY ||
           part->kind == KIND_NOT || part->kind == KIND_ENUM;
}

bool json_compare_parts(struct json_comparer *comparer, struct json_pair pair)
{
    if (comparer->depth >= JSON_SCHEMA_NESTING_MAX)
        comparer->parts.budget.left = -1;
    if (!json_spend(&comparer->parts.budget, 1))
        return false;

    pair.writer = json_part_resolve(&comparer->parts, pair.writer);
    pair.reader = json_part_resolve(&comparer->parts, pair.reader);
    if (pair.writer->kind == KIND_FALSE || pair.reader->kind == KIND_EMPTY)
        return true;

    comparer->depth++;
    bool is_compatible = is_worth_remembering(pair.writer) || is_worth_remembering(pair.reader)
                             ? compare_once(comparer, pair)
                             : compare_by_kind(comparer, pair);
    comparer->depth--;
    return is_compatible;
}

static void report_problem(struct schema_comparison *comparison, const struct json_schema *schema)
{
    bool is_new = (&schema->base == comparison->reader) == comparison->reader_is_new;
    struct buf text = {0};
    buf_printf(&text, "The %s schema cannot be compared. %.*s", is_new ? "new" : "old",
               STR_ARG(buf_text(&schema->problem)));

    schema_add_difference(comparison, (struct schema_difference){"INVALID_SCHEMA", buf_text(&text)});
    buf_free(&text);
}

void json_schema_compare(struct schema_comparison *comparison)
{
    const struct json_schema *writer = (const struct json_schema *)comparison->writer;
    const struct json_schema *reader = (const struct json_schema *)comparison->reader;
    if (writer->problem.size || reader->problem.size) {
        report_problem(comparison, writer->problem.size ? writer : reader);
        return;
    }

    struct json_comparer comparer = {.comparison = comparison};
    comparer.parts.budget.left = SCHEMA_STEPS_MAX - (int64_t)comparison->steps;
    struct json_pair roots = {.writer = json_part_of(&comparer.parts, writer, writer->root),
                              .reader = json_part_of(&comparer.parts, reader, reader->root)};

    bool is_compatible = json_compare_parts(&comparer, roots);
    comparison->steps = (size_t)(SCHEMA_STEPS_MAX - comparer.parts.budget.left);
    verify(is_compatible || comparison->difference_count > 0 || comparison->steps > SCHEMA_STEPS_MAX);

    json_parts_free(&comparer.parts);
    map_free(&comparer.verdicts);
    vec_free(&comparer.settled);
}
