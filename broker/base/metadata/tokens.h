/*
 * tokens.h - delegation tokens (KIP-48): an id and a password that speak for a user, for a while.
 *
 * THE PASSWORD is what HMAC-SHA-512 makes of the id with delegation.token.secret.key, written in base64. All
 * nodes have that key in their settings. So there is no secret in the metadata: whoever reads them cannot use
 * any token.
 *
 * Counted, as topics are: one that is renewed becomes a new object.
 */
#ifndef BROKER_METADATA_TOKENS_H
#define BROKER_METADATA_TOKENS_H

#include "broker/base/metadata/meta_record.h"
#include "broker/base/sasl/sasl.h"
#include "common/config.h"

struct token {
    int refs;
    struct meta_token info;
    struct arena memory; /* Of what `info` points to. */
    /* What follows from the key. It is made when somebody first needs it. */
    uint8_t *hmac;
    struct scram_credential *credentials[SASL_MECHANISMS];
};

struct token *token_new(const struct meta_token *info);
struct token *token_ref(struct token *token);
void token_unref(struct token *token);

/* Can this stand in the metadata? */
bool token_makes_sense(const struct meta_token *info);
/* It is no good any more, at this time since 1970. */
bool token_is_over(const struct meta_token *info, int64_t wall_ms);
/* Is it his, or may he renew it? */
bool token_is_of(const struct meta_token *info, struct str user);

/* The setting, which is the same for as long as the process lives. NULL: there are no tokens. */
const char *tokens_key(const struct config *config);
const uint8_t *token_hmac(struct token *token, const char *key); /* DIGEST_MAX bytes. */
/* As SCRAM needs it of every user. Slow the first time. */
const struct scram_credential *token_credential(struct token *token, const char *key,
                                                enum sasl_mechanism mechanism);

#endif
