/* record_json.c - see record_json.h. */
#include "broker/front/operations/record_json.h"

#include "common/config.h"
#include "common/crypto.h"

#include <jansson.h>

enum { HEADERS_MAX = 1000 };

#define NO_BYTES ((struct bytes){NULL, -1})

/* The two members that can hold the same bytes, and what an error calls them. */
struct field {
    const char *member, *base64_member, *title;
};

static const struct field key_field = {"key", "key_base64", "key"};
static const struct field value_field = {"value", "value_base64", "value"};
static const struct field header_name_field = {"name", "name_base64", "a header's name"};
static const struct field header_value_field = {"value", "value_base64", "a header's value"};

/* The first error is kept, so a function can read all of its input before anyone looks at it. */
#define REJECT(reader, ...) \
    ((reader)->error = (reader)->error.size ? (reader)->error : arena_printf((reader)->arena, __VA_ARGS__))

/* ---- members ---- */

static json_t *member_of(const json_t *object, const char *name)
{
    json_t *value = json_object_get(object, name);
    return json_is_null(value) ? NULL : value;
}

static void allow_members(struct record_json *reader, json_t *object, const char *names)
{
    if (!json_is_object(object))
        REJECT(reader, "expected a JSON object with these members: %s", names);

    for (void *at = json_object_iter(object); at && !reader->error.size;
         at = json_object_iter_next(object, at)) {
        const char *key = json_object_iter_key(at);
        reader->has_unknown_member = !list_has(names, str_of(key));
        if (reader->has_unknown_member)
            REJECT(reader, "unknown member \"%.100s\"; the members are: %s", key, names);
    }
}

static void read_number(struct record_json *reader, const json_t *object, const char *name, int64_t max,
                        int64_t *number)
{
    const json_t *value = member_of(object, name);
    if (json_is_integer(value) && json_integer_value(value) >= 0 && json_integer_value(value) <= max)
        *number = json_integer_value(value);
    else if (value)
        REJECT(reader, "%s must be a whole number from 0 to %lld", name, (long long)max);
}

static void read_timestamp(struct record_json *reader, const json_t *object)
{
    const int64_t exact_in_json = ((int64_t)1 << 53) - 1;
    const json_t *value = member_of(object, "timestamp");
    if (!reader->accepts_consumed)
        read_number(reader, object, "timestamp", exact_in_json, &reader->record.timestamp);
    else if (json_is_integer(value))
        reader->record.timestamp = json_integer_value(value);
    else if (value)
        REJECT(reader, "timestamp must be a whole number of milliseconds since 1970, such as 1767225600000");
}

/* ---- bytes ---- */

static struct bytes decode(struct record_json *reader, const json_t *string, const char *title)
{
    size_t size, cap = json_string_length(string);
    uint8_t *data = arena_alloc(reader->arena, cap + 1);
    if (json_is_string(string) &&
        base64_read((struct str){json_string_value(string), (int32_t)cap}, data, cap, &size))
        return (struct bytes){data, (int32_t)size};

    REJECT(reader, "%s is not valid base64 with padding", title);
    return NO_BYTES;
}

static struct bytes read_bytes(struct record_json *reader, const json_t *value, const char *title)
{
    if (!value || json_is_null(value))
        return NO_BYTES;
    if (json_is_string(value))
        return (struct bytes){(const uint8_t *)json_string_value(value), (int32_t)json_string_length(value)};

    const json_t *encoded = json_object_get(value, "base64");
    if (json_is_string(encoded) && json_object_size(value) == 1)
        return decode(reader, encoded, title);

    REJECT(reader, "%s must be a string, {\"base64\": \"...\"} or null; put a JSON document into a string",
           title);
    return NO_BYTES;
}

static struct bytes read_field(struct record_json *reader, const json_t *object, const struct field *field)
{
    const json_t *plain = member_of(object, field->member),
                 *encoded = member_of(object, field->base64_member);
    if (plain && encoded)
        REJECT(reader, "%s is given twice; leave out \"%s\" or \"%s\"", field->title, field->member,
               field->base64_member);

    return encoded ? decode(reader, encoded, field->title) : read_bytes(reader, plain, field->title);
}

/* ---- headers ---- */

static struct record_header read_header(struct record_json *reader, json_t *header)
{
    allow_members(reader, header,
                  reader->accepts_consumed ? "name,value,name_base64,value_base64" : "name,value");
    const json_t *given = json_object_get(header, "name");
    if (!json_is_string(given) && !json_is_object(given) && !member_of(header, "name_base64"))
        REJECT(reader, "a header needs a string \"name\"");

    struct bytes name = read_field(reader, header, &header_name_field);
    struct bytes value = read_field(reader, header, &header_value_field);
    return (struct record_header){{(const char *)name.data, name.size}, value};
}

static void read_headers(struct record_json *reader, json_t *given)
{
    size_t count = json_array_size(given) + json_object_size(given);
    bool is_collection = json_is_array(given) || json_is_object(given);
    if (!reader->accepts_consumed && (!is_collection || count > HEADERS_MAX))
        REJECT(reader, "headers must be a list or an object, with at most %d entries", HEADERS_MAX);
    if (!is_collection)
        REJECT(reader, "headers must be a list or an object");
    if (reader->error.size)
        return;

    struct record_header *next = arena_alloc(reader->arena, (count + 1) * sizeof *next);
    reader->record.headers = next;
    reader->record.header_count = (int32_t)count;

    for (size_t i = 0; i < json_array_size(given); i++)
        *next++ = read_header(reader, json_array_get(given, i));
    for (void *at = json_object_iter(given); at; at = json_object_iter_next(given, at))
        *next++ =
            (struct record_header){str_of(json_object_iter_key(at)),
                                   read_bytes(reader, json_object_iter_value(at), header_value_field.title)};
}

/* ---- the record ---- */

#define MEMBERS "key,value,headers,partition,timestamp"

bool record_json_read(struct record_json *reader, json_t *object)
{
    verify(reader->error.size == 0);
    verify(reader->record.header_count == 0);
    allow_members(reader, object,
                  reader->accepts_consumed ? MEMBERS ",key_base64,value_base64,topic,offset" : MEMBERS);
    if (json_object_size(object) == 0)
        REJECT(reader, "a record needs a member, such as \"value\"");

    read_timestamp(reader, object);
    reader->record.key = read_field(reader, object, &key_field);
    reader->record.value = read_field(reader, object, &value_field);
    if (member_of(object, "headers"))
        read_headers(reader, member_of(object, "headers"));

    int64_t partition = reader->partition;
    read_number(reader, object, "partition", INT32_MAX, &partition);
    reader->partition = (int32_t)partition;
    return reader->error.size == 0;
}
