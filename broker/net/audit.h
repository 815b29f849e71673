/*
 * audit.h - the audit log: who failed to log in, was denied, or changed ACLs, users or configs.
 *
 * An event is one JSON line in the node's log, whatever log.format and log.level say. Each kind of event has
 * a rate limit of its own, so that failed logins cannot push changes out. Lines beyond it are counted, and
 * the count is logged within a second.
 *
 * OWNER: struct server, one for each event loop. SPEC: docs/security.md.
 */
#ifndef BROKER_NET_AUDIT_H
#define BROKER_NET_AUDIT_H

#include "broker/net/pace.h"
#include "common/config.h"
#include "common/logger.h"
#include "common/timers.h"

enum audit_kind { AUDIT_LOGIN, AUDIT_DENIAL, AUDIT_CHANGE, AUDIT_KINDS };

struct audit {            /* All zero: it is off. */
    struct logger logger; /* For the lines that audit_admits() allows. */
    struct timers *timers;
    struct pace pace;
    int64_t *paid_us; /* By kind: the control loop's `own_paid_us`, since the rates are the node's. */
    int64_t own_paid_us[AUDIT_KINDS];
    int64_t dropped[AUDIT_KINDS]; /* Since the last report. */
    struct timer report;
};

void audit_open(struct audit *audit, const struct logger *logger, struct timers *timers,
                const struct config *config);
void audit_close(struct audit *audit);

static inline bool audit_is_on(const struct audit *audit)
{
    return audit->logger.env != NULL;
}

bool audit_admits(struct audit *audit, enum audit_kind kind); /* May a line be written? It is counted. */

/* A line is limited in size, so each text from a client is: a long one must not push the others out. */
static inline struct str audit_text(struct str text)
{
    enum { TEXT_SIZE_MAX = 250 };
    return text.size <= 0 ? STR("")
                          : (struct str){text.data, text.size < TEXT_SIZE_MAX ? text.size : TEXT_SIZE_MAX};
}

/* audit_event(audit, AUDIT_DENIAL, "authorization denied", user, address, "operation=%s", name); */
#define audit_event(audit, kind, event, user, address, fields, ...)                                          \
    (audit_admits(audit, kind)                                                                               \
         ? log_event(&(audit)->logger, LOG_INFO, "audit", event, "principal=User:%.*s address=%.*s " fields, \
                     STR_ARG(audit_text(user)), STR_ARG(audit_text(address)), __VA_ARGS__)                   \
         : (void)0)

struct audit_login {
    struct str user; /* The claimed one; empty: it is not known. */
    const char *address, *listener, *mechanism, *reason;
};

void audit_failed_login(struct audit *audit, const struct audit_login *login);

#endif
