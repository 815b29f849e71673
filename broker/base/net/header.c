/* header.c - see header.h. */
#include "broker/base/net/header.h"

#include "messages.h"

enum { TAG_SENDER = 16180, SENDER_SIZE = 16 };

/* `sender` may be NULL. */
static void take_tags(struct cursor *in, struct sender *sender)
{
    for (uint64_t tags = cursor_uvarint(in); tags > 0 && !in->bad; tags--) {
        uint64_t tag = cursor_uvarint(in), size = cursor_uvarint(in);
        const uint8_t *data = cursor_take(in, size);
        if (data && sender && tag == TAG_SENDER && size == SENDER_SIZE)
            *sender = (struct sender){get_be64(data), get_be64(data + 8)};
    }
}

static void put_tags(struct buf *out, const struct sender *sender)
{
    buf_put_u8(out, sender->id != 0);
    if (!sender->id)
        return;
    buf_put_uvarint(out, TAG_SENDER);
    buf_put_uvarint(out, SENDER_SIZE);
    buf_put_u64(out, sender->id);
    buf_put_u64(out, sender->given_up);
}

static bool has_tags(int16_t key, int16_t version)
{
    return key >= 0 && key < WIRE_API_COUNT && wire_apis[key].name &&
           version >= wire_apis[key].request->flexible_version;
}

/* A client that does not know this broker must be able to read ApiVersions: no tags (KIP-511). */
static bool answer_has_tags(int16_t key, int16_t version)
{
    return version >= wire_apis[key].response->flexible_version && key != API_API_VERSIONS;
}

void header_put(struct buf *out, const struct request_header *header)
{
    struct str id = header->client_id;
    buf_put_u16(out, (uint16_t)wire_key_swap(header->key));
    buf_put_u16(out, (uint16_t)header->version);
    buf_put_u32(out, (uint32_t)header->correlation_id);
    buf_put_u16(out, (uint16_t)id.size); /* -1 for none. */
    buf_put(out, id.data, id.size > 0 ? (size_t)id.size : 0);
    if (has_tags(header->key, header->version))
        put_tags(out, &header->sender);
}

bool header_take(struct cursor *in, struct request_header *header)
{
    header->key = wire_key_swap((int16_t)cursor_u16(in));
    header->version = (int16_t)cursor_u16(in);
    header->correlation_id = (int32_t)cursor_u32(in);
    int16_t size = (int16_t)cursor_u16(in);
    const uint8_t *id = size > 0 ? cursor_take(in, (size_t)size) : NULL;
    header->client_id = (struct str){(const char *)id, size < 0 ? -1 : size};
    header->sender = (struct sender){0};
    if (has_tags(header->key, header->version))
        take_tags(in, &header->sender);
    return !in->bad;
}

void header_put_answer(struct buf *out, const struct request_header *header)
{
    buf_put_u32(out, (uint32_t)header->correlation_id);
    if (answer_has_tags(header->key, header->version))
        buf_put_u8(out, 0);
}

int32_t header_take_answer(struct cursor *in, int16_t key, int16_t version)
{
    int32_t id = (int32_t)cursor_u32(in);
    if (answer_has_tags(key, version))
        take_tags(in, NULL);
    return id;
}
