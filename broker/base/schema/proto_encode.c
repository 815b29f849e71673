/*
 * proto_encode.c - encodes the JSON form of proto_json.h as a Protobuf record.
 *
 * As the reference libraries do, it writes the fields in the order of their numbers, and leaves out a zero
 * that has no presence.
 */
#include "broker/base/schema/proto_json.h"
#include "broker/base/schema/proto_scan.h"
#include "broker/base/schema/proto_steps.h"

#include "broker/base/schema/json_number.h"
#include "common/sort.h"
#include "common/utf8.h"

enum { QUOTED_MAX = 64 };

struct encoder {
    const struct proto_schema *schema;
    struct buf *out;
    size_t out_size_max;
    struct buf bytes; /* The last base64 value. */
    struct arena arena;
    struct avro_error error;
    int depth;
};

struct member {
    const struct proto_field *field;
    const struct doc *value;
};

struct members {
    struct member *items;
    size_t count;
};

static bool put_message(struct encoder *encoder, const struct proto_message *message, const struct doc *value,
                        const struct avro_path *path);

static bool refuse_value(struct encoder *encoder, const struct avro_path *path, const char *expected,
                         const struct doc *value)
{
    static const char *const KINDS[] = {
        [DOC_NULL] = "null", [DOC_FALSE] = "false",    [DOC_TRUE] = "true",       [DOC_NUMBER] = "",
        [DOC_STRING] = "\"", [DOC_ARRAY] = "an array", [DOC_OBJECT] = "an object"};

    return avro_refuse(&encoder->error, path, "expected %s, but found %s%.*s%s", expected, KINDS[value->kind],
                       STR_ARG(utf8_front(value->text, QUOTED_MAX)), value->kind == DOC_STRING ? "\"" : "");
}

static bool has_text(const struct doc *value)
{
    return value->kind == DOC_NUMBER || value->kind == DOC_STRING;
}

static bool read_integer(enum proto_type type, const struct doc *value, uint64_t *bits)
{
    struct proto_integer integer;
    return has_text(value) && proto_json_integer(value->text, &integer) &&
           proto_integer_to_bits(type, integer, bits);
}

static bool read_real(enum proto_type type, const struct doc *value, uint64_t *bits)
{
    double real = 0;
    float narrow = 0;
    struct doc number = *value;
    if (value->kind == DOC_STRING && !strpbrk(value->text.data, "nNxX") &&
        proto_read_real(value->text, &real))
        number.kind = DOC_NUMBER;

    bool is_read = type == PROTO_FLOAT ? json_number_read_float(&number, &narrow)
                                       : json_number_read_double(&number, &real);
    *bits = proto_real_to_bits(type, type == PROTO_FLOAT ? (double)narrow : real);
    return is_read;
}

static bool read_enum(const struct proto_field *field, const struct doc *value, uint64_t *bits)
{
    const struct proto_constant *constant = proto_constant_by_name(field->enumeration, doc_string(value));
    *bits = constant ? (uint64_t)(int64_t)constant->number : 0;
    return constant || (value->kind == DOC_NULL && proto_is_null_enum(field)) ||
           read_integer(PROTO_ENUM, value, bits);
}

static bool read_base64(struct encoder *encoder, const struct doc *value, struct str *bytes)
{
    encoder->bytes.size = 0;
    bool is_read = value->kind == DOC_STRING && proto_read_base64(value->text, &encoder->bytes);
    *bytes = buf_text(&encoder->bytes);
    return is_read;
}

static bool read_scalar(struct encoder *encoder, const struct proto_field *field, const struct doc *value,
                        struct proto_wire *wire)
{
    *wire = (struct proto_wire){field->number, proto_wire_type_of(field->type), 0, STR("")};
    switch (field->type) {
    case PROTO_UNRESOLVED: return false;
    case PROTO_DOUBLE:
    case PROTO_FLOAT: return read_real(field->type, value, &wire->bits);
    case PROTO_ENUM: return read_enum(field, value, &wire->bits);
    case PROTO_BYTES: return read_base64(encoder, value, &wire->bytes);
    case PROTO_BOOL: wire->bits = value->kind == DOC_TRUE; return wire->bits || value->kind == DOC_FALSE;
    case PROTO_STRING: wire->bytes = value->text; return value->kind == DOC_STRING;
    default: return read_integer(field->type, value, &wire->bits);
    }
}

