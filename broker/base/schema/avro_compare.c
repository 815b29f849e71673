/*
 * avro_compare.c - whether one Avro schema can read what another writes, by Java's SchemaCompatibility.
 *
 * A pair of types that is met again while it is being compared counts as compatible, and each verdict is
 * remembered. The branches of a reader's union are tried without reports. If none fits, the branch of the
 * same name is compared again, so that the report names the field that has changed inside it.
 */
#include "broker/base/schema/avro.h"

#include "common/map.h"
#include "common/printable.h"

#include <stdarg.h>
#include <stdio.h>

enum {
    /* Two graphs can be walked side by side for longer than either is deep. A union is a level here too. */
    LEVELS_MAX = 10 * SCHEMA_DEPTH_MAX,

    /* Counting a remembered pair as several steps bounds the memory. */
    STEPS_TO_REMEMBER = 8,

    /* In a union with more branches, a search from the first one for each written type costs too much. */
    SMALL_UNION_MAX = 16,
};

enum verdict { VERDICT_COMPATIBLE, VERDICT_UNREPORTED, VERDICT_REPORTED };

struct pair {
    const struct avro_type *reader, *writer;
};

struct checker {
    struct schema_comparison *comparison;
    const char *reader_age, *writer_age; /* "new" and "old". */

    struct map verdicts; /* A struct pair -> its enum verdict, in the arena. */
    struct arena arena;
    int levels;
    int trials; /* The branches that are being tried. Differences are reported only if there are none. */
};

static bool can_read(struct checker *checker, struct pair pair, const struct avro_path *path);

static bool has_given_up(const struct checker *checker)
{
    return checker->comparison->steps > SCHEMA_STEPS_MAX;
}

struct finding {
    const char *rule;
    const struct avro_path *path;
    bool is_final; /* No other branch of a union can make up for it. */
};

/* The text continues "The field 'PATH' " or "The top-level type ". It returns false. */
PRINTF(3, 4) static bool report(struct checker *checker, struct finding finding, const char *format, ...)
{
    bool is_full = checker->comparison->difference_count >= SCHEMA_DIFFERENCES_MAX;
    if ((checker->trials && !finding.is_final) || has_given_up(checker) || is_full)
        return false;

    char text[1024];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);

    struct buf line = {0};
    buf_printf(&line, "%s", finding.path ? "The field '" : "The top-level type ");
    avro_path_put(finding.path, &line);
    buf_printf(&line, "%s", finding.path ? "' " : "");
    printable_put(&line, str_of(text));

    struct str description = {(const char *)line.data, (int32_t)line.size};
    schema_add_difference(checker->comparison, (struct schema_difference){finding.rule, description});
    buf_free(&line);
    return false;
}

static bool names_match(struct pair pair)
{
    return str_eq(pair.reader->name.simple, pair.writer->name.simple) ||
           avro_names_find(&pair.reader->aliases, pair.writer->name.full) != AVRO_NONE;
}

static bool is_counterpart(struct pair pair)
{
    return pair.reader->kind == pair.writer->kind && (!avro_is_named(pair.reader) || names_match(pair));
}

static bool can_promote(struct pair pair)
{
    enum avro_kind to = pair.reader->kind, from = pair.writer->kind;
    bool is_wider_number = from >= AVRO_INT && from < to && to <= AVRO_DOUBLE;
    return is_wider_number || (to == AVRO_BYTES && from == AVRO_STRING) ||
           (to == AVRO_STRING && from == AVRO_BYTES);
}

static bool can_read_symbols(struct checker *checker, struct pair pair, const struct avro_path *path)
{
    const struct avro_names *known = &pair.reader->members, *written = &pair.writer->members;
    if (avro_names_find(known, doc_string(doc_get(pair.reader->json, "default"))) != AVRO_NONE)
        return true;

    bool is_compatible = true;
    for (int32_t i = 0; i < written->count && schema_take_step(checker->comparison); i++) {
        if (avro_names_find(known, written->items[i]) == AVRO_NONE)
            is_compatible =
                report(checker, (struct finding){"MISSING_ENUM_SYMBOLS", path, false},
                       "has the symbol %.*s in the %s schema, but neither that symbol nor an enum "
                       "default in the %s schema",
                       AVRO_QUOTE(written->items[i]), checker->writer_age, checker->reader_age);
    }
    return is_compatible;
}

static bool can_read_field(struct checker *checker, struct pair records, int32_t index,
                           const struct avro_path *parent)
{
    const struct avro_field *field = &records.reader->fields[index];
    struct avro_path path = {parent, records.reader->members.items[index], AVRO_NONE};

    int32_t found = avro_names_find(&records.writer->members, path.name);
    for (int32_t i = 0; i < field->aliases.count && schema_take_step(checker->comparison); i++) {
        int32_t other = avro_names_find(&records.writer->members, field->aliases.items[i]);
        if (other == AVRO_NONE)
            continue;

        /* Java throws an exception here, which Confluent turns into a refusal. */
        if (found != AVRO_NONE)
            return report(checker, (struct finding){"AMBIGUOUS_FIELD_ALIAS", &path, true},
                          "of the %s schema matches the %s schema more than once; remove its alias %.*s",
                          checker->reader_age, checker->writer_age, AVRO_QUOTE(field->aliases.items[i]));
        found = other;
    }

    if (found != AVRO_NONE)
        return can_read(checker, (struct pair){field->type, records.writer->fields[found].type}, &path);

    return field->default_value ||
           report(checker, (struct finding){"READER_FIELD_MISSING_DEFAULT_VALUE", &path, false},
                  "has no default value in the %s schema and is missing in the %s schema",
                  checker->reader_age, checker->writer_age);
}

