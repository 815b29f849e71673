/*
 * principal.h - maps the distinguished name of a client certificate to a principal, as Kafka's
 * SslPrincipalMapper does with ssl.principal.mapping.rules.
 *
 * "RULE:PATTERN/REPLACEMENT/[L|U], ..., DEFAULT": the first rule whose pattern matches the whole name
 * decides. The principal is Java's name.replaceAll(PATTERN, REPLACEMENT), in lower or upper case. DEFAULT
 * keeps the name.
 *
 * A rule that fails on a name rejects the client. It never passes the name on to the next rule, since another
 * principal could escape a DENY.
 *
 * PURE.
 */
#ifndef BROKER_NET_PRINCIPAL_H
#define BROKER_NET_PRINCIPAL_H

#include "common/buf.h"
#include "common/err.h"

struct principal_rules;

/* ERR_INVALID: `why` names the rule that is invalid, or whose meaning in Java cannot be reproduced. */
NODISCARD enum err principal_rules_new(struct str text, struct principal_rules **rules, struct buf *why);
/* Names a rule that rejects every name it matches, as it does in Kafka. Empty: there is none. */
struct str principal_rules_warning(const struct principal_rules *rules);
/* Appends the principal's name. false: no rule matches, or one failed; nothing is appended. */
bool principal_of(const struct principal_rules *rules, struct str name, struct buf *user);
void principal_rules_free(struct principal_rules *rules);

#endif
