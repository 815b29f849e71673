/* record_json.c - see record_json.h. */
#include "broker/front/operations/record_json.h"

#include "common/crypto.h"

enum { HEADERS_MAX = 1000 };

#define NO_BYTES ((struct bytes){NULL, -1})

/* The members of a record, and then those that only `cairn consume -o json` prints. */
enum { KEY, VALUE, HEADERS, PARTITION, TIMESTAMP, KEY_BASE64, VALUE_BASE64, TOPIC, OFFSET, RECORD_MEMBERS };

/* A header's members have the places of the key and the value. */
enum { NAME = KEY, NAME_BASE64 = KEY_BASE64 };

#define MEMBER(name)           \
    {                          \
        name, sizeof(name) - 1 \
    }

static const struct str record_names[RECORD_MEMBERS] = {
    MEMBER("key"),        MEMBER("value"),        MEMBER("headers"), MEMBER("partition"), MEMBER("timestamp"),
    MEMBER("key_base64"), MEMBER("value_base64"), MEMBER("topic"),   MEMBER("offset")};
static const struct str header_names[RECORD_MEMBERS] = {[NAME] = MEMBER("name"),
                                                        [VALUE] = MEMBER("value"),
                                                        [NAME_BASE64] = MEMBER("name_base64"),
                                                        [VALUE_BASE64] = MEMBER("value_base64")};

struct members {
    const struct doc *given[RECORD_MEMBERS]; /* NULL: the member is missing or null. */
};

/* The first error is kept, so a function can read all of its input before anyone looks at it. */
#define REJECT(reader, ...) \
    ((reader)->error = (reader)->error.size ? (reader)->error : arena_printf((reader)->arena, __VA_ARGS__))

/* ---- members ---- */

static const char *list_names(const struct record_json *reader, const struct str *names, int count)
{
    struct buf list = {0};
    for (int i = 0; i < count; i++)
        if (names[i].size)
            buf_printf(&list, "%s%s", list.size ? "," : "", names[i].data);

    const char *text = arena_str(reader->arena, buf_text(&list)).data;
    buf_free(&list);
    return text;
}

static struct members read_members(struct record_json *reader, const struct doc *object,
                                   const struct str *names)
{
    struct members members = {0};
    int count = reader->accepts_consumed ? RECORD_MEMBERS : KEY_BASE64;
    if (object->kind != DOC_OBJECT)
        REJECT(reader, "expected a JSON object with these members: %s", list_names(reader, names, count));

    for (uint32_t i = 0; i < object->count && !reader->error.size; i++) {
        const struct doc *member = &object->items[i];
        int index = 0;
        while (index < count && !(names[index].size && str_eq(member->name, names[index])))
            index++;

        reader->has_unknown_member = index == count;
        if (reader->has_unknown_member)
            REJECT(reader, "unknown member \"%.100s\"; the members are: %s", member->name.data,
                   list_names(reader, names, count));
        else if (member->kind != DOC_NULL)
            members.given[index] = member;
    }
    return members;
}

static void read_number(struct record_json *reader, const struct doc *member, int64_t max, int64_t *number)
{
    int64_t given;
    if (doc_int64(member, &given) && given >= 0 && given <= max)
        *number = given;
    else if (member)
        REJECT(reader, "%s must be a whole number from 0 to %lld", member->name.data, (long long)max);
}

static void read_timestamp(struct record_json *reader, const struct doc *member)
{
    const int64_t exact_in_json = ((int64_t)1 << 53) - 1;
    if (!reader->accepts_consumed)
        read_number(reader, member, exact_in_json, &reader->record.timestamp);
    else if (member && !doc_int64(member, &reader->record.timestamp))
        REJECT(reader, "timestamp must be a whole number of milliseconds since 1970, such as 1767225600000");
}

/* ---- bytes ---- */

