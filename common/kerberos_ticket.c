/* kerberos_ticket.c - see kerberos_ticket.h. */
#include "common/kerberos_ticket.h"

#include "common/cursor.h"

enum {
    TAG_INTEGER = 0x02,
    TAG_OID = 0x06,
    TAG_SEQUENCE = 0x30,
    TAG_TOKEN = 0x60,
    TAG_TICKET = 0x61,
    TAG_AP_REQ = 0x6e,
    TAG_FIELD = 0xa0, /* The number of the field is added to it. */
    LENGTH_IS_LONG = 0x80,
    TOKEN_ID_AP_REQ = 0x0100,
};

/* Takes one DER element and returns its contents. If it is malformed or has another tag, both are bad. */
static struct cursor take_element(struct cursor *in, int tag)
{
    bool fits = cursor_u8(in) == tag;
    size_t size = cursor_u8(in);

    if (size >= LENGTH_IS_LONG) {
        size_t byte_count = size - LENGTH_IS_LONG;
        fits &= byte_count >= 1 && byte_count <= sizeof(uint32_t);
        for (size = 0; fits && byte_count > 0; byte_count--)
            size = size << 8 | cursor_u8(in);
    }

    in->bad |= !fits;
    const uint8_t *contents = cursor_take(in, size);
    return in->bad ? (struct cursor){.bad = true} : cursor_of(contents, size);
}

/* The fourth field of an AP-REQ is its ticket, and that of a ticket is its encrypted part. */
static struct cursor take_fourth_field(struct cursor *in, int tag)
{
    struct cursor message = take_element(in, tag);
    struct cursor fields = take_element(&message, TAG_SEQUENCE);

    for (int number = 0; number < 3; number++)
        take_element(&fields, TAG_FIELD + number);
    return take_element(&fields, TAG_FIELD + 3);
}

/* A read-only domain controller uses the high bits of a key version, which may make it negative. */
static uint32_t take_integer(struct cursor *fields, int number)
{
    struct cursor field = take_element(fields, TAG_FIELD + number);
    struct cursor bytes = take_element(&field, TAG_INTEGER);
    uint32_t value = cursor_u8(&bytes);

    if (bytes.bad || cursor_left(&bytes) > sizeof value) {
        fields->bad = true;
        return 0;
    }

    if (value > INT8_MAX)
        value |= UINT32_MAX << 8;
    while (cursor_left(&bytes) > 0)
        value = value << 8 | cursor_u8(&bytes);
    return value;
}

bool kerberos_ticket_read_key_id(struct str token, struct kerberos_key_id *id)
{
    struct cursor in = cursor_of(token.data, str_empty(token) ? 0 : (size_t)token.size);
    struct cursor inner = take_element(&in, TAG_TOKEN);

    take_element(&inner, TAG_OID);
    if (cursor_u16(&inner) != TOKEN_ID_AP_REQ)
        return false;

    struct cursor ticket = take_fourth_field(&inner, TAG_AP_REQ);
    struct cursor encrypted = take_fourth_field(&ticket, TAG_TICKET);
    struct cursor fields = take_element(&encrypted, TAG_SEQUENCE);
    id->encryption_type = (int32_t)take_integer(&fields, 0);

    struct cursor ahead = fields;
    id->version = cursor_u8(&ahead) == TAG_FIELD + 1 ? take_integer(&fields, 1) : 0;
    return !fields.bad;
}

int64_t kerberos_ticket_rank_key(const struct kerberos_key_id *ticket, struct kerberos_key_id key)
{
    if (key.encryption_type != ticket->encryption_type)
        return -1;

    bool matches = key.version == ticket->version || key.version == 0 || ticket->version == 0;
    return (matches ? (int64_t)UINT32_MAX + 1 : 0) + key.version;
}