static bool refuse_scalar(struct encoder *encoder, const struct proto_field *field, const struct doc *value,
                          const struct avro_path *path)
{
    if (field->type == PROTO_UNRESOLVED)
        return avro_refuse(&encoder->error, path, "its type %.*s is not defined", STR_ARG(field->type_name));

    struct str name = field->enumeration ? field->enumeration->full_name : field->type_name;
    struct str expected = arena_printf(&encoder->arena, "a value of the type %.*s", STR_ARG(name));
    return refuse_value(encoder, path, field->type == PROTO_BYTES ? "a string in base64" : expected.data,
                        value);
}

static bool has_room(struct encoder *encoder, const struct avro_path *path)
{
    return encoder->out->size <= encoder->out_size_max ||
           avro_exceed(&encoder->error, path, "the record has more than %d bytes", SCHEMA_DECODED_MAX);
}

/* One value of a field, or one item of a repeated field. */
static bool put_value(struct encoder *encoder, const struct proto_field *field, const struct doc *value,
                      const struct avro_path *path)
{
    if (field->message) {
        struct proto_wire_block block =
            proto_wire_begin(encoder->out, field->number, proto_wire_type_of(field->type));
        bool is_valid = put_message(encoder, field->message, value, path);
        proto_wire_end(encoder->out, block);
        return is_valid && has_room(encoder, path);
    }

    struct proto_wire wire;
    if (!read_scalar(encoder, field, value, &wire))
        return refuse_scalar(encoder, field, value, path);

    bool keeps_zero = field->is_repeated || field->has_presence || field->scope->is_map_entry;
    if (field->is_packed)
        proto_wire_put_bits(encoder->out, wire.type, wire.bits);
    else if (keeps_zero || !proto_wire_is_zero(field->type, &wire))
        proto_wire_put(encoder->out, &wire);
    return has_room(encoder, path);
}

static bool put_list(struct encoder *encoder, const struct proto_field *field, const struct doc *list,
                     const struct avro_path *path)
{
    if (list->kind != DOC_ARRAY)
        return refuse_value(encoder, path, "an array", list);

    bool is_packed = field->is_packed && list->count;
    struct proto_wire_block block = {0};
    if (is_packed)
        block = proto_wire_begin(encoder->out, field->number, PROTO_WIRE_BYTES);

    for (uint32_t i = 0; i < list->count; i++) {
        struct avro_path item = proto_path_at(path, i);
        if (!put_value(encoder, field, &list->items[i], &item))
            return false;
    }

    if (is_packed)
        proto_wire_end(encoder->out, block);
    return true;
}

static bool put_map(struct encoder *encoder, const struct proto_field *field, const struct doc *object,
                    const struct avro_path *path)
{
    if (object->kind != DOC_OBJECT)
        return refuse_value(encoder, path, "an object", object);

    struct proto_field *const *parts = field->message->by_number.items;
    for (uint32_t i = 0; i < object->count; i++) {
        const struct doc *value = &object->items[i];
        struct avro_path inner = proto_path_to(path, value->name);
        struct doc key = {.kind = DOC_STRING, .text = value->name};
        if (parts[0]->type == PROTO_BOOL && (str_is(key.text, "true") || str_is(key.text, "false")))
            key.kind = str_is(key.text, "true") ? DOC_TRUE : DOC_FALSE;

        struct proto_wire_block block = proto_wire_begin(encoder->out, field->number, PROTO_WIRE_BYTES);
        if (!put_value(encoder, parts[0], &key, &inner) || !put_value(encoder, parts[1], value, &inner))
            return false;
        proto_wire_end(encoder->out, block);
    }
    return true;
}

