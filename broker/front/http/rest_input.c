/* rest_input.c - the query and the JSON body of a call; see rest.h. */
#include "broker/front/http/rest.h"

#include "common/config.h"
#include "common/minmax.h"
#include "protocol/wire.h"

#include <jansson.h>

#define INVALID(call, ...) rest_fail(call, 400, "INVALID_REQUEST", __VA_ARGS__)

bool rest_decode(struct arena *arena, struct str text, bool is_query, struct str *decoded)
{
    char *bytes = arena_alloc(arena, (size_t)max_of(text.size, 0) + 1);
    int32_t size = 0;
    for (int32_t i = 0; i < text.size; i++) {
        if (text.data[i] != '%') {
            bytes[size++] = (char)(is_query && text.data[i] == '+' ? ' ' : text.data[i]);
            continue;
        }
        if (text.size - i < 3 || hex_digit_value(text.data[i + 1]) < 0 ||
            hex_digit_value(text.data[i + 2]) < 0)
            return false;
        bytes[size++] = (char)(hex_digit_value(text.data[i + 1]) * 16 + hex_digit_value(text.data[i + 2]));
        i += 2;
    }
    bytes[size] = '\0';
    *decoded = (struct str){bytes, size};
    return true;
}

bool rest_parse_int(struct str text, int64_t *number)
{
    bool negative = text.size > 0 && text.data[0] == '-';
    int64_t value = 0;
    for (int32_t i = negative; i < text.size; i++) {
        int digit = text.data[i] - '0';
        if (digit < 0 || digit > 9 || __builtin_mul_overflow(value, 10, &value) ||
            __builtin_add_overflow(value, negative ? -digit : digit, &value))
            return false;
    }
    *number = value;
    return text.size > negative;
}

static struct str fit_for_kafka(struct rest_call *call, struct str text, const char *name)
{
    if (text.size < 0 || (text.size <= INT16_MAX && wire_take_text(&call->arena, &text)))
        return text;
    INVALID(call, "%s is longer than %d bytes", name, INT16_MAX);
    return STR_NULL;
}

static int64_t within(struct rest_call *call, const int64_t *number, const char *name,
                      struct rest_range range)
{
    if (number && *number >= range.min && *number <= range.max)
        return *number;
    INVALID(call, "%s must be a whole number from %lld to %lld", name, (long long)range.min,
            (long long)range.max);
    return range.fallback;
}

/* ---- the query ---- */

int rest_allow_parameters(struct rest_call *call, const char *names)
{
    const char *query = call->query.data;
    int count = 0;
    for (int32_t at = 0; at < call->query.size; at++) {
        struct str name = {query + at, 0};
        for (; at < call->query.size && query[at] != '&' && query[at] != '='; at++)
            name.size++;
        if (list_has(names, name))
            count++;
        else if (name.size > 0)
            INVALID(call, "unknown parameter \"%.*s\"; %s%s", min_of(name.size, 100), name.data,
                    *names ? "the parameters are: " : "this route takes none in the URL", names);
        while (at < call->query.size && query[at] != '&')
            at++;
    }
    return count;
}

struct str rest_query_bytes(struct rest_call *call, const char *name)
{
    struct str rest = call->query, found = STR_NULL;
    int32_t name_size = (int32_t)strlen(name);
    while (rest.size > 0) {
        const char *end = memchr(rest.data, '&', (size_t)rest.size);
        struct str pair = {rest.data, end ? (int32_t)(end - rest.data) : rest.size};
        rest = end ? (struct str){end + 1, rest.size - pair.size - 1} : STR("");
        if (pair.size < name_size || memcmp(pair.data, name, (size_t)name_size) != 0 ||
            (pair.size > name_size && pair.data[name_size] != '='))
            continue;
        int32_t skipped = name_size + (pair.size > name_size);
        if (found.size >= 0)
            INVALID(call, "the parameter %s is given twice", name);
        else if (!rest_decode(&call->arena, (struct str){pair.data + skipped, pair.size - skipped}, true,
                              &found))
            INVALID(call, "the parameter %s has a %% without two hexadecimal digits; write %% as %%25", name);
    }
    return found;
}

struct str rest_query(struct rest_call *call, const char *name)
{
    return fit_for_kafka(call, rest_query_bytes(call, name), name);
}

int64_t rest_query_int(struct rest_call *call, const char *name, struct rest_range range)
{
    struct str text = rest_query_bytes(call, name);
    int64_t number = 0;
    return str_empty(text) ? range.fallback
                           : within(call, rest_parse_int(text, &number) ? &number : NULL, name, range);
}

bool rest_query_bool(struct rest_call *call, const char *name, bool fallback)
{
    struct str text = rest_query_bytes(call, name);
    if (str_is_any_case(text, "true") || str_is_any_case(text, "false"))
        return str_is_any_case(text, "true");
    if (!str_empty(text))
        INVALID(call, "%s must be true or false", name);
    return fallback;
}

/* ---- the body ---- */

json_t *rest_member(struct rest_call *call, const json_t *object, const char *name, bool required)
{
    json_t *value = json_object_get(object, name);
    if (value && !json_is_null(value))
        return value;
    if (required)
        INVALID(call, "the JSON body needs \"%s\"", name);
    return NULL;
}

struct str rest_value_str(struct rest_call *call, const json_t *value, const char *name)
{
    if (json_is_string(value))
        return fit_for_kafka(call, (struct str){json_string_value(value), (int32_t)json_string_length(value)},
                             name);
    INVALID(call, "%s must be a string", name);
    return STR_NULL;
}

int64_t rest_value_int(struct rest_call *call, const json_t *value, const char *name, struct rest_range range)
{
    int64_t number = json_integer_value(value);
    return within(call, json_is_integer(value) ? &number : NULL, name, range);
}

struct str rest_member_str(struct rest_call *call, const json_t *object, const char *name, bool required)
{
    const json_t *value = rest_member(call, object, name, required);
    return value ? rest_value_str(call, value, name) : STR_NULL;
}

int64_t rest_member_int(struct rest_call *call, const json_t *object, const char *name,
                        struct rest_range range)
{
    const json_t *value = rest_member(call, object, name, false);
    return value ? rest_value_int(call, value, name, range) : range.fallback;
}

bool rest_member_bool(struct rest_call *call, const json_t *object, const char *name, bool fallback)
{
    const json_t *value = rest_member(call, object, name, false);
    if (value && !json_is_boolean(value))
        INVALID(call, "%s must be true or false", name);
    return json_is_boolean(value) ? json_is_true(value) : fallback;
}

json_t *rest_member_array(struct rest_call *call, const json_t *object, const char *name, size_t max)
{
    json_t *value = rest_member(call, object, name, false);
    if (!value || (json_array_size(value) > 0 && json_array_size(value) <= max))
        return value;
    INVALID(call, "%s must be an array with 1 to %zu items", name, max);
    return NULL;
}

struct str rest_key(struct rest_call *call, void *iterator)
{
    return fit_for_kafka(call, str_of(json_object_iter_key(iterator)), "a member's name");
}

void rest_allow_members(struct rest_call *call, json_t *object, const char *names)
{
    if (object && !json_is_object(object))
        INVALID(call, "expected a JSON object with these members: %s", names);
    for (void *at = json_object_iter(object); at; at = json_object_iter_next(object, at)) {
        const char *key = json_object_iter_key(at);
        if (!list_has(names, str_of(key)))
            INVALID(call, "unknown member \"%.100s\"; the members are: %s", key, names);
    }
}
