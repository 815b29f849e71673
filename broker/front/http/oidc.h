/*
 * oidc.h - single sign-on for the console: OpenID Connect's authorization code flow, with PKCE.
 *
 *     oidc_settings.c  reads and checks admin.oidc.*
 *     oidc_provider.c  keeps the provider's discovery document and keys, and makes the URLs for the browser
 *     oidc_exchange.c  redeems a code
 *     oidc_claims.c    checks an ID token's claims, and finds the user in them
 *     oidc_route.c     answers /v1/session/oidc/; see access.h
 *
 * WHY. Any node may get any step of a login, so no node remembers one. The page keeps the state and the PKCE
 * verifier. The nonce is a digest of the verifier, so an ID token proves that its code was issued for that
 * page, also at a provider that ignores PKCE.
 *
 * No message or log line has a code, a verifier or a token. OWNER: struct admin. THREAD: the control loop.
 * SPEC: OpenID Connect Core, Discovery and RP-Initiated Logout 1.0; RFC 7636; RFC 9207.
 */
#ifndef BROKER_HTTP_OIDC_H
#define BROKER_HTTP_OIDC_H

#include "broker/front/http/json_out.h"
#include "broker/front/http/session.h"
#include "common/config.h"

#define OIDC_START_PATH "/v1/session/oidc/start"
#define OIDC_FINISH_PATH "/v1/session/oidc/finish"

struct json_t;
struct oidc;
struct runtime;

NODISCARD enum err oidc_check_config(const struct config *config, struct buf *why);

/* It contacts the provider in the background. `*oidc` is NULL without admin.oidc.issuer. */
NODISCARD enum err oidc_open(struct runtime *runtime, struct oidc **oidc, struct buf *why);
void oidc_close(struct oidc *oidc); /* NULL is fine. Its exchanges still call back, at once or later. */

/* Appends what a session's stamp is made of: the provider, the client, and how claims are read. */
void oidc_put_credential(const struct oidc *oidc, struct buf *out);

/* Why no login can begin or end now, for anybody to read. NULL: one can. */
const char *oidc_problem(const struct oidc *oidc);
/* Writes the members of the response that begins a login. oidc_problem() is NULL. */
void oidc_put_start(const struct oidc *oidc, struct json_out *out);

/* What the page brings back from the provider. */
struct oidc_code {
    const char *code, *verifier;
    const char *issuer; /* NULL: the provider has not named itself. */
};

enum oidc_verdict { OIDC_ACCEPTED, OIDC_REFUSED, OIDC_UNAVAILABLE };

struct oidc_outcome {
    enum oidc_verdict verdict;
    struct buf reason; /* Empty exactly with OIDC_ACCEPTED. */
    struct buf user;   /* With the prefix. It may be set in spite of a refusal. */

    /* These are set with OIDC_ACCEPTED. */
    struct user_group_list groups;
    struct json_t *group_names; /* An array of strings. */
    struct buf logout_url;      /* Empty: the provider has no such endpoint. */
};

/* It takes the outcome's memory, to be released by oidc_outcome_free(). */
typedef void oidc_done(void *owner, struct oidc_outcome *outcome);

/* Copies `code`. Calls `done` exactly once, before it returns or later. oidc_problem() is NULL. */
void oidc_redeem(struct oidc *oidc, const struct oidc_code *code, oidc_done *done, void *owner);
void oidc_outcome_free(struct oidc_outcome *outcome);

/* admin.oidc.principal.prefix, which may be empty. */
const char *oidc_principal_prefix(const struct oidc *oidc);

#endif