static bool put_field(struct encoder *encoder, const struct proto_field *field, const struct doc *value,
                      const struct avro_path *path)
{
    if (proto_is_map(field))
        return put_map(encoder, field, value, path);
    return field->is_repeated ? put_list(encoder, field, value, path)
                              : put_value(encoder, field, value, path);
}

static bool is_well_formed(struct str bytes)
{
    struct proto_wire wire;
    struct cursor in = proto_cursor(bytes);
    while (proto_wire_next(&in, &wire))
        continue;
    return !in.bad;
}

static bool read_unknown(struct encoder *encoder, const struct doc *object, struct proto_wire *wire)
{
    int64_t number = 0;
    if (!doc_int64(doc_get(object, "number"), &number) || number < 1 || number > PROTO_NUMBER_MAX ||
        object->count != 2)
        return false;

    for (int i = PROTO_WIRE_VARINT; i <= PROTO_WIRE_FIXED32; i++) {
        enum proto_wire_type type = (enum proto_wire_type)i;
        const struct doc *value = proto_wire_key(type) ? doc_get(object, proto_wire_key(type)) : NULL;
        if (!value)
            continue;

        *wire = (struct proto_wire){(int32_t)number, type, 0, STR("")};
        if (type != PROTO_WIRE_BYTES && type != PROTO_WIRE_GROUP)
            return read_integer(type == PROTO_WIRE_FIXED32 ? PROTO_UINT32 : PROTO_UINT64, value, &wire->bits);
        return read_base64(encoder, value, &wire->bytes) &&
               (type == PROTO_WIRE_BYTES || is_well_formed(wire->bytes));
    }
    return false;
}

static bool put_unknown(struct encoder *encoder, const struct proto_message *message, const struct doc *list,
                        const struct avro_path *parent)
{
    struct avro_path path = proto_path_to(parent, list->name);
    if (list->kind != DOC_ARRAY)
        return refuse_value(encoder, &path, "an array", list);

    for (uint32_t i = 0; i < list->count; i++) {
        struct avro_path item = proto_path_at(&path, i);
        struct proto_wire wire;
        if (!read_unknown(encoder, &list->items[i], &wire))
            return avro_refuse(&encoder->error, &item,
                               "expected a number, and one of varint, fixed32, fixed64, bytes and group");
        if (!proto_is_unknown(message, &wire))
            return avro_refuse(&encoder->error, &item, "%.*s has a field with the number %d; use its name",
                               STR_ARG(message->full_name), wire.number);
        proto_wire_put(encoder->out, &wire);
    }
    return has_room(encoder, &path);
}

static bool takes_null(const struct proto_field *field)
{
    bool is_json_value = field->message && field->message->known == PROTO_KNOWN_VALUE;
    return !field->is_repeated && (is_json_value || proto_is_null_enum(field));
}

/* `is_in_any` says that the object also has the type of the Any around it. */
static bool collect(struct encoder *encoder, const struct proto_message *message, const struct doc *object,
                    bool is_in_any, const struct avro_path *path, struct members *members)
{
    members->items = arena_alloc(&encoder->arena, object->count * sizeof *members->items);
    for (uint32_t i = 0; i < object->count; i++) {
        const struct doc *value = &object->items[i];
        if (str_is(value->name, PROTO_UNKNOWN_KEY) || (is_in_any && str_is(value->name, PROTO_TYPE_KEY)))
            continue;

        const struct proto_field *field = proto_field_by_key(message, value->name);
        if (!field)
            field = proto_field_by_json_name(message, value->name);

        struct avro_path inner = proto_path_to(path, value->name);
        if (!field || field->number < 1 || field->number > PROTO_NUMBER_MAX)
            return avro_refuse(&encoder->error, &inner, "%.*s has no such field",
                               STR_ARG(message->full_name));
        if (value->kind != DOC_NULL || takes_null(field))
            members->items[members->count++] = (struct member){field, value};
    }
    return true;
}

static int32_t rival_key(const struct member *member)
{
    return member->field->oneof ? member->field->oneof->lowest_number : member->field->number;
}

