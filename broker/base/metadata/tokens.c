/* tokens.c - see tokens.h. */
#include "broker/base/metadata/tokens.h"

enum { NAME_MAX_SIZE = 1000, RENEWERS_MAX = 100 };

struct token *token_new(const struct meta_token *info)
{
    struct token *token = mem_zalloc(sizeof *token);
    struct arena *memory = &token->memory;
    token->refs = 1;
    token->info = *info;
    token->info.id = arena_str(memory, info->id);
    token->info.owner = arena_str(memory, info->owner);
    token->info.requester = arena_str(memory, info->requester);
    token->info.renewers = arena_alloc(memory, (size_t)info->renewer_count * sizeof *info->renewers);
    for (int32_t i = 0; i < info->renewer_count; i++)
        token->info.renewers[i] = arena_str(memory, info->renewers[i]);
    return token;
}

struct token *token_ref(struct token *token)
{
    token->refs++;
    return token;
}

void token_unref(struct token *token)
{
    if (!token || --token->refs > 0)
        return;
    for (int i = 0; i < SASL_MECHANISMS; i++)
        mem_free(token->credentials[i]);
    mem_free(token->hmac);
    arena_free(&token->memory);
    mem_free(token);
}

static bool is_name(struct str name)
{
    return name.size > 0 && name.size <= NAME_MAX_SIZE && !str_has_nul(name);
}

bool token_makes_sense(const struct meta_token *info)
{
    if (!is_name(info->id) || !is_name(info->owner) || !is_name(info->requester) ||
        info->renewer_count > RENEWERS_MAX)
        return false;
    for (int32_t i = 0; i < info->renewer_count; i++)
        if (!is_name(info->renewers[i]))
            return false;
    return true;
}

bool token_is_over(const struct meta_token *info, int64_t wall_ms)
{
    return info->expires_ms < wall_ms || info->max_ms < wall_ms;
}

bool token_is_of(const struct meta_token *info, struct str user)
{
    bool found = str_eq(info->owner, user);
    for (int32_t i = 0; i < info->renewer_count; i++)
        found |= str_eq(info->renewers[i], user);
    return found;
}

/* ---- what follows from the key ---- */

const char *tokens_key(const struct config *config)
{
    const char *key = config_text(config, "delegation.token.secret.key");
    return key && *key ? key : NULL;
}

const uint8_t *token_hmac(struct token *token, const char *key)
{
    if (!token->hmac) {
        token->hmac = mem_alloc(DIGEST_MAX);
        digest_with(DIGEST_SHA512, key, strlen(key), token->info.id.data, (size_t)token->info.id.size,
                    token->hmac);
    }
    return token->hmac;
}

/* The salt is the same on all nodes: a client that remembers it has to work for the first of them only. */
const struct scram_credential *token_credential(struct token *token, const char *key,
                                                enum sasl_mechanism mechanism)
{
    struct scram_credential *credential = token->credentials[mechanism];
    if (credential)
        return credential;
    enum digest digest = sasl_digest(mechanism);
    struct buf password = {0};
    uint8_t bytes[DIGEST_MAX];
    credential = token->credentials[mechanism] = mem_zalloc(sizeof *credential);
    digest_with(DIGEST_SHA256, key, strlen(key), token->info.id.data, (size_t)token->info.id.size, bytes);
    credential->salt_size = SCRAM_SALT; /* Nobody sees by it that there is such a token. */
    credential->rounds = SCRAM_ROUNDS_MIN;
    memcpy(credential->salt, bytes, credential->salt_size);
    buf_put_base64(&password, token_hmac(token, key), DIGEST_MAX);
    digest_slowly(digest, (struct str){(char *)password.data, (int32_t)password.size}, credential->salt,
                  credential->salt_size, credential->rounds, bytes);
    scram_derive(digest, bytes, digest_size(digest), credential);
    buf_free(&password);
    return credential;
}
