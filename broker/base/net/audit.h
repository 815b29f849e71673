/*
 * audit.h - the audit log: who failed to log in, was denied, changed the cluster or deleted data.
 *
 * An event is one JSON line in the node's log, whatever log.format and log.level say. This applies the rate
 * limits and formats the line. The output (common/audit_output.h) buffers it, and reports what is dropped.
 *
 * OWNER: struct server, one for each event loop. SPEC: docs/secure/audit.md.
 */
#ifndef BROKER_NET_AUDIT_H
#define BROKER_NET_AUDIT_H

#include "broker/base/net/pace.h"
#include "common/audit_output.h"
#include "common/config.h"
#include "common/logger.h"

struct request;

enum { AUDIT_TEXT_SIZE_MAX = 250 };

struct audit {            /* All zero: it is off. */
    struct logger logger; /* For the lines that audit_admits() allows. */
    const struct audit_ops *output;
    struct pace pace;
    bool limits_changes; /* The operator has set the rate. The default does not apply to AUDIT_CHANGE. */
    int64_t *paid_us;    /* By kind: the control loop's `own_paid_us`, since the rates are the node's. */
    int64_t own_paid_us[AUDIT_KINDS];
};

void audit_open(struct audit *audit, const struct logger *logger, const struct config *config);

static inline bool audit_is_on(const struct audit *audit)
{
    return audit->logger.env != NULL;
}

bool audit_admits(struct audit *audit, enum audit_kind kind); /* May a line be written? It is counted. */

struct audit_author {
    struct str user, address;
    struct str via; /* The principals that sent the request for the user. Empty: there are none. */
};

/* The client of a request, which must be forwarded or still have its connection. */
struct audit_author audit_author_of(const struct request *request);
/* The same in the request's arena, for a handler that may go on after the connection has closed. */
struct audit_author audit_author_copy(struct request *request);

void audit_write(const struct audit *audit, enum audit_kind kind, const char *event, struct str via,
                 const char *fields, ...) PRINTF(5, 6);

/*
 * A line is limited in size, so each text from a client is: a long one must not push the others out. One byte
 * too many is kept, by which the logger sees that it has to mark the line as truncated.
 */
static inline struct str audit_text(struct str text)
{
    if (text.size > AUDIT_TEXT_SIZE_MAX)
        text.size = AUDIT_TEXT_SIZE_MAX + 1;
    return text.size > 0 ? text : STR("");
}

#define audit_by(audit, kind, event, author, fields, ...)                                            \
    (audit_admits(audit, kind)                                                                       \
         ? audit_write(audit, kind, event, (author).via, "principal=User:%.*s address=%.*s " fields, \
                       STR_ARG(audit_text((author).user)), STR_ARG(audit_text((author).address)),    \
                       __VA_ARGS__)                                                                  \
         : (void)0)

/* audit_event(audit, AUDIT_DENIAL, "authorization denied", user, address, "operation=%s", name); */
#define audit_event(audit, kind, event, user, address, ...) \
    audit_by(audit, kind, event, ((struct audit_author){user, address, STR_NULL}), __VA_ARGS__)

#define audit_request(request, kind, event, ...) \
    audit_by(&(request)->server->audit, kind, event, audit_author_of(request), __VA_ARGS__)

struct audit_login {
    struct str user; /* The claimed one; empty: it is not known. */
    const char *address, *listener, *mechanism, *reason;
};

void audit_failed_login(struct audit *audit, const struct audit_login *login);

#endif
