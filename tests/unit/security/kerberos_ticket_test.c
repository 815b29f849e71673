/* kerberos_ticket_test.c - the key that a ticket names, in tokens of seeded sizes and versions. */
#include "common/kerberos_ticket.h"

#include "common/prng.h"

#include <criterion/criterion.h>

/* Puts `before` in front of the contents, and makes one DER element of both. */
static void wrap(struct buf *contents, uint8_t tag, struct str before)
{
    struct buf element = {0};
    size_t size = contents->size + (size_t)before.size;

    buf_put_u8(&element, tag);
    buf_put_u8(&element, size < 0x80 ? (uint8_t)size : 0x84);
    if (size >= 0x80)
        buf_put_u32(&element, (uint32_t)size);
    buf_put(&element, before.data, (size_t)before.size);
    buf_put(&element, contents->data, contents->size);

    buf_free(contents);
    *contents = element;
}

static void wrap_as_fourth_field(struct buf *contents, uint8_t tag)
{
    wrap(contents, 0xa3, STR(""));
    wrap(contents, 0x30, STR("\xa0\x01x\xa1\x01y\xa2\x01z"));
    wrap(contents, tag, STR(""));
}

Test(kerberos_ticket, every_version_is_read_and_no_truncated_token)
{
    for (uint64_t seed = 1; seed <= 200; seed++) {
        struct prng prng = {seed};
        uint32_t version = seed % 10 ? (uint32_t)prng_below(&prng, UINT32_MAX) >> (seed % 32) : 0;
        struct kerberos_key_id id;
        struct buf token = {0};

        if (version) {
            buf_printf(&token, "\xa1\x06\x02\x04");
            buf_put_u32(&token, version);
        }
        for (uint64_t left = 1 + prng_below(&prng, seed % 2 ? 100 : 90000); left > 0; left--)
            buf_put_u8(&token, 0);
        wrap(&token, 0x30, STR("\xa0\x03\x02\x01\x12"));
        wrap_as_fourth_field(&token, 0x61);
        wrap_as_fourth_field(&token, 0x6e);
        wrap(&token, 0x60, (struct str){"\x06\x01x\x01\x00", 5});

        struct str text = {(const char *)token.data, (int32_t)token.size};
        cr_assert(kerberos_ticket_read_key_id(text, &id), "seed %d", (int)seed);
        cr_assert(id.encryption_type == 0x12 && id.version == version, "seed %d", (int)seed);

        text.size = (int32_t)prng_below(&prng, token.size);
        cr_assert_not(kerberos_ticket_read_key_id(text, &id), "seed %d", (int)seed);
        buf_free(&token);
    }
}
