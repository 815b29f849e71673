/* tokens.c - `cairn token create|list|renew|expire`: programs that come in a user's name for a while
 * (KIP-48). */
#include "broker/tools/cli/cli.h"
#include "broker/tools/cli/connect.h"
#include "broker/tools/cli/table.h"
#include "broker/tools/client/client.h"
#include "broker/tools/client/when.h"
#include "common/crypto.h"

#define USER_TYPE "User"

/* "alice", or "User:alice" as Kafka's commands have it. */
static struct str user_of(const char *text)
{
    return str_of(strncmp(text, USER_TYPE ":", sizeof USER_TYPE) == 0 ? text + sizeof USER_TYPE : text);
}

static int64_t period_of(const struct args *args, const char *option)
{
    const char *text = arg_text(args, option, NULL);
    return text ? span_parse(option, text) : -1;
}

static void put_time(struct table *table, int64_t wall_ms)
{
    char text[WHEN_TEXT];
    if (table->json)
        table_int(table, wall_ms);
    else
        table_text(table, str_of(when_print(wall_ms, text)));
}

static int complain(int16_t error)
{
    return client_complain(
        "delegation token request failed", STR_NULL, error,
        error == KE_DELEGATION_TOKEN_REQUEST_NOT_ALLOWED
            ? STR("token requests require authentication with a password or a client certificate")
        : error == KE_DELEGATION_TOKEN_AUTH_DISABLED
            ? STR("all nodes need the same delegation.token.secret.key")
            : STR_NULL);
}

/* ---- create ---- */

int cli_token_create(const struct args *args)
{
    struct client *client = client_open(args);
    struct arena arena = {0};
    struct table table = table_of(args, "token password owner expires max");
    struct create_delegation_token_request *request = wire_new(&arena, create_delegation_token_request);
    const char *owner = arg_text(args, "--owner", NULL), *renewer;
    request->owner_principal_type = owner ? STR(USER_TYPE) : STR_NULL;
    request->owner_principal_name = owner ? user_of(owner) : STR_NULL;
    request->max_lifetime_ms = period_of(args, "--lifetime");
    wire_array(&arena, &request->renewers, create_delegation_token_request_renewer, args->argc);
    request->renewers.count = 0;
    for (int at = 0; (renewer = arg_next(args, "--renewer", &at));)
        request->renewers.items[request->renewers.count++] =
            (struct create_delegation_token_request_renewer){STR(USER_TYPE), user_of(renewer)};
    const struct create_delegation_token_response *made =
        client_must_ask(client, ANY_BROKER, API_CREATE_DELEGATION_TOKEN, 3, request, &arena);
    int status = complain(made->error_code);
    if (!status) {
        struct buf password = {0};
        buf_put_base64(&password, made->hmac.data, (size_t)made->hmac.size);
        table_text(&table, made->token_id);
        table_text(&table, (struct str){(char *)password.data, (int32_t)password.size});
        table_text(&table, made->principal_name);
        put_time(&table, made->expiry_timestamp_ms);
        put_time(&table, made->max_timestamp_ms);
        buf_free(&password);
        table_print(&table);
    }
    arena_free(&arena);
    client_close(client);
    return status;
}

/* ---- list ---- */

typedef struct describe_delegation_token_response_token token;

/* Those of some users, or all that whoever asks may see. NULL: he has heard why he sees none. */
static const struct describe_delegation_token_response *
describe(struct client *client, const struct args *users, struct arena *arena)
{
    struct describe_delegation_token_request *request = wire_new(arena, describe_delegation_token_request);
    const char *user;
    wire_array(arena, &request->owners, describe_delegation_token_request_owner, users ? users->argc : 0);
    request->owners.count = 0;
    for (int at = 0; users && (user = arg_operand(users, &at));)
        request->owners.items[request->owners.count++] =
            (struct describe_delegation_token_request_owner){STR(USER_TYPE), user_of(user)};
    if (!request->owners.count)
        request->owners.count = -1;
    const struct describe_delegation_token_response *response =
        client_must_ask(client, ANY_BROKER, API_DESCRIBE_DELEGATION_TOKEN, 3, request, arena);
    return complain(response->error_code) ? NULL : response;
}

int cli_token_list(const struct args *args)
{
    struct client *client = client_open(args);
    struct arena arena = {0};
    struct table table = table_of(args, "token owner requester renewers expires max");
    const struct describe_delegation_token_response *response = describe(client, args, &arena);
    for (int32_t i = 0; response && i < response->tokens.count; i++) {
        const token *one = &response->tokens.items[i];
        struct str renewers = one->renewers.count ? one->renewers.items[0].principal_name : STR_NULL;
        for (int32_t r = 1; r < one->renewers.count; r++)
            renewers = arena_printf(&arena, "%.*s,%.*s", STR_ARG(renewers),
                                    STR_ARG(one->renewers.items[r].principal_name));
        table_text(&table, one->token_id);
        table_text(&table, one->principal_name);
        table_text(&table, one->token_requester_principal_name);
        table_text(&table, renewers);
        put_time(&table, one->expiry_timestamp);
        put_time(&table, one->max_timestamp);
    }
    if (response)
        table_print(&table);
    arena_free(&arena);
    client_close(client);
    return response == NULL;
}

/* ---- renew and expire ---- */

struct change {
    int16_t key;
    int64_t by_ms;
};

static int16_t change_one(struct client *client, const struct change *change, struct bytes hmac,
                          struct arena *arena, int64_t *expires_ms)
{
    if (change->key == API_RENEW_DELEGATION_TOKEN) {
        const struct renew_delegation_token_request request = {hmac, change->by_ms};
        const struct renew_delegation_token_response *response =
            client_must_ask(client, ANY_BROKER, change->key, 2, &request, arena);
        *expires_ms = response->expiry_timestamp_ms;
        return response->error_code;
    }
    const struct expire_delegation_token_request request = {hmac, change->by_ms};
    const struct expire_delegation_token_response *response =
        client_must_ask(client, ANY_BROKER, change->key, 2, &request, arena);
    *expires_ms = response->expiry_timestamp_ms;
    return response->error_code;
}

static int change_all(const struct args *args, struct change change)
{
    struct client *client = client_open(args);
    struct arena arena = {0};
    struct table table = table_of(args, "token expires");
    const struct describe_delegation_token_response *all = describe(client, NULL, &arena);
    const char *id;
    int status = all == NULL;

    /* Brokers want to hear the HMAC, which nobody likes to type. */
    struct map by_id = {0};
    for (int32_t i = 0; all && i < all->tokens.count; i++)
        map_put_str(&by_id, all->tokens.items[i].token_id, &all->tokens.items[i]);

    for (int at = 0; all && (id = arg_operand(args, &at));) {
        const token *one = map_get_str(&by_id, str_of(id));
        int64_t expires_ms;
        int16_t error =
            one ? change_one(client, &change, one->hmac, &arena, &expires_ms) : KE_DELEGATION_TOKEN_NOT_FOUND;
        if (error) {
            status |= client_complain("token", str_of(id), error, STR_NULL);
            continue;
        }
        table_text(&table, str_of(id));
        put_time(&table, expires_ms);
    }
    table_print(&table);
    map_free(&by_id);
    arena_free(&arena);
    client_close(client);
    return status;
}

int cli_token_renew(const struct args *args)
{
    return change_all(args, (struct change){API_RENEW_DELEGATION_TOKEN, period_of(args, "--for")});
}

int cli_token_expire(const struct args *args)
{
    return change_all(args, (struct change){API_EXPIRE_DELEGATION_TOKEN, period_of(args, "--in")});
}
