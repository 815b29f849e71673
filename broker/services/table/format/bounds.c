/* bounds.c - see bounds.h. */
#include "broker/services/table/format/bounds.h"

#include "common/minmax.h"

#include <math.h>

/* Returns the bytes of a value, or 0 for a kind without bounds. */
static size_t width_of(int kind)
{
    switch (kind) {
    case SHAPE_INT:
    case SHAPE_FLOAT:
    case SHAPE_DATE: return 4;
    case SHAPE_LONG:
    case SHAPE_DOUBLE:
    case SHAPE_INSTANT:
    case SHAPE_LOCAL_TIMESTAMP: return 8;
    default: return 0;
    }
}

static bool is_real(int kind)
{
    return kind == SHAPE_FLOAT || kind == SHAPE_DOUBLE;
}

/* Turns the bits of a double into an integer of the same order, and back. -0.0 comes before 0.0. */
static int64_t ordered(int64_t bits)
{
    return bits < 0 ? bits ^ INT64_MAX : bits;
}

bool column_can_have_bounds(const struct column *column)
{
    return column->repetition == 0 && width_of((int)column->kind) > 0;
}

struct table_state_bound bound_empty(const struct column *column)
{
    return (struct table_state_bound){
        .column_id = column->id, .kind = (int8_t)column->kind, .lower = INT64_MAX, .upper = INT64_MIN};
}

static int64_t read_value(struct table_state_bound *bound, const uint8_t *at)
{
    union {
        int32_t narrow;
        int64_t wide;
        float single;
        double real;
    } value;

    if (width_of(bound->kind) == sizeof value.narrow)
        memcpy(&value, at, sizeof value.narrow);
    else
        memcpy(&value, at, sizeof value.wide);
    if (!is_real(bound->kind))
        return width_of(bound->kind) == sizeof value.narrow ? value.narrow : value.wide;

    double real = bound->kind == SHAPE_FLOAT ? value.single : value.real;
    value.real = real;
    bound->has_nan |= isnan(real) != 0;
    return ordered(value.wide);
}

void bound_add_values(struct table_state_bound *bound, const struct buf *values, int64_t null_count)
{
    size_t width = width_of(bound->kind);
    bound->null_count += null_count;

    for (size_t pos = 0; pos < values->size; pos += width) {
        int64_t value = read_value(bound, values->data + pos);
        bound->lower = min_of(value, bound->lower);
        bound->upper = max_of(value, bound->upper);
    }
}

void bound_add(struct table_state_bound *bound, const struct table_state_bound *other)
{
    bound->null_count += other->null_count;
    bound->has_nan |= other->has_nan;
    bound->lower = min_of(other->lower, bound->lower);
    bound->upper = max_of(other->upper, bound->upper);
}

bool bound_is_known(const struct table_state_bound *bound)
{
    return !bound->has_nan && bound->lower <= bound->upper;
}

void bound_put(const struct table_state_bound *bound, bool is_upper, struct buf *out)
{
    union {
        int64_t wide;
        float single;
        double real;
    } value = {is_upper ? bound->upper : bound->lower};

    if (is_real(bound->kind))
        value.wide = ordered(value.wide);
    if (bound->kind == SHAPE_FLOAT) {
        float single = (float)value.real;
        value.single = single;
    }

    buf_put_varint(out, (int64_t)width_of(bound->kind));
    buf_put(out, &value, width_of(bound->kind));
}
