/*
 * kerberos.h - Kerberos V5 and its GSS-API mechanism, as `env->ops->kerberos` offers them.
 *
 * An identity is a principal with its keytab or its tickets. A context is one authentication.
 *
 * THREAD: log_in() and establish() read files and may wait for a KDC or DNS, so they run in a job; several
 * may use one identity at once. open() reads only krb5.conf and the keytab. The others compute. On an error
 * each appends to `why` what failed; that text holds no secret.
 */
#ifndef COMMON_KERBEROS_H
#define COMMON_KERBEROS_H

#include "common/buf.h"
#include "common/err.h"

struct kerberos_identity;
struct kerberos_context;

struct kerberos_settings {
    bool accepts;                      /* A server, which needs its key and no KDC. Otherwise a client. */
    const char *principal;             /* NULL: that of the ticket cache. */
    bool use_keytab, use_ticket_cache; /* With both, the cache is tried first. */
    const char *keytab, *ticket_cache; /* NULL: the default. */
};

struct kerberos_lifetime { /* Of a ticket-granting ticket, since 1970. */
    int64_t start_ms, end_ms;
};

/* One round of gss_init_sec_context() or gss_accept_sec_context(). The caller frees the buffers. */
struct kerberos_round {
    const char *service, *host; /* Client: the server is SERVICE/HOST, with no DNS lookup. */
    struct buf input, output;
    bool established;
    struct buf peer, default_realm; /* Server, once established: the client's principal, and our realm. */
};

struct kerberos_ops {
    /* Loads the library, and checks that the keytab has the principal's key if that is the only source. */
    enum err (*open)(const struct kerberos_settings *settings, struct kerberos_identity **identity,
                     struct buf *why);
    void (*close)(struct kerberos_identity *identity); /* When no call uses it. */
    /* Repeats open()'s check of the keytab, and reads the same files. */
    enum err (*check_keytab)(const struct kerberos_identity *identity, struct buf *why);
    /* A client gets a newer ticket-granting ticket. After an error it keeps the old one. */
    enum err (*log_in)(struct kerberos_identity *identity, struct kerberos_lifetime *lifetime,
                       struct buf *why);
    /* `*context` starts as NULL. A client without a valid ticket-granting ticket logs in first. */
    enum err (*establish)(struct kerberos_identity *identity, struct kerberos_context **context,
                          struct kerberos_round *round, struct buf *why);
    /* With integrity protection. Both append to `out`. */
    enum err (*wrap)(struct kerberos_context *context, struct str message, struct buf *out, struct buf *why);
    enum err (*unwrap)(struct kerberos_context *context, struct str token, struct buf *out, struct buf *why);
    void (*end)(struct kerberos_context *context); /* NULL is fine. */
};

#endif
