/*
 * json_number.h - floats and doubles in JSON, with the fewest digits that read back as the same value.
 *
 * A finite value always has a point or an exponent: 0.1, 100.0, -0.0, 1e+21, 1.5e-7. The others are the
 * strings "NaN", "Infinity" and "-Infinity", as in Protobuf's JSON mapping. PURE.
 */
#ifndef BROKER_SCHEMA_JSON_NUMBER_H
#define BROKER_SCHEMA_JSON_NUMBER_H

#include "broker/base/schema/json_doc.h"

void json_number_put_double(struct buf *out, double value);
void json_number_put_float(struct buf *out, float value);

/* As Java's Double.toString() prints a finite value: 0.001, 1.0E-4, 9999999.0, 1.0E7. */
void json_number_put_java(struct buf *out, double value);

/* false: `value` is NULL, is neither a number nor one of the three strings, or is too large for the type. */
bool json_number_read_double(const struct doc *value, double *number);
bool json_number_read_float(const struct doc *value, float *number);

#endif
