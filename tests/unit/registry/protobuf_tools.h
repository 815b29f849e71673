/* protobuf_tools.h - what the tests of Protobuf schemas share. Each text lives until protobuf_finish(). */
#ifndef TESTS_UNIT_PROTOBUF_TOOLS_H
#define TESTS_UNIT_PROTOBUF_TOOLS_H

#include "broker/base/schema/schema.h"

#define PROTO3 "syntax = \"proto3\";\n"

void protobuf_finish(void);

const char *protobuf_text(const char *format, ...) PRINTF(1, 2);
const char *protobuf_take(struct buf *buf); /* It frees `buf`. */

/* `imported` may be NULL. Otherwise it is the text of the reference "a.proto". The schema must be valid. */
const struct schema *protobuf_parse(const char *text, const char *imported, enum schema_origin origin);
const struct schema *protobuf_new(const char *text);

/* Why a new schema is refused with this error. */
const char *protobuf_refusal(const char *text, enum err expected);
const char *protobuf_print(const struct schema *schema, enum schema_form form);

/* All differences, one after the other. It is empty if the reader, which is the new one, is compatible. */
const char *protobuf_differences(const struct schema *reader, const struct schema *writer);

/* Each returns the result, or the error after "invalid: " or "limit: ". Records are in hexadecimal. */
const char *protobuf_decode(const struct schema *schema, const char *hex);
const char *protobuf_encode(const struct schema *schema, const char *message, const char *json);

#endif