static struct bytes decode(struct record_json *reader, const struct doc *string, const char *title)
{
    size_t size, cap = (size_t)string->text.size;
    uint8_t *data = arena_alloc(reader->arena, cap + 1);
    if (string->kind == DOC_STRING && base64_read(string->text, data, cap, &size))
        return (struct bytes){data, (int32_t)size};

    REJECT(reader, "%s is not valid base64 with padding", title);
    return NO_BYTES;
}

static struct bytes read_bytes(struct record_json *reader, const struct doc *value, const char *title)
{
    if (!value || value->kind == DOC_NULL)
        return NO_BYTES;
    if (value->kind == DOC_STRING)
        return (struct bytes){(const uint8_t *)value->text.data, value->text.size};

    const struct doc *encoded = doc_get(value, "base64");
    if (doc_is(encoded, DOC_STRING) && value->count == 1)
        return decode(reader, encoded, title);

    REJECT(reader, "%s must be a string, {\"base64\": \"...\"} or null; put a JSON document into a string",
           title);
    return NO_BYTES;
}

/* Reads KEY or VALUE, which either of two members may hold. An error calls it `title`. */
static struct bytes read_field(struct record_json *reader, const struct members *members, int index,
                               const char *title)
{
    const struct doc *plain = members->given[index], *encoded = members->given[KEY_BASE64 + index];
    if (plain && encoded)
        REJECT(reader, "%s is given twice; leave out \"%s\" or \"%s\"", title, plain->name.data,
               encoded->name.data);

    return encoded ? decode(reader, encoded, title) : read_bytes(reader, plain, title);
}

/* ---- headers ---- */

static struct record_header read_header(struct record_json *reader, const struct doc *header)
{
    const struct members members = read_members(reader, header, header_names);
    const struct doc *given = members.given[NAME];
    if (!doc_is(given, DOC_STRING) && !doc_is(given, DOC_OBJECT) && !members.given[NAME_BASE64])
        REJECT(reader, "a header needs a string \"name\"");

    struct bytes name = read_field(reader, &members, NAME, "a header's name");
    struct bytes value = read_field(reader, &members, VALUE, "a header's value");
    return (struct record_header){{(const char *)name.data, name.size}, value};
}

static void read_headers(struct record_json *reader, const struct doc *given)
{
    bool is_collection = given->kind == DOC_ARRAY || given->kind == DOC_OBJECT;
    if (!reader->accepts_consumed && (!is_collection || given->count > HEADERS_MAX))
        REJECT(reader, "headers must be a list or an object, with at most %d entries", HEADERS_MAX);
    if (!is_collection)
        REJECT(reader, "headers must be a list or an object");
    if (reader->error.size)
        return;

    struct record_header *headers = arena_alloc(reader->arena, given->count * sizeof *headers);
    reader->record.headers = headers;
    reader->record.header_count = (int32_t)given->count;

    for (uint32_t i = 0; i < given->count; i++) {
        const struct doc *item = &given->items[i];
        if (given->kind == DOC_ARRAY)
            headers[i] = read_header(reader, item);
        else
            headers[i] = (struct record_header){item->name, read_bytes(reader, item, "a header's value")};
    }
}

/* ---- the record ---- */

bool record_json_read(struct record_json *reader, const struct doc *object)
{
    verify(reader->error.size == 0);
    verify(reader->record.header_count == 0);
    const struct members members = read_members(reader, object, record_names);
    if (object->count == 0)
        REJECT(reader, "a record needs a member, such as \"value\"");

    read_timestamp(reader, members.given[TIMESTAMP]);
    reader->record.key = read_field(reader, &members, KEY, "key");
    reader->record.value = read_field(reader, &members, VALUE, "value");
    if (members.given[HEADERS])
        read_headers(reader, members.given[HEADERS]);

    int64_t partition = reader->partition;
    read_number(reader, members.given[PARTITION], INT32_MAX, &partition);
    reader->partition = (int32_t)partition;
    return reader->error.size == 0;
}
