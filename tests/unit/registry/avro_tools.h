/*
 * avro_tools.h - what the tests of Avro share.
 *
 * In all JSON that these functions take or return, ' stands for ". Results live until avro_tools_free().
 */
#ifndef TESTS_UNIT_AVRO_TOOLS_H
#define TESTS_UNIT_AVRO_TOOLS_H

#include "broker/base/schema/schema.h"

/* What a call has produced, or the reason if `err` is set. */
struct avro_result {
    enum err err;
    const char *text;
    struct schema *schema;
};

void avro_tools_free(void);

/* Both return a text with a NUL byte behind it. The first frees `buf`. */
const char *avro_text_take(struct buf *buf);
const char *avro_text(const char *format, ...) PRINTF(1, 2);
struct str avro_with_quotes(const char *text); /* Its ' become ". */

/* `references` ends with NULL, or is NULL. */
struct avro_result avro_try_parse(const char *text, enum schema_origin origin, const char *const *references);
struct schema *avro_new(const char *text); /* It must be valid. */
const char *avro_printed(const struct schema *schema, enum schema_form form);

/* The differences, a line each. The text is empty if there are none. */
struct avro_result avro_try_compare(const struct schema *reader, const struct schema *writer);

/* Payloads are written in hexadecimal. */
struct avro_result avro_try_decode(const struct schema *schema, const char *hex);
struct avro_result avro_try_encode(const struct schema *schema, const char *json);

#endif
