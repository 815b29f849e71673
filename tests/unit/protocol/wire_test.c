/* wire_test.c - Kafka's messages: each in every version there and back, and what hostile ones come to. */
#define _GNU_SOURCE
#include "common/prng.h"
#include "common/utf8.h"
#include "messages.h"

#include <criterion/criterion.h>

/* ---- a message full of random values ---- */

struct filler {
    struct prng prng;
    struct arena arena;
    int16_t version;
};

static void fill_struct(struct filler *f, const struct wire_struct *schema, void *out);

static bool chance(struct filler *f, uint64_t one_in)
{
    return prng_below(&f->prng, one_in) == 0;
}

static struct bytes some_bytes(struct filler *f, bool null_ok)
{
    if (null_ok && chance(f, 4))
        return (struct bytes){NULL, -1};
    int32_t size = (int32_t)prng_below(&f->prng, chance(f, 20) ? 300 : 12);
    char *data = arena_alloc(&f->arena, (size_t)size + 1);
    for (int32_t i = 0; i < size; i++)
        data[i] = (char)prng_next(&f->prng);
    return (struct bytes){(uint8_t *)data, size};
}

/* Characters of all lengths. What is none does not come back: see what_is_no_utf8_is_replaced_once. */
static struct str some_text(struct filler *f, bool null_ok)
{
    static const uint32_t last[] = {0x7f, 0x7ff, 0xffff, 0x10ffff};
    int32_t size = some_bytes(f, null_ok).size;
    struct buf text = {0};
    if (size <= 0)
        return size ? STR_NULL : STR("");
    while (text.size < (size_t)size)
        utf8_put(&text, 1 + (uint32_t)prng_below(&f->prng, last[prng_below(&f->prng, countof(last))]));
    struct str kept = arena_str(&f->arena, (struct str){(const char *)text.data, (int32_t)text.size});
    buf_free(&text);
    return kept;
}

static void fill_value(struct filler *f, const struct wire_field *field, bool null_ok, void *at)
{
    uint64_t number = chance(f, 3) ? prng_below(&f->prng, 3) : prng_next(&f->prng);
    switch ((enum wire_type)field->type) {
    case WIRE_BOOL: *(bool *)at = number & 1; return;
    case WIRE_INT8: *(int8_t *)at = (int8_t)number; return;
    case WIRE_INT16:
    case WIRE_UINT16: *(uint16_t *)at = (uint16_t)number; return;
    case WIRE_INT32:
    case WIRE_UINT32: *(uint32_t *)at = (uint32_t)number; return;
    case WIRE_INT64:
    case WIRE_FLOAT64: *(uint64_t *)at = number; return;
    case WIRE_UUID: memcpy(at, &number, sizeof number); return;
    case WIRE_STRING: *(struct str *)at = some_text(f, null_ok); return;
    case WIRE_BYTES: *(struct bytes *)at = some_bytes(f, null_ok); return;
    case WIRE_RECORDS: {
        struct bytes bytes = some_bytes(f, null_ok);
        *(struct records *)at = (struct records){.data = bytes.data, .size = bytes.size};
        return;
    }
    case WIRE_STRUCT: fill_struct(f, field->fields, at); return;
    }
}

static void fill_field(struct filler *f, const struct wire_field *field, void *out)
{
    static const size_t sizes[] = {
        1, 1, 2, 2, 4, 4, 8, 8, 16, sizeof(struct str), sizeof(struct bytes), sizeof(struct records)};
    void *at = (char *)out + field->offset;
    bool null_ok = field->null_version >= 0 && f->version >= field->null_version;
    if (field->array) {
        struct wire_array *array = at;
        size_t size = field->type == WIRE_STRUCT ? field->fields->size : sizes[field->type];
        array->count = null_ok && chance(f, 4) ? -1 : (int32_t)prng_below(&f->prng, 4);
        array->items = arena_zalloc(&f->arena, size * 4);
        for (int32_t i = 0; i < array->count; i++)
            fill_value(f, field, false, (char *)array->items + (size_t)i * size);
    } else if (field->type == WIRE_STRUCT && field->null_version >= 0) {
        void *inner = chance(f, 3) ? NULL : arena_zalloc(&f->arena, field->fields->size);
        if (inner)
            fill_struct(f, field->fields, inner);
        *(void **)at = inner;
    } else {
        fill_value(f, field, null_ok, at);
    }
}

