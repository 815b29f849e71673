/*
 * lenient.h - gives the members of a request's body the types that the routes expect.
 *
 * WHY. Confluent reads a body with Jackson, which converts between scalars, and templates and shell scripts
 * rely on that:
 *
 *     an integer  may be in quotes, or have a fraction, which is cut off
 *     a boolean   may be in quotes as true, True or TRUE, or be an integer, of which only 0 is false
 *     a string    may be a number or a boolean
 *
 * For an integer or a boolean, spaces in the quotes do not count, and "" and "null" are null. PURE.
 */
#ifndef BROKER_REGISTRY_LENIENT_H
#define BROKER_REGISTRY_LENIENT_H

#include "broker/base/schema/json_doc.h"

/* Returns a copy in the arena. What cannot be converted stays as it is, for the route to refuse. */
const struct doc *lenient_convert_body(const struct doc *body, struct arena *arena);

/* Without the white space around it, and without a plus sign before a digit. */
struct str lenient_trim(struct str text);

#endif