static bool can_read_named(struct checker *checker, struct pair pair, const struct avro_path *path)
{
    bool is_compatible =
        names_match(pair) || report(checker, (struct finding){"NAME_MISMATCH", path, false},
                                    "is %.*s in the %s schema, which has no alias for %.*s of the %s schema",
                                    AVRO_QUOTE(pair.reader->name.full), checker->reader_age,
                                    AVRO_QUOTE(pair.writer->name.full), checker->writer_age);

    if (pair.reader->size != pair.writer->size)
        return report(checker, (struct finding){"FIXED_SIZE_MISMATCH", path, false},
                      "has %d bytes in the %s schema and %d in the %s schema", pair.reader->size,
                      checker->reader_age, pair.writer->size, checker->writer_age);
    if (pair.reader->kind == AVRO_ENUM)
        return can_read_symbols(checker, pair, path) && is_compatible;

    for (int32_t i = 0; i < pair.reader->members.count && schema_take_step(checker->comparison); i++)
        is_compatible = can_read_field(checker, pair, i, path) && is_compatible;
    return is_compatible;
}

static bool try_branch(struct checker *checker, struct pair branch, const struct avro_path *path)
{
    checker->trials++;
    bool fits = can_read(checker, branch, path);
    checker->trials--;
    return fits;
}

static bool has_branch_of_same_name(struct checker *checker, struct pair pair, const struct avro_path *path)
{
    int32_t index = avro_names_find(&pair.reader->members, avro_type_name(pair.writer));
    return index != AVRO_NONE &&
           try_branch(checker, (struct pair){pair.reader->branches[index], pair.writer}, path);
}

static bool has_branch(struct checker *checker, struct pair pair, const struct avro_path *path)
{
    if (pair.reader->members.count > SMALL_UNION_MAX && has_branch_of_same_name(checker, pair, path))
        return true;

    struct pair nearest = {NULL, pair.writer};
    for (int32_t i = 0; i < pair.reader->members.count && schema_take_step(checker->comparison); i++) {
        struct pair branch = {pair.reader->branches[i], pair.writer};
        if (can_promote(branch))
            return true;
        if (!is_counterpart(branch))
            continue;

        if (try_branch(checker, branch, path))
            return true;
        nearest = branch;
    }

    report(checker, (struct finding){"MISSING_UNION_BRANCH", path, false},
           "has no branch in the %s schema that can read %.*s of the %s schema", checker->reader_age,
           AVRO_QUOTE(avro_type_name(pair.writer)), checker->writer_age);
    if (nearest.reader && !checker->trials)
        can_read(checker, nearest, path);
    return false;
}

static bool compare_pair(struct checker *checker, struct pair pair, const struct avro_path *path)
{
    if (pair.writer->kind == AVRO_UNION) {
        bool is_compatible = true;
        for (int32_t i = 0; i < pair.writer->members.count && !has_given_up(checker); i++)
            is_compatible = can_read(checker, (struct pair){pair.reader, pair.writer->branches[i]}, path) &&
                            is_compatible;
        return is_compatible;
    }

    if (pair.reader->kind == AVRO_UNION)
        return has_branch(checker, pair, path);

    if (pair.reader->kind != pair.writer->kind)
        return can_promote(pair) ||
               report(checker, (struct finding){"TYPE_MISMATCH", path, false},
                      "is %.*s in the %s schema, which cannot read %.*s of the %s schema",
                      AVRO_QUOTE(avro_type_name(pair.reader)), checker->reader_age,
                      AVRO_QUOTE(avro_type_name(pair.writer)), checker->writer_age);

    if (avro_is_named(pair.reader))
        return can_read_named(checker, pair, path);
    if (avro_is_primitive(pair.reader))
        return true;

    struct avro_path items = {path, STR_NULL, AVRO_NONE};
    return can_read(checker, (struct pair){pair.reader->items, pair.writer->items}, &items);
}

static bool can_read(struct checker *checker, struct pair pair, const struct avro_path *path)
{
    if (checker->levels >= LEVELS_MAX)
        checker->comparison->steps += SCHEMA_STEPS_MAX;
    if (!schema_take_step(checker->comparison))
        return false;
    if (avro_is_primitive(pair.writer))
        return compare_pair(checker, pair, path);

    enum verdict *verdict = map_get(&checker->verdicts, &pair, sizeof pair);
    if (verdict && (*verdict != VERDICT_UNREPORTED || checker->trials))
        return *verdict == VERDICT_COMPATIBLE;

    /* A pair that has failed in a trial is compared once more, for its reports. */
    if (verdict) {
        *verdict = VERDICT_REPORTED;
    } else {
        verdict = arena_alloc(&checker->arena, sizeof *verdict);
        *verdict = VERDICT_COMPATIBLE;
        map_put(&checker->verdicts, &pair, sizeof pair, verdict);
        checker->comparison->steps += STEPS_TO_REMEMBER;
    }

    checker->levels++;
    if (!compare_pair(checker, pair, path))
        *verdict = checker->trials ? VERDICT_UNREPORTED : VERDICT_REPORTED;
    checker->levels--;
    return *verdict == VERDICT_COMPATIBLE;
}

void avro_compare(const struct avro_type *reader, const struct avro_type *writer,
                  struct schema_comparison *comparison)
{
    struct checker checker = {.comparison = comparison,
                              .reader_age = comparison->reader_is_new ? "new" : "old",
                              .writer_age = comparison->reader_is_new ? "old" : "new"};
    bool is_compatible = can_read(&checker, (struct pair){reader, writer}, NULL);

    /* The caller takes the verdict from the differences. */
    verify(is_compatible || comparison->difference_count || has_given_up(&checker));

    map_free(&checker.verdicts);
    arena_free(&checker.arena);
}