static void fill_struct(struct filler *f, const struct wire_struct *schema, void *out)
{
    memcpy(out, wire_make(&f->arena, schema, 1), schema->size);
    for (uint32_t i = 0; i < schema->field_count; i++) {
        const struct wire_field *field = &schema->fields[i];
        if (f->version >= field->min_version && f->version <= field->max_version && !chance(f, 6))
            fill_field(f, field, out);
    }
}

/* ---- there and back ---- */

static void check_prefixes(const struct wire_message *message, int16_t version, const struct buf *bytes)
{
    size_t step = bytes->size / 40 + 1;
    for (size_t size = 0; size < bytes->size; size += step) {
        struct arena arena = {0};
        struct cursor in = cursor_of(bytes->data, size);
        void *out;
        cr_assert_eq(wire_decode(message, version, &in, &arena, &out), ERR_CORRUPT,
                     "%s v%d, %zu of %zu bytes", message->name, version, size, bytes->size);
        arena_free(&arena);
    }
}

static struct str text_of(const struct buf *buf)
{
    return (struct str){(const char *)buf->data, (int32_t)buf->size};
}

static void there_and_back(const struct wire_message *message, int16_t version, uint64_t seed)
{
    struct filler filler = {.prng = {seed}, .version = version};
    void *sent = arena_zalloc(&filler.arena, message->fields->size), *got;
    struct buf first = {0}, second = {0}, said = {0}, heard = {0};
    fill_struct(&filler, message->fields, sent);
    wire_encode(message, version, sent, &first, NULL);
    struct cursor in = cursor_of(first.data, first.size);
    cr_assert_eq(wire_decode(message, version, &in, &filler.arena, &got), OK, "%s v%d seed %llu",
                 message->name, version, (unsigned long long)seed);
    wire_encode(message, version, got, &second, NULL);
    cr_assert(str_eq(text_of(&first), text_of(&second)), "%s v%d seed %llu", message->name, version,
              (unsigned long long)seed);
    wire_print(message, version, sent, NULL, &said);
    wire_print(message, version, got, NULL, &heard);
    cr_assert(str_eq(text_of(&said), text_of(&heard)), "%s v%d seed %llu\n%.*s\n%.*s", message->name, version,
              (unsigned long long)seed, (int)said.size, (char *)said.data, (int)heard.size,
              (char *)heard.data);
    if (seed == 0)
        check_prefixes(message, version, &first);
    buf_free(&first);
    buf_free(&second);
    buf_free(&said);
    buf_free(&heard);
    arena_free(&filler.arena);
}

Test(wire, every_message_of_every_version_comes_back)
{
    int messages = 0;
    for (int key = 0; key < WIRE_API_COUNT; key++) {
        if (key >= 4 && key <= 7) /* They ended with ZooKeeper. */
            continue;
        cr_assert(wire_apis[key].name, "API %d has no schema", key);
        const struct wire_message *both[] = {wire_apis[key].request, wire_apis[key].response};
        for (size_t i = 0; i < countof(both); i++)
            for (int16_t version = both[i]->min_version; version <= both[i]->max_version;
                 version++, messages++)
                for (uint64_t seed = 0; seed < 20; seed++)
                    there_and_back(both[i], version, seed);
    }
    cr_assert_gt(messages, 500);
}

/* ---- hostile ones ---- */

static enum err decode(const struct wire_message *message, int16_t version, const struct buf *bytes,
                       struct arena *arena)
{
    struct cursor in = cursor_of(bytes->data, bytes->size);
    void *out;
    return wire_decode(message, version, &in, arena, &out);
}

