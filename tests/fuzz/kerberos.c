/* kerberos.c - sasl.kerberos.principal.to.local.rules, and the key that a ticket names; see fuzz.h. */
#include "broker/base/sasl/gssapi_rules.h"
#include "common/kerberos_ticket.h"
#include "tests/fuzz/fuzz.h"

static struct str take_line(struct str *rest)
{
    const char *end = memchr(rest->data, '\n', (size_t)rest->size);
    struct str line = {rest->data, end ? (int32_t)(end - rest->data) : rest->size};
    int32_t taken = line.size + (end != NULL);
    *rest = (struct str){rest->data + taken, rest->size - taken};
    return line;
}

/* The first line has the rules, and each further line a principal. */
void fuzz_kerberos_rules(const uint8_t *data, size_t size)
{
    enum { NAMES_MAX = 16 };
    struct str rest = size ? (struct str){(const char *)data, (int32_t)size} : STR("");
    struct gssapi_rules *rules = NULL;
    struct buf why = {0}, user = {0};
    enum err err = gssapi_rules_new(take_line(&rest), &rules, &why);
    verify((err != OK) == (why.size > 0));
    for (int i = 0; !err && rest.size > 0 && i < NAMES_MAX; i++) {
        struct str principal = take_line(&rest);
        user.size = 0;
        const char *failure = gssapi_rules_apply(rules, (struct gssapi_name){principal, STR("A.COM")}, &user);
        verify(!failure || user.size == 0);
        verify(user.size == 0 || !memchr(user.data, '@', user.size));
        verify(user.size == 0 || !memchr(user.data, '\0', user.size));
    }
    gssapi_rules_free(rules);
    buf_free(&why);
    buf_free(&user);
}

/* The input is a client's first token. No part of it names another key than the whole. */
void fuzz_kerberos_ticket(const uint8_t *data, size_t size)
{
    struct kerberos_key_id whole, part;
    if (!kerberos_ticket_read_key_id((struct str){(const char *)data, (int32_t)size}, &whole))
        return;

    if (kerberos_ticket_read_key_id((struct str){(const char *)data, (int32_t)size - 1}, &part))
        verify(part.version == whole.version && part.encryption_type == whole.encryption_type);
}
