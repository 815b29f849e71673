/*
 * json_schema_value.h - JSON values as JSON Schema compares them: numbers are exact decimals, and the order
 * of an object's members does not count. PURE.
 */
#ifndef BROKER_SCHEMA_JSON_SCHEMA_VALUE_H
#define BROKER_SCHEMA_JSON_SCHEMA_VALUE_H

#include "broker/base/schema/json_doc.h"

/* The work that a comparison or a validation may still do. It has run out once `left` is negative. */
struct json_budget {
    int64_t left;
};

static inline bool json_spend(struct json_budget *budget, int64_t steps)
{
    budget->left -= steps;
    return budget->left >= 0;
}

/* One step, and more for a long text that is scanned, hashed or copied. */
static inline bool json_spend_on(struct json_budget *budget, struct str text)
{
    return json_spend(budget, 1 + text.size / 32);
}

/* The arguments are the texts of JSON numbers. Results do not count once the budget has run out. */
int json_decimal_compare(struct str a, struct str b, struct json_budget *budget);
bool json_decimal_is_integer(struct str number);
bool json_decimal_is_zero(struct str number);
bool json_decimal_is_multiple(struct str number, struct str divisor, struct json_budget *budget);

/* As Java's BigDecimal prints it, which is what Confluent stores: 1e3 becomes 1E+3, and 1.50 stays. */
void json_decimal_print_stored(struct str number, struct buf *out);

bool json_value_equal(const struct doc *a, const struct doc *b, struct json_budget *budget);

/* Appends a text that is the same for two values exactly if they are equal. */
void json_value_put_key(const struct doc *value, struct buf *out, struct json_budget *budget);

/* Appends the JSON pointer from `root` to `value`, which is inside it. It is for messages, and may be cut. */
void json_value_put_pointer(const struct doc *root, const struct doc *value, struct buf *out);

/* Appends the beginning of a user's text, with escapes for what is not printable. */
void json_put_excerpt(struct str text, struct buf *out);

#endif