Test(wire, an_array_that_may_be_null_has_no_null_in_it)
{
    struct arena arena = {0};
    struct buf bytes = {0};
    struct describe_configs_request *request = wire_new(&arena, describe_configs_request);
    wire_array(&arena, &request->resources, describe_configs_request_resource, 1);
    struct str keys[] = {STR("a"), STR("b")};
    request->resources.items[0].configuration_keys.items = keys;
    request->resources.items[0].configuration_keys.count = 2;
    wire_encode(&describe_configs_request_message, 4, request, &bytes, NULL);
    cr_assert_eq(decode(&describe_configs_request_message, 4, &bytes, &arena), OK);
    uint8_t *item = memmem(bytes.data, bytes.size, "\2a\2b", 4); /* Each with its length plus one. */
    cr_assert_not_null(item);
    item[0] = 0;
    memmove(item + 1, item + 2, (size_t)(bytes.data + bytes.size - item) - 2);
    bytes.size--;
    cr_assert_eq(decode(&describe_configs_request_message, 4, &bytes, &arena), ERR_CORRUPT);
    buf_free(&bytes);
    arena_free(&arena);
}

Test(wire, what_a_count_claims_is_never_allocated_unseen)
{
    struct buf bytes = {0};
    buf_put_u32(&bytes, 1000000);  /* Metadata version 4: topics... */
    buf_put_zero(&bytes, 2000001); /* ...all without a name. */
    struct arena arena = {.limit = 1 << 20};
    cr_assert_eq(decode(&metadata_request_message, 4, &bytes, &arena), ERR_LIMIT);
    cr_assert_leq(arena.total, arena.limit);
    arena_free(&arena);
    arena.limit = 0;
    cr_assert_eq(decode(&metadata_request_message, 4, &bytes, &arena), OK);
    arena_free(&arena);

    static const uint32_t counts[] = {1000001, INT32_MAX, (uint32_t)-2, (uint32_t)INT32_MIN};
    for (size_t i = 0; i < countof(counts); i++) {
        put_be32(bytes.data, counts[i]);
        cr_assert_eq(decode(&metadata_request_message, 4, &bytes, &arena), ERR_CORRUPT, "%u", counts[i]);
        cr_assert_lt(arena.total, 4096);
        arena_free(&arena);
    }
    buf_free(&bytes);
}

/* Behind the one field of a short message. */
static enum err decode_tags(const char *tags, size_t size)
{
    struct arena arena = {0};
    struct buf bytes = {0};
    buf_put_u32(&bytes, 7);
    buf_put(&bytes, tags, size);
    enum err err = decode(&unregister_broker_request_message, 0, &bytes, &arena);
    buf_free(&bytes);
    arena_free(&arena);
    return err;
}

Test(wire, tags_that_nobody_knows_are_passed_over_and_broken_ones_are_not)
{
    static const struct {
        const char *bytes;
        size_t size;
        enum err err;
    } cases[] = {
        {"\0", 1, OK},
        {"\2\5\1x\7\0", 6, OK},
        {"\2\7\0\5\1x", 6, ERR_CORRUPT},              /* Not in order. */
        {"\2\5\0\5\0", 5, ERR_CORRUPT},               /* Twice. */
        {"\1\5\2x", 4, ERR_CORRUPT},                  /* Longer than the message. */
        {"\2\5\1x", 4, ERR_CORRUPT},                  /* One of two. */
        {"\1\xff\xff\xff\xff\x0f\0", 7, ERR_CORRUPT}, /* Its number is negative. */
        {"\x91\x4e", 2, ERR_CORRUPT},                 /* 10001 of them. */
        {"\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01", 10, ERR_CORRUPT},
        {"\x80\x80\x80\x80\x80\x80\x80\x80\x80\x02", 10, ERR_CORRUPT},
    };
    for (size_t i = 0; i < countof(cases); i++)
        cr_assert_eq(decode_tags(cases[i].bytes, cases[i].size), cases[i].err, "case %zu", i);
}

/* 2^63 as a length is the smallest number less one. */
Test(wire, the_longest_length_does_not_overflow)
{
    struct buf bytes = {0};
    struct arena arena = {0};
    buf_put_uvarint(&bytes, (uint64_t)1 << 63);
    cr_assert_eq(decode(&metadata_request_message, 12, &bytes, &arena), ERR_CORRUPT);
    buf_free(&bytes);
    arena_free(&arena);
}

