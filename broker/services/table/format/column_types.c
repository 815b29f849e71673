/* column_types.c - see column_types.h. */
#include "broker/services/table/format/column_types.h"

#include "common/minmax.h"

enum { INT_DIGITS = 10, LONG_DIGITS = 19 };

struct leaf_type {
    enum shape_kind kind;
    int32_t precision, scale;
};

_Static_assert(SHAPE_LONG > SHAPE_INT && SHAPE_DOUBLE > SHAPE_FLOAT && SHAPE_DOUBLE > SHAPE_INT &&
                   SHAPE_BYTES > SHAPE_STRING,
               "the wider kind has the higher number");

static enum shape_kind widest(enum shape_kind kind)
{
    if (kind == SHAPE_INT)
        return SHAPE_LONG;
    return kind == SHAPE_FLOAT ? SHAPE_DOUBLE : kind;
}

static bool is_alike(struct leaf_type a, struct leaf_type b)
{
    return widest(a.kind) == widest(b.kind) && a.scale == b.scale;
}

/* Returns the digits before the point, or -1 unless the type's numbers are exact. */
static int32_t whole_digits(struct leaf_type type)
{
    switch (type.kind) {
    case SHAPE_INT: return INT_DIGITS;
    case SHAPE_LONG: return LONG_DIGITS;
    case SHAPE_DECIMAL: return type.precision - type.scale;
    default: return -1;
    }
}

/* The narrowest type that holds the values of both. Its kind is SHAPE_KINDS if there is none. */
static struct leaf_type join(struct leaf_type a, struct leaf_type b)
{
    enum shape_kind lower = min_of(a.kind, b.kind), higher = max_of(a.kind, b.kind);
    if (is_alike(a, b))
        return (struct leaf_type){higher, max_of(a.precision, b.precision), a.scale};
    if ((lower == SHAPE_INT && higher == SHAPE_DOUBLE) || (lower == SHAPE_STRING && higher == SHAPE_BYTES))
        return (struct leaf_type){.kind = higher};

    int32_t scale = max_of(a.scale, b.scale), precision = max_of(whole_digits(a), whole_digits(b)) + scale;
    bool are_exact = whole_digits(a) >= 0 && whole_digits(b) >= 0;
    return (struct leaf_type){are_exact && precision <= SHAPE_DIGITS_MAX ? SHAPE_DECIMAL : SHAPE_KINDS,
                              precision, scale};
}

static struct leaf_type type_of_column(const struct column *column)
{
    return (struct leaf_type){column->kind, column->precision, column->scale};
}

static struct leaf_type type_of_shape(const struct shape *shape)
{
    return (struct leaf_type){shape->kind, shape->precision, shape->scale};
}

/* A long of release 1.2.0 is taken for what the first field that names it is. */
static bool has_unit_of(const struct column *column, const struct shape *shape)
{
    if (column->kind == SHAPE_LONG && column->unit == UNIT_UNKNOWN)
        return true;
    return (column->unit == UNIT_TIME_OF_DAY) == shape->is_time_of_day;
}

struct column *column_items(const struct column *column)
{
    return column->kind == SHAPE_MAP ? column->first_child->next : column->first_child;
}

enum type_fit column_fit(const struct column *column, const struct shape *shape)
{
    while (column->kind == shape->kind && (shape->kind == SHAPE_LIST || shape->kind == SHAPE_MAP)) {
        column = column_items(column);
        shape = shape->children;
    }

    struct leaf_type own = type_of_column(column), joined = join(own, type_of_shape(shape));
    if (joined.kind == SHAPE_KINDS || !has_unit_of(column, shape))
        return FIT_NONE;
    if (is_alike(own, type_of_shape(shape)))
        return FIT_ALIKE;
    return is_alike(own, joined) ? FIT_NARROWER : FIT_CONVERTED;
}

bool column_widen(struct column *column, const struct shape *shape)
{
    struct leaf_type own = type_of_column(column), joined = join(own, type_of_shape(shape));
    verify(joined.kind < SHAPE_STRUCT);

    column->kind = joined.kind;
    column->precision = joined.precision;
    column->scale = joined.scale;
    column->unit = shape->is_time_of_day ? UNIT_TIME_OF_DAY : UNIT_NONE;
    return joined.kind != own.kind || joined.precision != own.precision || joined.scale != own.scale;
}