static int by_number(const void *left, const void *right)
{
    const struct member *a = left, *b = right;
    return a->field != b->field ? proto_fields_by_number(a->field, b->field)
                                : str_cmp(a->value->name, b->value->name);
}

static int by_rival_key(const void *a, const void *b)
{
    int order = compare_ints(rival_key(a), rival_key(b));
    return order ? order : by_number(a, b);
}

/* It leaves the members in the order of their numbers. */
static bool check_members(struct encoder *encoder, const struct proto_message *message,
                          struct members *members, const struct avro_path *path)
{
    size_t required_count = 0;
    sort_array(members, by_rival_key);
    for (size_t i = 0; i < members->count; i++) {
        const struct member *member = &members->items[i];
        required_count += member->field->label == PROTO_REQUIRED && !member->field->extend;
        if (i && rival_key(member - 1) == rival_key(member))
            return avro_refuse(&encoder->error, path,
                               "the members %.*s and %.*s are %s, so only one may be set",
                               STR_ARG(member[-1].value->name), STR_ARG(member->value->name),
                               member[-1].field == member->field ? "the same field" : "in one oneof");
    }

    sort_array(members, by_number);
    for (size_t i = 0, next = 0; required_count < message->required_count && i < message->by_number.count;
         i++) {
        const struct proto_field *field = message->by_number.items[i];
        struct avro_path inner = proto_path_to(path, field->key);
        if (next < members->count && members->items[next].field == field)
            next++;
        else if (field->label == PROTO_REQUIRED && !field->extend)
            return avro_refuse(&encoder->error, &inner, "it is required, but missing");
    }
    return true;
}

static bool put_members(struct encoder *encoder, const struct proto_message *message,
                        const struct doc *object, bool is_in_any, const struct avro_path *path)
{
    struct members members = {0};
    if (!collect(encoder, message, object, is_in_any, path, &members) ||
        !check_members(encoder, message, &members, path))
        return false;

    for (size_t i = 0; i < members.count; i++) {
        struct avro_path inner = proto_path_to(path, members.items[i].value->name);
        if (!put_field(encoder, members.items[i].field, members.items[i].value, &inner))
            return false;
    }

    const struct doc *unknown = doc_get(object, PROTO_UNKNOWN_KEY);
    return !unknown || put_unknown(encoder, message, unknown, path);
}

static bool put_any(struct encoder *encoder, const struct doc *object, const struct avro_path *path)
{
    const struct doc *url = doc_get(object, PROTO_TYPE_KEY), *value = doc_get(object, "value");
    const struct proto_message *message = proto_any_type(encoder->schema, doc_string(url));
    if (!message)
        return refuse_value(encoder, path, "the URL of a message of the schema as " PROTO_TYPE_KEY, url);
    if (message->known && (!value || object->count != 2))
        return avro_refuse(&encoder->error, path,
                           "an Any with a %.*s must have only " PROTO_TYPE_KEY " and value",
                           STR_ARG(message->full_name));

    proto_wire_put_bytes(encoder->out, 1, url->text);
    size_t size = encoder->out->size;
    struct proto_wire_block block = proto_wire_begin(encoder->out, 2, PROTO_WIRE_BYTES);
    bool is_valid = message->known ? put_message(encoder, message, value, path)
                                   : put_members(encoder, message, object, true, path);

    if (encoder->out->size > block.start)
        proto_wire_end(encoder->out, block);
    else
        encoder->out->size = size;
    return is_valid;
}

