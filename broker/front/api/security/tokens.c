/*
 * tokens.c - who may ask for delegation tokens, and DescribeDelegationToken; see metadata/tokens.h.
 *
 * A token must not beget another one, or it would never end. So nobody gets any who has come by one, or who
 * has not proved who he is.
 */
#include "broker/base/sasl/sasl.h"
#include "broker/front/api/common/access.h"
#include "broker/front/api/security/security_api.h"

bool tokens_refuse(struct request *request)
{
    const struct conn *conn = request->conn;
    if (request->key < API_CREATE_DELEGATION_TOKEN || request->key > API_DESCRIBE_DELEGATION_TOKEN ||
        request->envelope) /* Whoever passed it on has asked already. */
        return false;
    bool proved = !conn->acts_as && (conn->sasl ? !conn->sasl->by_token : conn->user != NULL);
    /* A login with the token would have no groups, and so escape their DENY. */
    bool sheds_groups = request->key == API_CREATE_DELEGATION_TOKEN && conn->groups.count > 0;
    if (proved && !sheds_groups)
        return false;

    request_refuse(request, KE_DELEGATION_TOKEN_REQUEST_NOT_ALLOWED, STR_NULL);
    return true;
}

/* ---- describing ---- */

typedef struct describe_delegation_token_response_token token_out;

static bool concerns(const struct meta_token *info, struct str user)
{
    return token_is_of(info, user) || str_eq(info->requester, user);
}

/* `owners`: whose tokens are asked for, who may be very many; NULL: everybody's. */
static bool is_wanted(const struct map *owners, const struct meta_token *info)
{
    bool found = !owners || map_get_str(owners, info->owner) || map_get_str(owners, info->requester);
    for (int32_t i = 0; i < info->renewer_count && !found; i++)
        found = map_get_str(owners, info->renewers[i]);
    return found;
}

static bool may_see(struct request *request, const struct meta_token *info)
{
    return concerns(info, request_user(request)) || may_quietly(request, ACL_DESCRIBE, ACL_TOKEN, info->id) ||
           may_quietly(request, ACL_DESCRIBE_TOKENS, ACL_USER,
                       arena_printf(&request->arena, "User:%.*s", STR_ARG(info->owner)));
}

static void describe(struct token *token, const char *key, struct arena *arena, token_out *out)
{
    const struct meta_token *info = &token->info;
    *out = (token_out){.principal_type = STR("User"),
                       .principal_name = info->owner,
                       .token_requester_principal_type = STR("User"),
                       .token_requester_principal_name = info->requester,
                       .issue_timestamp = info->issued_ms,
                       .expiry_timestamp = info->expires_ms,
                       .max_timestamp = info->max_ms,
                       .token_id = info->id,
                       .hmac = {token_hmac(token, key), DIGEST_MAX}};
    wire_array(arena, &out->renewers, describe_delegation_token_response_renewer, info->renewer_count);
    for (int32_t i = 0; i < info->renewer_count; i++)
        out->renewers.items[i] =
            (struct describe_delegation_token_response_renewer){STR("User"), info->renewers[i]};
}

void handle_describe_delegation_token(struct security_api *api, struct request *request)
{
    const struct describe_delegation_token_request *asked = request->body;
    struct arena *arena = &request->arena;
    struct describe_delegation_token_response *response = wire_new(arena, describe_delegation_token_response);
    const char *key = tokens_key(api->runtime->config);
    struct token *token;
    struct map owners = {0};
    int32_t count = 0;
    for (int32_t i = 0; i < asked->owners.count; i++)
        if (str_is(asked->owners.items[i].principal_type, "User"))
            map_put_str(&owners, asked->owners.items[i].principal_name, &owners);
    response->error_code = key ? KE_NONE : KE_DELEGATION_TOKEN_AUTH_DISABLED;
    wire_array(arena, &response->tokens, describe_delegation_token_response_token,
               key ? (int32_t)api->view->image->tokens.count : 0);
    for (size_t at = 0; key && map_next(&api->view->image->tokens, &at, &token);)
        if (is_wanted(asked->owners.count < 0 ? NULL : &owners, &token->info) &&
            may_see(request, &token->info))
            describe(token, key, arena, &response->tokens.items[count++]);
    response->tokens.count = count;
    map_free(&owners);
    request_reply(request, response);
}
