/* dream.c - see dream.h. */
#include "tests/fuzz/dream.h"

#include "messages.h"
#include "protocol/record_batch.h"

enum { ITEMS_MAX = 40, HEARD_MAX = 64 };

/* Names that mean something to a node. */
static const char *const words[] = {
    "t",
    "g",
    "u",
    "*",
    "m1",
    "consumer",
    "range",
    "uniform",
    "__consumer_offsets",
    "__transaction_state",
    "__share_group_state",
    "__cluster_metadata",
    "cleanup.policy",
    "compact",
    "retention.ms",
    "min.insync.replicas",
    "1",
    "2",
    "-1",
    "User:u",
    "127.0.0.1",
    "kafka-cluster",
    "user",
    "client-id",
    "producer_byte_rate",
    "metadata.version",
    "share.version",
    "/data",
    "PLAINTEXT",
    "[a-z]+",
    "__admin_client",
};

int64_t dream_number(struct dream *dream)
{
    static const int64_t edges[] = {-1,        -2,        INT16_MAX, INT32_MAX, INT64_MAX,
                                    INT32_MIN, INT64_MIN, 1000,      60000,     1 << 20};
    uint8_t choice = cursor_u8(&dream->in);
    if (choice < 128)
        return choice;
    if (choice < 200 && dream->number_count)
        return dream->numbers[choice % DREAM_NUMBERS];
    return edges[choice % countof(edges)];
}

/* A length is followed by as many bytes; longer ones choose a known word. */
struct str dream_text(struct dream *dream, bool null_ok)
{
    uint8_t choice = cursor_u8(&dream->in);
    if (choice == 0 || dream->in.bad)
        return null_ok ? STR_NULL : STR("");
    if (choice < 16) {
        const uint8_t *own = cursor_take(&dream->in, choice);
        return own ? (struct str){(const char *)own, choice} : STR("");
    }
    if (choice >= 128 && dream->word_count)
        return dream->words[choice % (dream->word_count < DREAM_WORDS ? dream->word_count : DREAM_WORDS)];
    return str_of(words[choice % countof(words)]);
}

static struct uuid dream_id(struct dream *dream)
{
    uint8_t choice = cursor_u8(&dream->in);
    struct uuid id = UUID_ZERO;
    if (choice && dream->id_count)
        return dream->ids[choice % (dream->id_count < DREAM_IDS ? dream->id_count : DREAM_IDS)];
    id.bytes[15] = choice;
    return id;
}

static struct bytes keep(struct dream *dream, struct buf *buf)
{
    struct str kept = arena_str(&dream->memory, (struct str){(char *)buf->data, (int32_t)buf->size});
    buf_free(buf);
    return (struct bytes){(const uint8_t *)kept.data, kept.size};
}

/* Batches as producers send them, or as a leader has them. */
static struct bytes dream_records(struct dream *dream)
{
    struct batch_writer writer = {0};
    struct buf out = {0};
    int count = 1 + cursor_u8(&dream->in) % 4;
    for (int i = 0; i < count; i++) {
        struct str key = dream_text(dream, true), value = dream_text(dream, true);
        batch_add(&writer, &(struct record_data){.timestamp = dream_number(dream),
                                                 .key = {(const uint8_t *)key.data, key.size},
                                                 .value = {(const uint8_t *)value.data, value.size}});
    }
    struct batch_meta meta = {.base_offset = dream_number(dream) & INT32_MAX,
                              .leader_epoch = (int32_t)dream_number(dream),
                              .attributes = (int16_t)(cursor_u8(&dream->in) & 0x77),
                              .producer_id = dream_number(dream),
                              .producer_epoch = (int16_t)dream_number(dream),
                              .base_sequence = (int32_t)dream_number(dream)};
    if ((meta.attributes & BATCH_CODEC) >= CODEC_COUNT)
        meta.attributes &= ~BATCH_CODEC;
    batch_finish(&writer, &meta, &out);
    buf_free(&writer.records);
    return keep(dream, &out);
}

struct bytes dream_versioned(struct dream *dream, const struct wire_message *message, uint8_t choice)
{
    int16_t version =
        (int16_t)(message->min_version + choice % (message->max_version - message->min_version + 1));
    struct buf out = {0};
    buf_put_u16(&out, (uint16_t)version);
    wire_encode(message, version, dream_message(dream, message, version), &out, NULL);
    return keep(dream, &out);
}

/* What classic consumers tell each other through the coordinator; or any bytes. */
static struct bytes dream_bytes(struct dream *dream, bool null_ok)
{
    static const struct wire_message *const inner[] = {&consumer_protocol_subscription_message,
                                                       &consumer_protocol_assignment_message};
    uint8_t choice = cursor_u8(&dream->in);
    if (choice < 128) {
        struct str text = dream_text(dream, null_ok);
        return (struct bytes){(const uint8_t *)text.data, text.size};
    }
    return dream_versioned(dream, inner[choice & 1], choice >> 1);
}

static void fill(struct dream *dream, const struct wire_struct *schema, int16_t version, void *out);

