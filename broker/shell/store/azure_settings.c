/* azure_settings.c - where requests to Azure go, and what authorizes them; see azure.h. */
#include "broker/shell/store/azure.h"

#include "common/crypto.h"

#include <errno.h>
#include <openssl/crypto.h>
#include <unistd.h>

#define ALPHANUMERIC "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789"
#define QUERY_CHARACTERS ALPHANUMERIC "-._~%&=:/+,"
#define TOKEN_FILE "AZURE_FEDERATED_TOKEN_FILE"
#define AUTHORITY "AZURE_AUTHORITY_HOST"
#define URL_FORM "must be https://HOST[:PORT][/PATH] or the same with http, without a user name or parameters"

struct choice {
    const char *value; /* NULL: nothing sets it. */
    const char *key;   /* What does, or would. */
};

struct reading {
    const struct config *config;
    struct azure_settings *settings;
    struct buf *why;
    struct choice account, endpoint, key, sas, protocol, suffix;
    struct s3_url url; /* Of the endpoint. */
};

static enum err invalid(const struct reading *reading, const char *key, const char *problem)
{
    buf_printf(reading->why, "%s: %s", key, problem);
    return ERR_INVALID;
}

static const char *keep(const struct reading *reading, struct str text)
{
    text = str_trim(text);
    return text.size > 0 ? arena_str(&reading->settings->arena, text).data : NULL;
}

static struct choice choose(const struct reading *reading, const char *name)
{
    return (struct choice){keep(reading, str_of(store_config_text(reading->config, name))),
                           store_config_key(reading->config, name)};
}

/* ---- the connection string ---- */

/* NULL: the field is unknown. Those of the account's other services go to `unused`. */
static struct choice *find_field(struct reading *reading, struct str name, struct choice *unused)
{
    const struct {
        const char *name;
        struct choice *choice;
    } fields[] = {{"AccountName", &reading->account},
                  {"AccountKey", &reading->key},
                  {"SharedAccessSignature", &reading->sas},
                  {"BlobEndpoint", &reading->endpoint},
                  {"DefaultEndpointsProtocol", &reading->protocol},
                  {"EndpointSuffix", &reading->suffix},
                  {"BlobSecondaryEndpoint", unused},
                  {"FileEndpoint", unused},
                  {"FileSecondaryEndpoint", unused},
                  {"QueueEndpoint", unused},
                  {"QueueSecondaryEndpoint", unused},
                  {"TableEndpoint", unused},
                  {"TableSecondaryEndpoint", unused}};

    for (size_t i = 0; i < countof(fields); i++)
        if (str_is_any_case(name, fields[i].name))
            return fields[i].choice;
    return NULL;
}

static enum err take_field(struct reading *reading, const char *key, struct str field)
{
    const char *equals = memchr(field.data, '=', (size_t)field.size);
    struct str name = {field.data, equals ? (int32_t)(equals - field.data) : 0};
    struct choice unused = {0}, *choice = find_field(reading, str_trim(name), &unused);
    if (!choice)
        return invalid(reading, key,
                       "must be NAME=VALUE pairs between semicolons, with the names AccountName, AccountKey, "
                       "SharedAccessSignature, BlobEndpoint, DefaultEndpointsProtocol and EndpointSuffix");

    const char *label = arena_printf(&reading->settings->arena, "%.*s in %s", name.size, name.data, key).data;
    const char *value = keep(reading, (struct str){field.data + name.size + 1, field.size - name.size - 1});
    if (!value)
        return invalid(reading, label, "is empty");
    if (choice->value && strcmp(choice->value, value) != 0) {
        buf_printf(reading->why, "%s: differs from %s; remove or correct one of them", label, choice->key);
        return ERR_INVALID;
    }

    *choice = (struct choice){value, label};
    return OK;
}

static enum err read_connection_string(struct reading *reading)
{
    struct choice string = choose(reading, STORE_AZURE "connection.string");
    const char *other_secret = reading->key.value ? reading->key.key : reading->sas.key;
    if (!string.value)
        return OK;
    if (reading->key.value || reading->sas.value) {
        buf_printf(reading->why, "%s: cannot be set together with %s; remove one", string.key, other_secret);
        return ERR_INVALID;
    }

