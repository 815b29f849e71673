/*
 * json_out.h - writes a JSON document into a buffer, in order.
 *
 * `key` is the member's name in an object, and NULL in an array or at the top. Texts may be anybody's: see
 * printable_put_json(). PURE.
 */
#ifndef BROKER_HTTP_JSON_OUT_H
#define BROKER_HTTP_JSON_OUT_H

#include "common/buf.h"

struct json_out { /* All zero at first. */
    struct buf text;
    uint64_t arrays; /* A bit for each open level, the innermost lowest: is it an array? */
    int depth;
    bool needs_comma;
};

void json_out_object(struct json_out *out, const char *key);
void json_out_array(struct json_out *out, const char *key);
void json_out_end(struct json_out *out); /* Of the innermost object or array. */

void json_out_str(struct json_out *out, const char *key, struct str value);   /* Null is null. */
void json_out_text(struct json_out *out, const char *key, const char *value); /* NULL is null. */
void json_out_int(struct json_out *out, const char *key, int64_t value);
void json_out_count(struct json_out *out, const char *key, int64_t value); /* Below zero is null. */
void json_out_real(struct json_out *out, const char *key, double value);   /* Not finite is null. */
void json_out_bool(struct json_out *out, const char *key, bool value);
void json_out_ints(struct json_out *out, const char *key, const int32_t *values, int32_t count);
/* The name of the next member, where that is not a constant. Its value follows with the key NULL. */
void json_out_key(struct json_out *out, struct str key);

#endif
