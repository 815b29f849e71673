/*
 * groups_claim.h - reads a user's groups from a token's claims.
 *
 * The claim is an array of strings, or one string. Claims that may hide a group are an error, as the user
 * would escape that group's DENY.
 *
 * PURE. SPEC: OpenID Connect Core 5.6.2, for "_claim_names".
 */
#ifndef BROKER_SASL_GROUPS_CLAIM_H
#define BROKER_SASL_GROUPS_CLAIM_H

#include "broker/base/sasl/strimzi.h"
#include "common/user_groups.h"

#define OAUTH_GROUPS_CLAIM "sasl.oauthbearer.groups.claim.name"

/*
 * `text` is the value of `config`: a claim's name, or a path that begins with "$" or "[". If it is NULL or
 * blank, claim->step_count is 0. The names live in `arena`.
 */
NODISCARD enum err groups_claim_parse(const char *config, const char *text, struct arena *arena,
                                      struct strimzi_claim *claim, struct buf *why);

/*
 * OK: `groups` are complete. They are none if no claim is configured.
 * ERR_MISSING: the claims lack it. `groups` are none, and `why` is unchanged.
 * ERR_INVALID: it has another type or too many groups, or the provider has left it out for its size.
 *
 * The groups' names are at strimzi_claim_find().
 */
NODISCARD enum err groups_claim_read(const struct json_t *claims, const struct strimzi_claim *claim,
                                     struct user_group_list *groups, struct buf *why);

#endif
