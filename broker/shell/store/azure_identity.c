/*
 * azure_identity.c - trades a workload's federated token for an access token of Microsoft Entra ID.
 *
 * s3_credentials.c decides when: halfway to the expiry, and after a rejection. Kubernetes replaces the file
 * of the federated token, so it is read each time.
 *
 * SPEC: OAuth 2.0 client credentials, with a JWT as the client's assertion (RFC 7523).
 */
#include "broker/shell/store/azure.h"
#include "common/minmax.h"

#include <jansson.h>
#include <stdlib.h>

#define TOKEN_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-._~+/="

enum { RESPONSE_BYTES_MAX = 65536, ERROR_BYTES_MAX = 40, LIFETIME_S_MAX = 86400 };

/* The description is left out, as it may quote the token. The AADSTS number finds it in Microsoft's docs. */
static void put_rejection(const json_t *response, int status, struct buf *why)
{
    const char *error = json_string_value(json_object_get(response, "error"));
    long long code = json_integer_value(json_array_get(json_object_get(response, "error_codes"), 0));

    buf_printf(why, "HTTP %d", status);
    if (error && !error[strspn(error, "abcdefghijklmnopqrstuvwxyz_")] && strlen(error) <= ERROR_BYTES_MAX)
        buf_printf(why, " %s", error);
    if (code)
        buf_printf(why, " AADSTS%lld", code);
    if (status == 400 || status == 401)
        buf_printf(why, "; check AZURE_CLIENT_ID, AZURE_TENANT_ID and the identity's federated credential");
}

static enum err take_token(const json_t *response, struct s3_keys *keys, int64_t *expire_ms, struct buf *why)
{
    const char *token = json_string_value(json_object_get(response, "access_token"));
    const json_t *expires_in = json_object_get(response, "expires_in");
    long long seconds = json_is_string(expires_in) ? strtoll(json_string_value(expires_in), NULL, 10)
                                                   : json_integer_value(expires_in);

    /* The token goes into a header line. */
    if (!token || !*token || token[strspn(token, TOKEN_CHARACTERS)] || strlen(token) >= sizeof keys->token ||
        seconds <= 0) {
        buf_printf(why, "the response has no valid access_token and expires_in; check AZURE_AUTHORITY_HOST");
        return ERR_IO;
    }

    text_join(keys->id, sizeof keys->id, STR("Bearer"), "");
    text_join(keys->token, sizeof keys->token, str_of(token), "");
    *expire_ms = s3_wall_ms() + min_of(seconds, LIFETIME_S_MAX) * 1000;
    return OK;
}

/* On success there is a response, of any status. */
static enum err send_assertion(const struct azure_client *client, const char *assertion,
                               struct s3_exchange *exchange, struct buf *why)
{
    static const struct s3_pair header = {"content-type", "application/x-www-form-urlencoded"};
    const struct azure_settings *settings = &client->settings;
    const struct s3_pair fields[] = {
        {"client_assertion", assertion},
        {"client_assertion_type", "urn:ietf:params:oauth:client-assertion-type:jwt-bearer"},
        {"client_id", settings->client_id},
        {"grant_type", "client_credentials"},
        {"scope", "https://storage.azure.com/.default"}};
    struct buf form = {0};
    s3_put_query(&form, fields, countof(fields));

    struct store_body body = s3_body_of(&form);
    *exchange = (struct s3_exchange){.method = "POST",
                                     .url = settings->token_url,
                                     .headers = &header,
                                     .header_count = 1,
                                     .direct = settings->token_direct,
                                     .timeout_ms = settings->timeout_ms / 2,
                                     .text_size_max = RESPONSE_BYTES_MAX,
                                     .body = &body,
                                     .ca_config = STORE_AZURE "ssl.ca.location"};
    buf_printf(why, "the request to %s failed: ", settings->token_url);
    enum err err = s3_retry_token_request(client->http, &settings->retry, exchange, why);

    exchange->body = NULL;
    buf_free(&form);
    return err;
}

static enum err fetch_token(const struct s3_credentials *credentials, struct s3_keys *keys,
                            enum s3_source *source, int64_t *expire_ms, struct buf *why)
{
    const struct azure_client *client = container_of(credentials, struct azure_client, credentials);
    struct s3_exchange exchange = {0};
    struct arena arena = {0};
    struct str assertion;
    *source = S3_WEB_IDENTITY;

    buf_printf(why, "cannot get a token for the workload identity: ");
    enum err err = s3_read_file(client->settings.token_file, &arena, &assertion, why);
    if (!err && assertion.size == 0) {
        buf_printf(why, "the file of AZURE_FEDERATED_TOKEN_FILE is empty");
        err = ERR_INVALID;
    }
    if (!err)
        err = send_assertion(client, assertion.data, &exchange, why);

    json_t *response = err ? NULL : json_loads(s3_text(&exchange.text), 0, NULL);
    if (!err && exchange.status != 200) {
        put_rejection(response, exchange.status, why);
        err = ERR_IO;
    }
    if (!err)
        err = take_token(response, keys, expire_ms, why);
    if (!err)
        why->size = 0;

    json_decref(response);
    buf_free(&exchange.text);
    arena_free(&arena);
    return err;
}

void azure_identity_init(struct azure_client *client)
{
    s3_credentials_init(&client->credentials, NULL, client->http);
    client->credentials.fetch = fetch_token;
}
