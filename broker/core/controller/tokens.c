/*
 * tokens.c - CreateDelegationToken, RenewDelegationToken and ExpireDelegationToken: who lets whom speak for
 * him, and until when; see metadata/tokens.h.
 *
 * SPEC: KIP-48; KIP-373 for tokens in somebody else's name. Who has a token's HMAC names it by that.
 */
#include "broker/core/controller/controller.h"
#include "common/minmax.h"

enum { FORGOTTEN_MAX = 10000 }; /* At once: they are committed together. */

static int64_t later(int64_t now_ms, int64_t by_ms)
{
    return by_ms > INT64_MAX - now_ms ? INT64_MAX : now_ms + by_ms;
}

/* The setting, or less if that is asked for. */
static int64_t span(const struct controller *controller, const char *setting, int64_t asked_ms)
{
    int64_t most = config_int(controller->settings.config, setting);
    return asked_ms > 0 ? min_of(asked_ms, most) : most;
}

/* Why nobody can have tokens here. */
static int16_t refusal(const struct controller *controller)
{
    return !tokens_key(controller->settings.config) ? KE_DELEGATION_TOKEN_AUTH_DISABLED
           : image_feature(controller->image, "metadata.version") < METADATA_TOKENS ? KE_UNSUPPORTED_VERSION
                                                                                    : KE_NONE;
}

static void decide(struct controller *controller, enum meta_type type, const struct meta_token *info)
{
    controller_decide(controller, &(struct meta_record){.type = type, .token = *info});
}

/* ---- creating ---- */

static bool is_user(struct str type)
{
    return str_is(type, "User");
}

/* He needs no right for them, and every node has them all in memory. */
static bool has_enough(const struct controller *controller, struct str requester)
{
    enum { MOST = 32 * 1024 * 1024, EACH = 512 };
    struct token *token;
    size_t bytes = 0;
    for (size_t at = 0; map_next(&controller->image->tokens, &at, &token);) {
        if (!str_eq(token->info.requester, requester))
            continue;
        bytes += EACH + (size_t)token->info.owner.size;
        for (int32_t i = 0; i < token->info.renewer_count; i++)
            bytes += sizeof(struct str) + (size_t)token->info.renewers[i].size;
    }
    return bytes > MOST;
}

static int16_t check(const struct controller *controller,
                     const struct create_delegation_token_request *request, struct arena *arena,
                     const struct meta_token *info)
{
    if (!str_empty(request->owner_principal_name) && !is_user(request->owner_principal_type))
        return KE_INVALID_PRINCIPAL_TYPE;
    if (!str_eq(info->owner, info->requester) &&
        !controller_may(controller, ACL_CREATE_TOKENS, ACL_USER,
                        arena_printf(arena, "User:%.*s", STR_ARG(info->owner))))
        return KE_DELEGATION_TOKEN_AUTHORIZATION_FAILED;
    for (int32_t i = 0; i < request->renewers.count; i++)
        if (!is_user(request->renewers.items[i].principal_type))
            return KE_INVALID_PRINCIPAL_TYPE;
    int16_t refused = refusal(controller);
    return refused                                   ? refused
           : !token_makes_sense(info)                ? KE_INVALID_REQUEST
           : has_enough(controller, info->requester) ? KE_POLICY_VIOLATION
                                                     : KE_NONE;
}

void controller_create_token(struct controller *controller,
                             const struct create_delegation_token_request *request, struct str user,
                             struct arena *arena, struct create_delegation_token_response *response)
{
    char *id = arena_alloc(arena, UUID_TEXT);
    int64_t now = controller->wall_ms;
    bool other = !str_empty(request->owner_principal_name);
    struct meta_token info = {.id = str_of(uuid_print(controller_new_id(controller), id)),
                              .owner = other ? request->owner_principal_name : user,
                              .requester = user,
                              .renewer_count = request->renewers.count,
                              .issued_ms = now};
    info.renewers = arena_alloc(arena, (size_t)info.renewer_count * sizeof *info.renewers);
    for (int32_t i = 0; i < info.renewer_count; i++)
        info.renewers[i] = request->renewers.items[i].principal_name;
    info.max_ms = later(now, span(controller, "delegation.token.max.lifetime.ms", request->max_lifetime_ms));
    info.expires_ms = min_of(info.max_ms, later(now, span(controller, "delegation.token.expiry.time.ms", 0)));
    response->principal_type = response->token_requester_principal_type = STR("User");
    response->principal_name = info.owner;
    response->token_requester_principal_name = user;
    response->error_code = check(controller, request, arena, &info);
    if (response->error_code)
        return;
    decide(controller, META_TOKEN, &info);
    response->token_id = info.id;
    response->issue_timestamp_ms = info.issued_ms;
    response->expiry_timestamp_ms = info.expires_ms;
    response->max_timestamp_ms = info.max_ms;
    uint8_t *hmac = arena_alloc(arena, DIGEST_MAX);
    struct token *token = image_token(controller->image, info.id);
    memcpy(hmac, token_hmac(token, tokens_key(controller->settings.config)), DIGEST_MAX);
    response->hmac = (struct bytes){hmac, DIGEST_MAX};
    log_event(controller->logger, LOG_INFO, "controller", "created a delegation token",
              "token=%s owner=\"%.*s\" requester=\"%.*s\"", id, STR_ARG(info.owner), STR_ARG(user));
}

