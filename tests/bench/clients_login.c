/*
 * clients_login.c - the login workload of clients.c: a full TLS handshake, ApiVersions, SCRAM and Metadata.
 *
 * The client derives its keys from the password once, as RFC 5802 allows. The broker's work is the same.
 */
#include "common/crypto.h"
#include "tests/bench/clients.h"

#include <stdlib.h>
#include <unistd.h>

#define USER "bench"
#define PASSWORD "bench-secret"

enum { KEY_SIZE = 32, SALT_SIZE_MAX = 256 };

struct scram_keys {
    uint8_t client[DIGEST_MAX], stored[DIGEST_MAX], server[DIGEST_MAX];
};

/* `name` includes the equals sign. */
static struct str attribute(const char *message, const char *name)
{
    const char *at = strstr(message, name);

    if (!at)
        wire_fail("the SCRAM message \"%s\" lacks \"%s\"", message, name);
    at += strlen(name);
    return (struct str){at, (int32_t)strcspn(at, ",")};
}

static void sign(const uint8_t *key, struct str text, uint8_t signature[DIGEST_MAX])
{
    digest_with(DIGEST_SHA256, key, KEY_SIZE, text.data, text.size, signature);
}

static struct scram_keys *derive_keys(const char *challenge)
{
    struct scram_keys *keys = mem_alloc(sizeof *keys);
    int iterations = (int)strtol(attribute(challenge, ",i=").data, NULL, 10);
    uint8_t salt[SALT_SIZE_MAX], salted[DIGEST_MAX];
    size_t salt_size;

    if (!base64_read(attribute(challenge, ",s="), salt, sizeof salt, &salt_size))
        wire_fail("the SCRAM message \"%s\" has an invalid salt", challenge);

    digest_slowly(DIGEST_SHA256, STR(PASSWORD), salt, salt_size, iterations, salted);
    sign(salted, STR("Client Key"), keys->client);
    sign(salted, STR("Server Key"), keys->server);
    digest_of(DIGEST_SHA256, keys->client, KEY_SIZE, keys->stored);
    return keys;
}

/* Sends and empties `message`. The caller frees the broker's reply. */
static char *authenticate(struct client *client, struct buf *message)
{
    struct sasl_authenticate_request request = {.auth_bytes = {message->data, (int32_t)message->size}};
    const struct sasl_authenticate_response *response =
        call(client, &client->producer, API_SASL_AUTHENTICATE, 2, &request);

    expect_success(client, "SaslAuthenticate", response->error_code);
    message->size = 0;
    return mem_copy_text((const char *)response->auth_bytes.data, response->auth_bytes.size);
}

static void check_signature(const struct scram_keys *keys, struct str transcript, const char *outcome)
{
    uint8_t wanted[DIGEST_MAX], found[DIGEST_MAX];
    size_t size;

    sign(keys->server, transcript, wanted);
    if (!base64_read(attribute(outcome, "v="), found, sizeof found, &size) || size != KEY_SIZE ||
        memcmp(found, wanted, KEY_SIZE) != 0)
        wire_fail("the broker's SCRAM signature is wrong");
}

static void scram(struct client *client)
{
    struct str first = arena_printf(&client->arena, "n=" USER ",r=%024lld", (long long)now_ns());
    struct buf message = {0};

    buf_printf(&message, "n,,%.*s", STR_ARG(first));

    char *challenge = authenticate(client, &message);

    if (!client->state)
        client->state = derive_keys(challenge);

    const struct scram_keys *keys = client->state;
    struct str nonce = attribute(challenge, "r=");
    struct str transcript =
        arena_printf(&client->arena, "%.*s,%s,c=biws,r=%.*s", STR_ARG(first), challenge, STR_ARG(nonce));
    uint8_t proof[DIGEST_MAX];

    sign(keys->stored, transcript, proof);
    for (int i = 0; i < KEY_SIZE; i++)
        proof[i] ^= keys->client[i];
    buf_printf(&message, "c=biws,r=%.*s,p=", STR_ARG(nonce));
    buf_put_base64(&message, proof, KEY_SIZE);

    char *outcome = authenticate(client, &message);

    check_signature(keys, transcript, outcome);
    mem_free(outcome);
    mem_free(challenge);
    buf_free(&message);
}

static void login_start(struct client *client)
{
    if (!client->tls)
        wire_fail("the login workload needs a CA_FILE");

    /* Java and OpenSSL prefer it by default. An openssl.cnf that prefers P-384 would multiply the cost. */
    if (SSL_CTX_set1_groups_list(client->tls, "X25519") != 1)
        wire_fail("OpenSSL does not offer X25519");
}

static void login_step(struct client *client)
{
    struct api_versions_request software = {.client_software_name = STR("bench"),
                                            .client_software_version = STR("1")};
    struct sasl_handshake_request mechanism = {.mechanism = STR("SCRAM-SHA-256")};
    struct client_socket *socket = &client->producer;

    *socket = connection_open(client->address, client->tls);

    const struct api_versions_response *versions = call(client, socket, API_API_VERSIONS, 3, &software);
    const struct sasl_handshake_response *handshake = call(client, socket, API_SASL_HANDSHAKE, 1, &mechanism);

    expect_success(client, "ApiVersions", versions->error_code);
    expect_success(client, "SaslHandshake", handshake->error_code);
    scram(client);
    fetch_metadata(client, socket);

    SSL_shutdown(socket->ssl);
    SSL_free(socket->ssl);
    close(socket->fd);
}

const struct workload login_workload = {"login", 1, login_start, login_step, NULL};