Test(wire, a_text_has_32767_bytes_at_most_in_every_version)
{
    char *text = mem_zalloc(40000);
    memset(text, 'x', 40000);
    for (int16_t version = 0; version <= 2; version++) {
        struct buf bytes = {0};
        struct arena arena = {0};
        struct sasl_handshake_request handshake = {.mechanism = {text, 40000}};
        struct find_coordinator_request find = {.key = {text, 40000}}, *found;
        void *out;
        wire_encode(&sasl_handshake_request_message, 1, &handshake, &bytes, NULL);
        cr_assert_eq(bytes.size, 2 + INT16_MAX);
        bytes.size = 0;
        wire_encode(&find_coordinator_request_message, version + 1, &find, &bytes, NULL);
        struct cursor in = cursor_of(bytes.data, bytes.size);
        cr_assert_eq(wire_decode(&find_coordinator_request_message, version + 1, &in, &arena, &out), OK);
        found = out;
        cr_assert_eq(found->key.size, INT16_MAX);
        buf_free(&bytes);
        arena_free(&arena);
    }
    struct buf bytes = {0};
    struct arena arena = {0};
    buf_put_uvarint(&bytes, INT16_MAX + 2);
    buf_put(&bytes, text, INT16_MAX + 1);
    buf_put_zero(&bytes, 2); /* Type and tags. */
    cr_assert_eq(decode(&find_coordinator_request_message, 3, &bytes, &arena), ERR_CORRUPT);
    buf_free(&bytes);
    arena_free(&arena);
    mem_free(text);
}

Test(wire, what_is_no_utf8_is_replaced_once)
{
#define BAD "\xef\xbf\xbd"
    static char many[INT16_MAX];
    struct arena arena = {0};
    struct str text = STR("a\0\0\xc0z\xc0\0\xc3\xa9\xe2\x82"), longest = {many, sizeof many};
    for (int i = 0; i < 2; i++) {
        cr_assert(wire_take_text(&arena, &text));
        cr_assert(str_is(text, "a\xc0\x80\xc0\x80" BAD "z" BAD "\xc0\x80\xc3\xa9" BAD BAD));
    }
    memset(many, 0xff, sizeof many);
    cr_assert(wire_take_text(&arena, &longest));
    cr_assert(longest.size == INT16_MAX && longest.data[INT16_MAX - 1] == '?');
    arena_free(&arena);
#undef BAD
}

/* In here there is none inside, or two names could be one; outside nobody sees that. */
Test(wire, a_text_keeps_its_nul)
{
    static const char sent[] = "\0\7a\0\0z\xc2\x80\0\0\1m", kept[] = "a\xc0\x80\xc0\x80z\xc2\x80\xc0\x80";
    struct cursor in = cursor_of(sent, sizeof sent - 1);
    struct buf back = {0}, said = {0};
    struct arena arena = {0};
    void *got;
    cr_assert_eq(wire_decode(&leave_group_request_message, 1, &in, &arena, &got), OK);
    cr_assert(str_is(((const struct leave_group_request *)got)->group_id, kept));
    wire_encode(&leave_group_request_message, 1, got, &back, NULL);
    cr_assert(str_eq(text_of(&back), (struct str){sent, sizeof sent - 1}));
    buf_put_json(&said, STR("a\xc0\x80z"));
    cr_assert(str_is(text_of(&said), "\"a\\u0000z\""));
    back.size = 0;
    buf_put_u16(&back, INT16_MAX); /* So many that it would become too long. */
    buf_put_zero(&back, INT16_MAX + 2);
    cr_assert_eq(decode(&leave_group_request_message, 1, &back, &arena), ERR_CORRUPT);
    buf_free(&back);
    buf_free(&said);
    arena_free(&arena);
}

Test(wire, a_byte_that_is_no_plain_text_is_found_at_any_position)
{
    enum { SIZE = 19 };
    struct arena arena = {0};

    for (int at = 0; at < SIZE; at++) {
        for (int byte = 0; byte <= UINT8_MAX; byte++) {
            char data[SIZE];
            memset(data, 'a', SIZE);
            data[at] = (char)byte;

            struct str text = {data, SIZE};
            cr_assert(wire_take_text(&arena, &text));
            cr_assert_eq(text.size == SIZE, byte > 0 && byte <= INT8_MAX, "%d at %d", byte, at);
        }
    }
    arena_free(&arena);
}
