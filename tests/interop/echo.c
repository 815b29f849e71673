/*
 * echo.c - lets another implementation check how messages are read and written (java/Conformance.java).
 *
 * On standard input: int32 size of what follows, int8 command, int16 version, int16 size of a name, the name,
 * and the rest. ECHO: the rest is a message of that name, which comes back as we write it. FILL: the rest is
 * a seed, and a message with random contents comes back. The answer is an int32 size and the bytes, or a
 * negative enum err. A name is that of a table in messages.h; LIST answers with all "name min max" that are
 * no requests or responses.
 */
#include "common/buf.h"
#include "common/prng.h"
#include "messages.h"

#include <stdio.h>
#include <string.h>

enum { ECHO, FILL, LIST };
enum { MEMORY_MAX = 64 * 1024 * 1024, ITEMS_MAX = 3, BYTES_MAX = 20 };

static const struct wire_message *const data_messages[] = {
#define MESSAGE(name) &name##_message,
#include "data_messages.inc"
};

static const struct wire_message *find_message(struct str name)
{
    for (size_t i = 0; i < countof(data_messages); i++)
        if (str_is(name, data_messages[i]->name))
            return data_messages[i];
    for (size_t i = 0; i < WIRE_KAFKA_API_COUNT; i++) {
        if (wire_apis[i].name && str_is(name, wire_apis[i].request->name))
            return wire_apis[i].request;
        if (wire_apis[i].name && str_is(name, wire_apis[i].response->name))
            return wire_apis[i].response;
    }
    return NULL;
}

/* ---- random contents ---- */

struct filler {
    struct prng prng;
    struct arena arena;
    int16_t version;
};

static void fill_struct(struct filler *f, const struct wire_struct *schema, void *out);

static void *fill_bytes(struct filler *f, int32_t *size, bool text)
{
    *size = (int32_t)prng_below(&f->prng, BYTES_MAX);
    uint8_t *bytes = arena_alloc(&f->arena, (size_t)*size + 1);
    for (int32_t i = 0; i < *size; i++)
        bytes[i] = text ? (uint8_t)(' ' + prng_below(&f->prng, 95)) : (uint8_t)prng_next(&f->prng);
    return bytes;
}

static void fill_value(struct filler *f, const struct wire_field *field, void *out)
{
    static const uint8_t sizes[] = {1, 1, 2, 2, 4, 4, 8, 8, 16};
    uint64_t random[2] = {prng_next(&f->prng), prng_next(&f->prng)};
    int32_t size;
    void *bytes;
    switch ((enum wire_type)field->type) {
    case WIRE_BOOL: *(bool *)out = random[0] & 1; return;
    case WIRE_STRING:
        bytes = fill_bytes(f, &size, true);
        *(struct str *)out = (struct str){bytes, size};
        return;
    case WIRE_BYTES:
        bytes = fill_bytes(f, &size, false);
        *(struct bytes *)out = (struct bytes){bytes, size};
        return;
    case WIRE_RECORDS:
        bytes = fill_bytes(f, &size, false);
        *(struct records *)out = (struct records){.data = bytes, .size = size};
        return;
    case WIRE_STRUCT: fill_struct(f, field->fields, out); return;
    default: memcpy(out, random, sizes[field->type]); return;
    }
}

static size_t value_size(const struct wire_field *field)
{
    static const size_t sizes[] = {
        1, 1, 2, 2, 4, 4, 8, 8, 16, sizeof(struct str), sizeof(struct bytes), sizeof(struct records)};
    return field->type == WIRE_STRUCT ? field->fields->size : sizes[field->type];
}

static void fill_null(const struct wire_field *field, void *out)
{
    if (field->array)
        *(struct wire_array *)out = (struct wire_array){NULL, -1};
    else if (field->type == WIRE_STRING)
        *(struct str *)out = STR_NULL;
    else if (field->type == WIRE_BYTES)
        *(struct bytes *)out = (struct bytes){NULL, -1};
    else if (field->type == WIRE_RECORDS)
        *(struct records *)out = (struct records){.size = -1};
    else
        *(void **)out = NULL;
}

static void fill_struct(struct filler *f, const struct wire_struct *schema, void *out)
{
    for (uint32_t i = 0; i < schema->field_count; i++) {
        const struct wire_field *field = &schema->fields[i];
        void *at = (char *)out + field->offset;
        if (f->version < field->min_version || f->version > field->max_version)
            continue;
        bool null_ok = field->null_version >= 0 && f->version >= field->null_version;
        if (null_ok && prng_below(&f->prng, 4) == 0) {
            fill_null(field, at);
        } else if (field->array) {
            struct wire_array *array = at;
            array->count = (int32_t)prng_below(&f->prng, ITEMS_MAX + 1);
            array->items = field->type == WIRE_STRUCT
                               ? wire_make(&f->arena, field->fields, array->count)
                               : arena_alloc(&f->arena, (size_t)array->count * value_size(field));
            for (int32_t n = 0; n < array->count; n++)
                fill_value(f, field, (char *)array->items + (size_t)n * value_size(field));
        } else if (field->type == WIRE_STRUCT && field->null_version >= 0) {
            fill_value(f, field, *(void **)at = wire_make(&f->arena, field->fields, 1));
        } else {
            fill_value(f, field, at);
        }
    }
}

/* ---- commands ---- */

static enum err answer(struct cursor *in, struct buf *out)
{
    int8_t command = (int8_t)cursor_u8(in);
    struct filler f = {.version = (int16_t)cursor_u16(in), .arena = {.limit = MEMORY_MAX}};
    struct str name = {.size = (int16_t)cursor_u16(in)};
    name.data = (const char *)cursor_take(in, (size_t)name.size);
    if (command == LIST) {
        for (size_t i = 0; i < countof(data_messages); i++)
            buf_printf(out, "%s %d %d\n", data_messages[i]->name, data_messages[i]->min_version,
                       data_messages[i]->max_version);
        return OK;
    }
    const struct wire_message *message = find_message(name);
    if (!message || f.version < message->min_version || f.version > message->max_version)
        return ERR_INVALID;
    enum err err = OK;
    void *body;
    if (command == FILL) {
        f.prng.state = cursor_u64(in);
        body = wire_make(&f.arena, message->fields, 1);
        fill_struct(&f, message->fields, body);
    } else {
        err = wire_decode(message, f.version, in, &f.arena, &body);
    }
    if (!err)
        wire_encode(message, f.version, body, out, NULL);
    arena_free(&f.arena);
    return err;
}

int main(void)
{
    uint8_t head[4];
    struct buf in = {0}, out = {0};
    while (fread(head, 1, 4, stdin) == 4) {
        uint32_t size = get_be32(head);
        in.size = out.size = 0;
        buf_reserve(&in, size + 1);
        if (fread(in.data, 1, size, stdin) != size)
            return 1;
        struct cursor cursor = cursor_of(in.data, size);
        enum err err = answer(&cursor, &out);
        put_be32(head, err ? (uint32_t) - (int32_t)err : (uint32_t)out.size);
        fwrite(head, 1, 4, stdout);
        fwrite(out.data, 1, err ? 0 : out.size, stdout);
        fflush(stdout);
    }
    return 0;
}