static bool put_contents(struct encoder *encoder, const struct proto_message *message,
                         const struct doc *value, const struct avro_path *path)
{
    /* The index of the field of a google.protobuf.Value for each kind. */
    static const size_t INDEXES[] = {[DOC_NULL] = 0, [DOC_NUMBER] = 1, [DOC_STRING] = 2, [DOC_FALSE] = 3,
                                     [DOC_TRUE] = 3, [DOC_OBJECT] = 4, [DOC_ARRAY] = 5};
    static const char *const TEXTS[] = {[PROTO_KNOWN_TIMESTAMP] = "a time such as \"2026-01-31T12:30:05Z\"",
                                        [PROTO_KNOWN_DURATION] = "a duration such as \"1.5s\"",
                                        [PROTO_KNOWN_FIELD_MASK] = "paths such as \"id,user.displayName\"",
                                        [PROTO_KNOWN_DECIMAL] = "a decimal such as \"12.50\""};

    enum proto_known known = message->known;
    bool is_object = value->kind == DOC_OBJECT;
    if (known == PROTO_KNOWN_VALUE)
        return put_value(encoder, message->by_number.items[INDEXES[value->kind]], value, path);
    if (known == PROTO_KNOWN_STRUCT || known == PROTO_KNOWN_LIST ||
        (known == PROTO_KNOWN_WRAPPER && !is_object))
        return put_field(encoder, message->by_number.items[0], value, path);
    if (known == PROTO_KNOWN_ANY && doc_get(value, PROTO_TYPE_KEY))
        return put_any(encoder, value, path);
    if (is_object)
        return put_members(encoder, message, value, false, path);
    if (!TEXTS[known])
        return refuse_value(encoder, path, "an object", value);

    bool is_text = known == PROTO_KNOWN_DECIMAL ? has_text(value) : value->kind == DOC_STRING;
    return (is_text && proto_text_read(known, value->text, encoder->out)) ||
           refuse_value(encoder, path, TEXTS[known], value);
}

static bool put_message(struct encoder *encoder, const struct proto_message *message, const struct doc *value,
                        const struct avro_path *path)
{
    if (encoder->depth >= SCHEMA_DEPTH_MAX)
        return avro_exceed(&encoder->error, path, "the messages are nested more than %d levels deep",
                           SCHEMA_DEPTH_MAX);

    encoder->depth++;
    bool is_valid = put_contents(encoder, message, value, path);
    encoder->depth--;
    return is_valid && has_room(encoder, path);
}

/* The name is a full one, or one within the package. */
static const struct proto_message *find_message(struct encoder *encoder, struct str name)
{
    const struct proto_message *top = proto_record_scope(encoder->schema), *message = NULL;
    if (name.size <= 0) {
        message = proto_nested_at(top, 0);
        if (!message)
            avro_refuse(&encoder->error, NULL, "the schema has no message");
        return message;
    }

    int32_t dots = name.data[0] == '.';
    const struct str names[] = {
        {name.data + dots, name.size - dots},
        arena_printf(&encoder->arena, "%.*s.%.*s", STR_ARG(top->full_name), STR_ARG(name))};
    for (size_t i = 0; i < countof(names); i++) {
        message = map_get_str(&encoder->schema->messages, names[i]);
        const struct proto_message *scope = message;
        while (scope && scope != top && !scope->is_implicit)
            scope = scope->parent;
        if (scope == top)
            return message;
    }

    avro_refuse(&encoder->error, NULL, "the schema has no message %.*s",
                STR_ARG(utf8_front(name, PROTO_NAME_MAX / 2)));
    return NULL;
}

static int64_t index_of(const struct proto_message *message)
{
    int64_t index = 0;
    for (struct proto_message *const *sibling = message->parent->messages.items; *sibling != message;
         sibling++)
        index += !(*sibling)->is_implicit;
    return index;
}

static void put_indexes(struct buf *out, const struct proto_message *message)
{
    if (message->depth > 1)
        put_indexes(out, message->parent);
    buf_put_varint(out, index_of(message));
}

enum err proto_encode(const struct schema *schema, const struct schema_input *input, struct buf *out,
                      struct buf *why)
{
    struct encoder encoder = {.schema = (const struct proto_schema *)schema,
                              .out = out,
                              .out_size_max = out->size + SCHEMA_DECODED_MAX,
                              .error = {.why = why}};
    const struct proto_message *message = find_message(&encoder, input->message);
    if (message) {
        bool is_first = message->depth == 1 && !index_of(message);
        if (!is_first)
            buf_put_varint(out, message->depth);
        put_indexes(out, message);
        put_message(&encoder, message, input->parsed, NULL);
    }

    buf_free(&encoder.bytes);
    arena_free(&encoder.arena);
    return encoder.error.err;
}