static void fill_value(struct dream *dream, const struct wire_field *field, int16_t version, void *at)
{
    bool null_ok = field->null_version >= 0 && version >= field->null_version && !field->array;
    switch ((enum wire_type)field->type) {
    case WIRE_BOOL: *(bool *)at = cursor_u8(&dream->in) & 1; return;
    case WIRE_INT8: *(int8_t *)at = (int8_t)dream_number(dream); return;
    case WIRE_INT16:
    case WIRE_UINT16: *(int16_t *)at = (int16_t)dream_number(dream); return;
    case WIRE_INT32:
    case WIRE_UINT32: *(int32_t *)at = (int32_t)dream_number(dream); return;
    case WIRE_INT64: *(int64_t *)at = dream_number(dream); return;
    case WIRE_FLOAT64: *(double *)at = (double)dream_number(dream); return;
    case WIRE_UUID: *(struct uuid *)at = dream_id(dream); return;
    case WIRE_STRING: *(struct str *)at = dream_text(dream, null_ok); return;
    case WIRE_BYTES: *(struct bytes *)at = dream_bytes(dream, null_ok); return;
    case WIRE_RECORDS: {
        struct bytes records = dream_records(dream);
        *(struct records *)at = (struct records){.data = records.data, .size = records.size};
        return;
    }
    case WIRE_STRUCT: fill(dream, field->fields, version, at); return;
    }
}

static void fill_field(struct dream *dream, const struct wire_field *field, int16_t version, void *at)
{
    if (field->array) {
        struct wire_array *array = at;
        int32_t count = cursor_u8(&dream->in) % 4;
        if ((dream->items += count) > ITEMS_MAX)
            count = 0;
        size_t size = wire_value_size(field);
        char *items = field->type == WIRE_STRUCT ? wire_make(&dream->memory, field->fields, count)
                                                 : arena_zalloc(&dream->memory, (size_t)count * size);
        *array = (struct wire_array){items, count};
        for (int32_t i = 0; i < count; i++)
            fill_value(dream, field, version, items + (size_t)i * size);
    } else if (field->type == WIRE_STRUCT && field->null_version >= 0) {
        if (!(cursor_u8(&dream->in) & 1))
            return;
        void *inner = wire_make(&dream->memory, field->fields, 1);
        fill(dream, field->fields, version, inner);
        *(void **)at = inner;
    } else {
        fill_value(dream, field, version, at);
    }
}

static void fill(struct dream *dream, const struct wire_struct *schema, int16_t version, void *out)
{
    for (uint32_t i = 0; i < schema->field_count; i++) {
        const struct wire_field *field = &schema->fields[i];
        if (version >= field->min_version && version <= field->max_version && !dream->in.bad)
            fill_field(dream, field, version, (char *)out + field->offset);
    }
}

const void *dream_message(struct dream *dream, const struct wire_message *message, int16_t version)
{
    void *body = wire_make(&dream->memory, message->fields, 1);
    fill(dream, message->fields, version, body);
    return body;
}

/* ---- what was heard ---- */

static void hear(struct dream *dream, const struct wire_struct *schema, int16_t version, const void *body);

static void hear_value(struct dream *dream, const struct wire_field *field, int16_t version, const void *at)
{
    const struct str *text = at;
    switch ((enum wire_type)field->type) {
    case WIRE_INT16: dream->numbers[dream->number_count++ % DREAM_NUMBERS] = *(const int16_t *)at; return;
    case WIRE_INT32: dream->numbers[dream->number_count++ % DREAM_NUMBERS] = *(const int32_t *)at; return;
    case WIRE_INT64: dream->numbers[dream->number_count++ % DREAM_NUMBERS] = *(const int64_t *)at; return;
    case WIRE_UUID:
        if (!uuid_is_zero(*(const struct uuid *)at))
            dream->ids[dream->id_count++ % DREAM_IDS] = *(const struct uuid *)at;
        return;
    case WIRE_STRING:
        if (text->size > 0 && text->size < HEARD_MAX)
            dream->words[dream->word_count++ % DREAM_WORDS] = arena_str(&dream->heard, *text);
        return;
    case WIRE_STRUCT: hear(dream, field->fields, version, at); return;
    default: return;
    }
}

static void hear(struct dream *dream, const struct wire_struct *schema, int16_t version, const void *body)
{
    for (uint32_t i = 0; i < schema->field_count; i++) {
        const struct wire_field *field = &schema->fields[i];
        const void *at = (const char *)body + field->offset;
        const struct wire_array *array = at;
        if (version < field->min_version || version > field->max_version)
            continue;
        if (field->array) {
            for (int32_t n = 0; n < array->count && n < DREAM_IDS; n++)
                hear_value(dream, field, version,
                           (const char *)array->items + (size_t)n * wire_value_size(field));
        } else if (field->type == WIRE_STRUCT && field->null_version >= 0) {
            if (*(void *const *)at)
                hear(dream, field->fields, version, *(void *const *)at);
        } else {
            hear_value(dream, field, version, at);
        }
    }
}

void dream_hear(struct dream *dream, const struct wire_message *message, int16_t version, const void *body)
{
    hear(dream, message->fields, version, body);
}

void dream_free(struct dream *dream)
{
    arena_free(&dream->memory);
    arena_free(&dream->heard);
}