    enum err err = OK;
    for (const char *at = string.value; *at && !err; at += *at == ';') {
        struct str field = {at, (int32_t)strcspn(at, ";")};
        at += field.size;
        if (str_trim(field).size > 0)
            err = take_field(reading, string.key, str_trim(field));
    }
    if (!err && reading->account.value && !store_config_is_account(str_of(reading->account.value)))
        return invalid(reading, reading->account.key, "must be 3 to 24 lower-case letters and digits");
    return err;
}

/* ---- the endpoint ---- */

/* The path has no '/' at its end. */
static bool parse_url(const char *text, struct s3_url *url)
{
    if (!s3_url_parse(text, url) || url->path[strspn(url->path, ALPHANUMERIC "/-._~")])
        return false;

    for (size_t size = strlen(url->path); size && url->path[size - 1] == '/';)
        url->path[--size] = '\0';
    return true;
}

static enum err read_default_endpoint(struct reading *reading)
{
    const char *protocol = reading->protocol.value ? reading->protocol.value : "https";
    const char *suffix = reading->suffix.value ? reading->suffix.value : "core.windows.net";
    if (!reading->account.value)
        return invalid(reading, reading->account.key, "is not set; name the storage account or its endpoint");
    if (strcasecmp(protocol, "https") != 0 && strcasecmp(protocol, "http") != 0)
        return invalid(reading, reading->protocol.key, "must be https or http");

    struct str text =
        arena_printf(&reading->settings->arena, "%s://%s.blob.%s", protocol, reading->account.value, suffix);
    if (!parse_url(text.data, &reading->url) || *reading->url.path)
        return invalid(reading, reading->suffix.key, "must be a domain, such as core.windows.net");
    return OK;
}

static enum err read_endpoint(struct reading *reading)
{
    struct azure_settings *settings = reading->settings;
    struct arena *arena = &settings->arena;
    struct s3_url *url = &reading->url;
    if (reading->endpoint.value && !parse_url(reading->endpoint.value, url))
        return invalid(reading, reading->endpoint.key, URL_FORM);
    enum err err = reading->endpoint.value ? OK : read_default_endpoint(reading);
    if (err)
        return err;

    settings->origin = arena_printf(arena, "http%s://%s", url->tls ? "s" : "", url->authority).data;
    settings->container_path = arena_printf(arena, "%s/%s", url->path, settings->container).data;
    settings->direct = s3_url_is_loopback(url);
    settings->endpoint_key = reading->endpoint.key;

    /* Only Shared Key needs the account's name. Without one, messages name the host. */
    settings->account = reading->account.value ? reading->account.value : keep(reading, str_of(url->host));
    settings->url =
        arena_printf(arena, "azure://%s/%s/%s", settings->account, settings->container, settings->prefix)
            .data;
    return OK;
}

/* ---- the credentials ---- */

static enum err read_key(struct reading *reading)
{
    struct azure_settings *settings = reading->settings;
    if (!reading->account.value)
        return invalid(reading, reading->account.key, "is not set, and an account key needs it");
    if (!base64_read(str_of(reading->key.value), settings->key, sizeof settings->key, &settings->key_size))
        return invalid(reading, reading->key.key,
                       "must be an access key of the storage account, in base64 as Azure shows it");

    settings->auth = AZURE_SHARED_KEY;
    settings->source = arena_printf(&settings->arena, "the account key from %s", reading->key.key).data;
    return OK;
}

static enum err read_sas(struct reading *reading)
{
    struct azure_settings *settings = reading->settings;
    const char *sas = reading->sas.value + (*reading->sas.value == '?');
    bool is_signed = strncmp(sas, "sig=", strlen("sig=")) == 0 || strstr(sas, "&sig=");
    if (!is_signed || sas[strspn(sas, QUERY_CHARACTERS)] || strlen(sas) >= AZURE_SAS_MAX)
        return invalid(reading, reading->sas.key,
                       "must be the query of a SAS URL, such as sv=...&sp=rwdl&sig=..., without the host");

    settings->auth = AZURE_SAS;
    settings->sas = sas;
    settings->source = arena_printf(&settings->arena, "the SAS token from %s", reading->sas.key).data;
    return OK;
}