/* ---- what becomes of it ---- */

/* Looks at all of them, so that the time it takes tells nothing. */
static int16_t find(const struct controller *controller, struct bytes hmac, struct meta_token *info)
{
    const char *key = tokens_key(controller->settings.config);
    struct token *token, *found = NULL;
    int16_t refused = refusal(controller);
    if (refused)
        return refused;
    for (size_t at = 0; hmac.size == DIGEST_MAX && map_next(&controller->image->tokens, &at, &token);)
        if (secret_eq(token_hmac(token, key), hmac.data, DIGEST_MAX))
            found = token;
    if (found)
        *info = found->info;
    return found ? KE_NONE : KE_DELEGATION_TOKEN_NOT_FOUND;
}

void controller_renew_token(struct controller *controller,
                            const struct renew_delegation_token_request *request, struct str user,
                            struct renew_delegation_token_response *response)
{
    struct meta_token info;
    int64_t now = controller->wall_ms;
    int16_t error = find(controller, request->hmac, &info);
    if (!error)
        error = token_is_over(&info, now)   ? KE_DELEGATION_TOKEN_EXPIRED
                : !token_is_of(&info, user) ? KE_DELEGATION_TOKEN_OWNER_MISMATCH
                                            : KE_NONE;
    response->error_code = error;
    if (error)
        return;
    int64_t by_ms = span(controller, "delegation.token.expiry.time.ms", request->renew_period_ms);
    response->expiry_timestamp_ms = info.expires_ms = min_of(info.max_ms, later(now, by_ms));
    decide(controller, META_TOKEN, &info);
}

void controller_expire_token(struct controller *controller,
                             const struct expire_delegation_token_request *request, struct str user,
                             struct expire_delegation_token_response *response)
{
    struct meta_token info;
    int64_t now = controller->wall_ms, by_ms = request->expiry_time_period_ms;
    int16_t error = find(controller, request->hmac, &info);
    if (!error && !token_is_of(&info, user))
        error = KE_DELEGATION_TOKEN_OWNER_MISMATCH;
    if (!error && by_ms >= 0 && token_is_over(&info, now))
        error = KE_DELEGATION_TOKEN_EXPIRED;
    response->error_code = error;
    if (error)
        return;
    response->expiry_timestamp_ms = info.expires_ms =
        by_ms < 0 ? now : min_of(info.max_ms, later(now, by_ms));
    decide(controller, by_ms < 0 ? META_TOKEN_GONE : META_TOKEN, &info);
}

/* ---- the end ---- */

int64_t controller_tokens_deadline(const struct controller *controller)
{
    const struct config *config = controller->settings.config;
    return refusal(controller) ? INT64_MAX
                               : later(controller->tokens_ms,
                                       config_int(config, "delegation.token.expiry.check.interval.ms"));
}

void controller_review_tokens(struct controller *controller, int64_t now_ms)
{
    struct token *token;
    int32_t count = 0;
    if (now_ms < controller_tokens_deadline(controller))
        return;
    for (size_t at = 0; count < FORGOTTEN_MAX && map_next(&controller->image->tokens, &at, &token);)
        if (!controller->wall_is_doubted && token_is_over(&token->info, controller->wall_ms)) {
            decide(controller, META_TOKEN_GONE, &token->info);
            count++;
        }
    if (count < FORGOTTEN_MAX)
        controller->tokens_ms = now_ms;
    if (count)
        log_event(controller->logger, LOG_INFO, "controller", "removed expired delegation tokens", "count=%d",
                  count);
}
