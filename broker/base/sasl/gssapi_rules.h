/*
 * gssapi_rules.h - maps a Kerberos principal to a user, as Kafka's KerberosShortNamer does with
 * sasl.kerberos.principal.to.local.rules.
 *
 * The rules are separated by commas, and the first one that applies decides:
 *
 *     DEFAULT                                 the first component, if the realm is the default realm
 *     RULE:[N:FORMAT](FILTER)s/FROM/TO/g/L    for names with N components; all after `]` is optional
 *
 * In FORMAT, $0 is the realm and $1 and $2 are the components. FILTER has to match all of the result. A user
 * with / or @ in it is rejected. A rule that fails on a name rejects it and never passes it on to the next.
 *
 * PURE.
 */
#ifndef BROKER_SASL_GSSAPI_RULES_H
#define BROKER_SASL_GSSAPI_RULES_H

#include "common/buf.h"
#include "common/err.h"

#define GSSAPI_RULES_CONFIG "sasl.kerberos.principal.to.local.rules"

enum { GSSAPI_NAME_SIZE_MAX = 4096 };

struct gssapi_rules;

struct gssapi_name {
    struct str principal;     /* "primary/instance@REALM" */
    struct str default_realm; /* Empty: there is none. */
};

/* ERR_INVALID: `why` names the rule that is invalid, or whose meaning in Java cannot be reproduced. */
NODISCARD enum err gssapi_rules_new(struct str text, struct gssapi_rules **rules, struct buf *why);
/* Appends the user's name and returns NULL, or appends nothing and returns why the principal is rejected. */
const char *gssapi_rules_apply(const struct gssapi_rules *rules, struct gssapi_name name, struct buf *user);
void gssapi_rules_free(struct gssapi_rules *rules); /* NULL is fine. */

#endif
