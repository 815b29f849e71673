/*
 * avro_logical.h - Avro's logical types as text.
 *
 *   decimal            -12.50                        with all digits of its scale
 *   uuid               123e4567-e89b-12d3-a456-426614174000
 *   duration           P1M2DT3.004S
 *   date               2026-01-31
 *   time-*             12:30:05.250                  with 3, 6 or 9 digits after the point
 *   timestamp-*        2026-01-31T12:30:05.250Z      when read, also with an offset such as +01:00
 *   local-timestamp-*  2026-01-31T12:30:05.250
 *
 * A logical type that is unknown or invalid is ignored, as the specification demands. Nothing is rounded: a
 * text with more digits than the type keeps is refused. PURE.
 */
#ifndef BROKER_SCHEMA_AVRO_LOGICAL_H
#define BROKER_SCHEMA_AVRO_LOGICAL_H

#include "broker/base/schema/avro.h"

enum {
    AVRO_UUID_SIZE = 16,
    AVRO_DURATION_SIZE = 12,

    /* Converting a decimal takes quadratic time, so one with a higher precision is shown as bytes. */
    AVRO_DECIMAL_DIGITS_MAX = 1000,
    AVRO_DECIMAL_SIZE_MAX = 416,
};

static inline bool avro_is_time(const struct avro_type *type)
{
    return type->logical >= AVRO_DATE;
}

static inline bool avro_is_decimal(const struct avro_type *type)
{
    return type->logical == AVRO_DECIMAL && type->precision <= AVRO_DECIMAL_DIGITS_MAX;
}

/* ---- avro_logical.c ---- */

/* Sets `logical`, `precision` and `scale` from the type's properties. */
void avro_logical_detect(struct avro_type *type);

void avro_uuid_put(const uint8_t bytes[AVRO_UUID_SIZE], struct buf *out);
bool avro_uuid_read(struct str text, uint8_t bytes[AVRO_UUID_SIZE]);

/* ---- avro_decimal.c ---- */

/* `bytes` is a big-endian two's complement. false: it needs more than AVRO_DECIMAL_SIZE_MAX of them. */
bool avro_decimal_put(const struct avro_type *type, struct str bytes, struct buf *out);

/* The shortest two's complement of a decimal's unscaled value. */
struct avro_unscaled {
    uint8_t bytes[AVRO_DECIMAL_SIZE_MAX];
    int32_t size;
};

/* The text may have an exponent. false: it is no number, or does not fit the precision and the scale. */
bool avro_decimal_read(const struct avro_type *type, struct str text, struct avro_unscaled *unscaled);

/* ---- avro_time.c ---- */

/* false: it is no time of day, or lies outside the years 1 to 9999. Nothing has been appended then. */
bool avro_time_put(const struct avro_type *type, int64_t value, struct buf *out);
bool avro_time_read(const struct avro_type *type, struct str text, int64_t *value);

void avro_duration_put(const uint8_t bytes[AVRO_DURATION_SIZE], struct buf *out);
bool avro_duration_read(struct str text, uint8_t bytes[AVRO_DURATION_SIZE]);

/*
 * Gives a printable sentence about each logical type in a schema's JSON that is ignored. `json` may be NULL,
 * and need not be a valid schema.
 */
typedef void (*avro_warner)(const void *context, struct str warning);
void avro_logical_each_ignored(const struct doc *json, avro_warner warn, const void *context);

#endif
