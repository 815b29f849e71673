/* column_names.c - see column_names.h. */
#include "broker/services/table/format/column_names.h"

#include "common/letter_case.h"
#include "common/map.h"
#include "common/printable.h"
#include "common/utf8.h"

enum { NAME_SIZE_MAX = 200 };

/* Readers take a dot for a path, and some of them fail on other punctuation. */
static void put_safe_name(struct buf *out, struct str name)
{
    name = utf8_front(name, NAME_SIZE_MAX);
    for (int32_t pos = 0, size = 0; pos < name.size; pos += size) {
        char c = name.data[pos];
        bool is_plain = (c >= '0' && c <= '9') || ((c | 0x20) >= 'a' && (c | 0x20) <= 'z');
        size = printable_size((struct str){name.data + pos, name.size - pos});

        if (is_plain || size > 1)
            buf_put(out, name.data + pos, (size_t)size);
        else
            buf_put_u8(out, '_');
        size += size == 0;
    }
    if (out->size == 0)
        buf_put_u8(out, '_');
}

/* Some letters, such as the Kelvin sign and K, have only their lower case in common. A stored name that is
 * not UTF-8 has no case. */
static void fold_case(struct buf *folded, struct str name)
{
    folded->size = 0;
    if (!utf8_is_valid(name)) {
        buf_put_str(folded, name);
        return;
    }

    struct buf lower = {0};
    (void)letter_case_put_lower(&lower, name);
    letter_case_put_upper(folded, buf_text(&lower));
    buf_free(&lower);
}

bool column_names_clash(struct str a, struct str b)
{
    struct buf folded_a = {0}, folded_b = {0};
    fold_case(&folded_a, a);
    fold_case(&folded_b, b);

    bool are_alike = str_eq(buf_text(&folded_a), buf_text(&folded_b));
    buf_free(&folded_a);
    buf_free(&folded_b);
    return are_alike;
}

static void put_plain_name(struct buf *out, const struct column *column)
{
    if (column->is_of_key)
        buf_put_str(out, STR("_key_"));
    put_safe_name(out, column->sources[0]);
}

bool column_has_plain_name(const struct column *column)
{
    struct buf plain = {0};
    put_plain_name(&plain, column);

    bool has_it = str_eq(column->name, buf_text(&plain));
    buf_free(&plain);
    return has_it;
}

/* The record's own columns have no source, and keep their names. */
static bool has_own_name(const struct column *column)
{
    return column->source_count == 0 || (!column->is_of_key && str_eq(column->name, column->sources[0]));
}

/* Readers compare names without their case. Spark has columns of its own with the reserved names. */
static void map_taken_names(const struct column *column, struct map *taken)
{
    static const char *const RESERVED[] = {
        "_FILE", "_POS", "_SPEC_ID", "_DELETED", "_PARTITION", "_ROW_ID", "_LAST_UPDATED_SEQUENCE_NUMBER"};
    struct column *parent = column->parent;
    struct buf folded = {0};

    for (size_t i = 0; i < countof(RESERVED) && !parent->parent; i++)
        map_put_str(taken, str_of(RESERVED[i]), parent);
    for (struct column *other = parent->first_child; other; other = other->next) {
        fold_case(&folded, other->name);
        if (other != column)
            map_put_str(taken, buf_text(&folded), other);
    }
    buf_free(&folded);
}

void column_take_name(struct columns *columns, struct column *column)
{
    struct map taken = {0};
    struct buf name = {0}, folded = {0};
    map_taken_names(column, &taken);
    put_plain_name(&name, column);
    fold_case(&folded, buf_text(&name));

    struct column *holder = map_get_str(&taken, buf_text(&folded));
    bool is_own_name = !column->is_of_key && str_eq(buf_text(&name), column->sources[0]);
    bool displaces = holder && holder != column->parent && is_own_name && !has_own_name(holder);

    size_t stem_size = name.size;
    for (int suffix = 2; !displaces && map_get_str(&taken, buf_text(&folded)); suffix++) {
        name.size = stem_size;
        buf_printf(&name, "_%d", suffix);
        fold_case(&folded, buf_text(&name));
    }

    column->name = arena_str(&columns->arena, buf_text(&name));
    map_free(&taken);
    buf_free(&name);
    buf_free(&folded);
    if (displaces)
        column_take_name(columns, holder);
}