/* Whoever reads a bearer token can use it, so neither token may cross a network in the clear. */
static enum err read_identity(struct reading *reading)
{
    struct azure_settings *settings = reading->settings;
    const char *tenant = s3_variable("AZURE_TENANT_ID"), *authority = s3_variable(AUTHORITY);
    struct s3_url url;
    settings->token_file = keep(reading, str_of(s3_variable(TOKEN_FILE)));
    settings->client_id = keep(reading, str_of(s3_variable("AZURE_CLIENT_ID")));

    if (!settings->token_file || !settings->client_id || !tenant)
        return invalid(
            reading, TOKEN_FILE,
            "must name a file, and needs AZURE_CLIENT_ID and AZURE_TENANT_ID. On AKS, annotate the "
            "service account with azure.workload.identity/client-id, and restart the pod");
    if (tenant[strspn(tenant, ALPHANUMERIC "-.")] || *tenant == '.')
        return invalid(reading, "AZURE_TENANT_ID", "must be a tenant's id or domain");
    if (!parse_url(authority ? authority : "https://login.microsoftonline.com", &url) ||
        !(url.tls || s3_url_is_loopback(&url)))
        return invalid(reading, AUTHORITY, "must be https://HOST[:PORT], without a user name or parameters");
    if (!reading->url.tls && !settings->direct)
        return invalid(reading, reading->endpoint.key, "must use https with a workload identity");

    settings->auth = AZURE_IDENTITY;
    settings->source = "the workload identity";
    settings->token_url = arena_printf(&settings->arena, "%s/%s/oauth2/v2.0/token",
                                       s3_url_print(&url, &settings->arena), tenant)
                              .data;
    settings->token_direct = s3_url_is_loopback(&url);
    return OK;
}

/* As with S3, a node without credentials starts, and its check of the store reports it. */
static enum err read_credentials(struct reading *reading)
{
    if (reading->key.value)
        return read_key(reading);
    if (reading->sas.value)
        return read_sas(reading);
    return s3_variable(TOKEN_FILE) ? read_identity(reading) : OK;
}

static enum err read_ca(struct reading *reading)
{
    struct choice ca = choose(reading, STORE_AZURE "ssl.ca.location");
    if (!ca.value)
        ca = (struct choice){keep(reading, str_of(s3_variable("SSL_CERT_FILE"))), "SSL_CERT_FILE"};

    reading->settings->ca_file = ca.value;
    if (!ca.value || access(ca.value, R_OK) == 0)
        return OK;
    buf_printf(reading->why, "%s: cannot read %s: %s", ca.key, ca.value, strerror(errno));
    return ERR_INVALID;
}

enum err azure_settings_read(const struct config *config, const struct store_location *location,
                             struct azure_settings *settings, struct buf *why)
{
    static enum err (*const steps[])(struct reading *) = {read_connection_string, read_endpoint,
                                                          read_credentials, read_ca};
    bool has_url = config_text(config, STORE_URL) != NULL;
    *settings = (struct azure_settings){
        .timeout_ms = config_int(config, STORE_AZURE "timeout.ms"),
        .container_key = has_url ? STORE_URL : store_config_key(config, STORE_AIVEN_AZURE "container.name")};
    settings->container = arena_str(&settings->arena, str_of(location->bucket)).data;
    settings->prefix = arena_str(&settings->arena, str_of(location->prefix)).data;

    struct reading reading = {.config = config, .settings = settings, .why = why};
    reading.account.value = keep(&reading, str_of(location->account));
    reading.account.key = has_url ? STORE_URL : store_config_key(config, STORE_AIVEN_AZURE "account.name");
    reading.endpoint = choose(&reading, STORE_AZURE "endpoint");
    reading.key = choose(&reading, STORE_AZURE "account.key");
    reading.sas = choose(&reading, STORE_AZURE "sas.token");

    enum err err = OK;
    for (size_t i = 0; i < countof(steps) && !err; i++)
        err = steps[i](&reading);
    return err;
}

void azure_settings_free(struct azure_settings *settings)
{
    OPENSSL_cleanse(settings->key, sizeof settings->key);
    arena_free(&settings->arena);
}
