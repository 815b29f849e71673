/* json_out.c - see json_out.h. */
#include "broker/front/http/json_out.h"

#include "common/printable.h"

#include <math.h>

enum { DEPTH_MAX = 64 };

void json_out_key(struct json_out *out, struct str key)
{
    verify(out->depth > 0 && !(out->arrays & 1));
    if (out->needs_comma)
        buf_put_u8(&out->text, ',');
    printable_put_json(&out->text, key.size > 0 ? key : STR(""));
    buf_put_u8(&out->text, ':');
    out->needs_comma = false;
}

static void begin_value(struct json_out *out, const char *key)
{
    if (key)
        json_out_key(out, str_of(key));
    else if (out->needs_comma)
        buf_put_u8(&out->text, ',');
    out->needs_comma = true;
}

static void open_level(struct json_out *out, const char *key, bool is_array)
{
    verify(out->depth < DEPTH_MAX);
    begin_value(out, key);
    buf_put_u8(&out->text, is_array ? '[' : '{');
    out->arrays = out->arrays << 1 | is_array;
    out->depth++;
    out->needs_comma = false;
}

void json_out_object(struct json_out *out, const char *key)
{
    open_level(out, key, false);
}

void json_out_array(struct json_out *out, const char *key)
{
    open_level(out, key, true);
}

void json_out_end(struct json_out *out)
{
    verify(out->depth > 0);
    buf_put_u8(&out->text, out->arrays & 1 ? ']' : '}');
    out->arrays >>= 1;
    out->depth--;
    out->needs_comma = true;
}

void json_out_str(struct json_out *out, const char *key, struct str value)
{
    begin_value(out, key);
    printable_put_json(&out->text, value);
}

void json_out_text(struct json_out *out, const char *key, const char *value)
{
    json_out_str(out, key, value ? str_of(value) : STR_NULL);
}

void json_out_int(struct json_out *out, const char *key, int64_t value)
{
    begin_value(out, key);
    buf_printf(&out->text, "%lld", (long long)value);
}

void json_out_count(struct json_out *out, const char *key, int64_t value)
{
    if (value < 0)
        json_out_text(out, key, NULL);
    else
        json_out_int(out, key, value);
}

void json_out_real(struct json_out *out, const char *key, double value)
{
    begin_value(out, key);
    if (isfinite(value))
        buf_printf(&out->text, "%.15g", value);
    else
        buf_printf(&out->text, "null");
}

void json_out_bool(struct json_out *out, const char *key, bool value)
{
    begin_value(out, key);
    buf_printf(&out->text, "%s", value ? "true" : "false");
}

void json_out_ints(struct json_out *out, const char *key, const int32_t *values, int32_t count)
{
    json_out_array(out, key);
    for (int32_t i = 0; i < count; i++)
        json_out_int(out, NULL, values[i]);
    json_out_end(out);
}
