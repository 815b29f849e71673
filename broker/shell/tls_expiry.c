/* tls_expiry.c - see tls_expiry.h. */
#include "broker/shell/tls_expiry.h"

#include "broker/shell/clock.h"
#include "common/minmax.h"

#include <string.h>
#include <time.h>

/* A session without the time counts as expired. */
static int64_t end_in_ticket(SSL_SESSION *session)
{
    void *data;
    size_t size;
    int64_t end_s = 0;

    if (session && SSL_SESSION_get0_ticket_appdata(session, &data, &size) == 1 && size == sizeof end_s)
        memcpy(&end_s, data, size);
    return end_s;
}

int64_t tls_expiry_of(SSL *ssl)
{
    if (SSL_session_reused(ssl))
        return end_in_ticket(SSL_get_session(ssl));

    const STACK_OF(X509) *chain = SSL_get0_verified_chain(ssl);
    int64_t first_s = TLS_NEVER_EXPIRES;
    for (int i = 0; i < sk_X509_num(chain); i++) {
        struct tm parts;
        bool is_valid = ASN1_TIME_to_tm(X509_get0_notAfter(sk_X509_value(chain, i)), &parts) == 1;
        int64_t end_s = is_valid ? timegm(&parts) : 0;
        first_s = min_of(end_s, first_s);
    }
    return first_s;
}

bool tls_expiry_has_passed(int64_t end_s)
{
    return end_s != TLS_NEVER_EXPIRES && time(NULL) + clock_lag_ms() / 1000 >= end_s;
}

static int on_new_ticket(SSL *ssl, void *unused)
{
    int64_t end_s = tls_expiry_of(ssl);
    (void)unused;
    return SSL_SESSION_set1_ticket_appdata(SSL_get_session(ssl), &end_s, sizeof end_s);
}

static SSL_TICKET_RETURN on_ticket(SSL *ssl, SSL_SESSION *session, const unsigned char *key_name,
                                   size_t key_name_size, SSL_TICKET_STATUS status, void *unused)
{
    (void)ssl, (void)key_name, (void)key_name_size, (void)unused;
    bool is_ours = status == SSL_TICKET_SUCCESS || status == SSL_TICKET_SUCCESS_RENEW;
    if (!is_ours || tls_expiry_has_passed(end_in_ticket(session)))
        return SSL_TICKET_RETURN_IGNORE_RENEW;

    return status == SSL_TICKET_SUCCESS ? SSL_TICKET_RETURN_USE : SSL_TICKET_RETURN_USE_RENEW;
}

bool tls_expiry_limit_tickets(SSL_CTX *server)
{
    return SSL_CTX_set_session_ticket_cb(server, on_new_ticket, on_ticket, NULL) == 1;
}
