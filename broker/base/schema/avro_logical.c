/* avro_logical.c - finds a type's logical type, and converts UUIDs. See avro_logical.h. */
#include "broker/base/schema/avro_logical.h"

enum { UUID_TEXT_SIZE = 36 };

static const struct logical_name {
    const char *name;
    enum avro_kind kind;
    int32_t size; /* That a fixed must have. */
    enum avro_logical logical;
    int32_t scale;
} LOGICAL_NAMES[] = {
    {"big-decimal", AVRO_BYTES, 0, AVRO_BIG_DECIMAL, 0},
    {"uuid", AVRO_STRING, 0, AVRO_UUID, 0},
    {"uuid", AVRO_FIXED, AVRO_UUID_SIZE, AVRO_UUID, 0},
    {"duration", AVRO_FIXED, AVRO_DURATION_SIZE, AVRO_DURATION, 0},
    {"date", AVRO_INT, 0, AVRO_DATE, 0},
    {"time-millis", AVRO_INT, 0, AVRO_TIME, 3},
    {"time-micros", AVRO_LONG, 0, AVRO_TIME, 6},
    {"timestamp-millis", AVRO_LONG, 0, AVRO_TIMESTAMP, 3},
    {"timestamp-micros", AVRO_LONG, 0, AVRO_TIMESTAMP, 6},
    {"timestamp-nanos", AVRO_LONG, 0, AVRO_TIMESTAMP, 9},
    {"local-timestamp-millis", AVRO_LONG, 0, AVRO_LOCAL_TIMESTAMP, 3},
    {"local-timestamp-micros", AVRO_LONG, 0, AVRO_LOCAL_TIMESTAMP, 6},
    {"local-timestamp-nanos", AVRO_LONG, 0, AVRO_LOCAL_TIMESTAMP, 9},
};

static void detect_decimal(struct avro_type *type)
{
    static const double DIGITS_PER_BIT = 0.30102999566398120;

    int64_t precision = 0, scale = 0, precision_max = INT32_MAX;
    const struct doc *given_scale = doc_get(type->json, "scale");
    if (!doc_int64(doc_get(type->json, "precision"), &precision) ||
        (given_scale && !doc_int64(given_scale, &scale)))
        return;

    if (type->kind == AVRO_FIXED)
        precision_max = (int64_t)((8.0 * type->size - 1) * DIGITS_PER_BIT);
    if (precision < 1 || precision > precision_max || precision > INT32_MAX || scale < 0 || scale > precision)
        return;

    type->logical = AVRO_DECIMAL;
    type->precision = (int32_t)precision;
    type->scale = (int32_t)scale;
}

void avro_logical_detect(struct avro_type *type)
{
    struct str name = doc_string(doc_get(type->json, "logicalType"));
    if (str_is(name, "decimal") && (type->kind == AVRO_BYTES || type->kind == AVRO_FIXED))
        detect_decimal(type);

    for (size_t i = 0; i < countof(LOGICAL_NAMES); i++) {
        const struct logical_name *entry = &LOGICAL_NAMES[i];
        if (type->kind == entry->kind && type->size == entry->size && str_is(name, entry->name)) {
            type->logical = entry->logical;
            type->scale = entry->scale;
        }
    }
}

/* ---- logical types that have no effect ---- */

struct search {
    avro_warner warn;
    const void *context;
};

static void report(const struct search *search, const struct avro_path *path, struct str name,
                   const char *reason)
{
    struct buf text = {0};
    struct avro_error sentence = {.why = &text};
    avro_refuse(&sentence, path, "the logical type %.*s is ignored, because %s", AVRO_QUOTE(name), reason);
    search->warn(search->context, buf_text(&text));
    buf_free(&text);
}

/* Returns NULL if the logical type has an effect. */
static const char *reason_to_ignore(const struct doc *json, struct str name)
{
    int64_t size = 0;
    struct avro_type type = {.kind = avro_kind_of(doc_string(doc_get(json, "type"))), .json = json};
    if (type.kind == AVRO_FIXED && doc_int64(doc_get(json, "size"), &size) && size <= INT32_MAX)
        type.size = (int32_t)size;

    avro_logical_detect(&type);
    if (type.logical != AVRO_PLAIN)
        return NULL;

    bool is_decimal = str_is(name, "decimal"), is_known = is_decimal;
    if (is_decimal && (type.kind == AVRO_BYTES || type.kind == AVRO_FIXED))
        return "precision and scale must be whole numbers without quotes, the precision from 1 to what the "
               "type holds, and the scale from 0 to the precision";

    for (size_t i = 0; i < countof(LOGICAL_NAMES); i++)
        is_known |= str_is(name, LOGICAL_NAMES[i].name);
    return is_known ? "Avro does not define it for this type" : "Avro defines none with that name";
}

static void search_type(const struct search *search, const struct doc *json, const struct avro_path *path)
{
    for (uint32_t i = 0; doc_is(json, DOC_ARRAY) && i < json->count; i++)
        search_type(search, &json->items[i], path);
    if (!doc_is(json, DOC_OBJECT))
        return;

    struct str name = doc_string(doc_get(json, "logicalType"));
    const char *reason = name.size >= 0 ? reason_to_ignore(json, name) : NULL;
    if (reason)
        report(search, path, name, reason);

    search_type(search, doc_get(json, "items"), path);
    search_type(search, doc_get(json, "values"), path);

    const struct doc *fields = doc_get(json, "fields");
    for (uint32_t i = 0; doc_is(fields, DOC_ARRAY) && i < fields->count; i++) {
        const struct doc *field = &fields->items[i], *type = doc_get(field, "type");
        const struct avro_path inner = {path, doc_string(doc_get(field, "name")), AVRO_NONE};
        struct str misplaced = doc_string(doc_get(field, "logicalType"));
        if (misplaced.size >= 0 && !doc_get(type, "logicalType"))
            report(search, &inner, misplaced, "it belongs inside the field's \"type\", and not beside it");
        search_type(search, type, &inner);
    }
}

void avro_logical_each_ignored(const struct doc *json, avro_warner warn, const void *context)
{
    search_type(&(struct search){warn, context}, json, NULL);
}

/* ---- UUIDs ---- */

static bool follows_dash(int index)
{
    return index == 4 || index == 6 || index == 8 || index == 10;
}

void avro_uuid_put(const uint8_t bytes[AVRO_UUID_SIZE], struct buf *out)
{
    static const uint8_t HEX[] = "0123456789abcdef";

    for (int i = 0; i < AVRO_UUID_SIZE; i++) {
        if (follows_dash(i))
            buf_put_u8(out, '-');
        buf_put_u8(out, HEX[bytes[i] >> 4]);
        buf_put_u8(out, HEX[bytes[i] & 15]);
    }
}

bool avro_uuid_read(struct str text, uint8_t bytes[AVRO_UUID_SIZE])
{
    if (text.size != UUID_TEXT_SIZE)
        return false;

    const char *at = text.data;
    for (int i = 0; i < AVRO_UUID_SIZE; i++, at += 2) {
        if (follows_dash(i) && *at++ != '-')
            return false;

        int high = hex_digit_value(at[0]), low = hex_digit_value(at[1]);
        if (high < 0 || low < 0)
            return false;
        bytes[i] = (uint8_t)(high * 16 + low);
    }
    return true;
}
