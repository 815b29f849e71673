/*
 * azure.h - what the files of the store on Azure Blob Storage share.
 *
 *     store_azure.c     put, get, list and remove as requests of the Blob service
 *     azure_call.c      one request: authorization, retries, and what an error means
 *     azure_settings.c  the endpoint and the credentials, from configs, a connection string or variables
 *     azure_identity.c  the access token of a workload identity
 *     azure_page.c      the response of List Blobs
 *
 * HTTP, XML, back-off and the renewal of tokens are those of the S3 store; see s3.h.
 *
 * SECRETS. No error repeats a config's value or a server's prose, either of which may hold a secret. Of an
 * error response only the status and the code are shown.
 *
 * THREAD: any, once the store is open. SPEC: the REST API of Azure Storage, in the version below.
 */
#ifndef BROKER_SHELL_STORE_AZURE_H
#define BROKER_SHELL_STORE_AZURE_H

#include "broker/shell/store/s3.h"

#include "common/vec.h"

#define AZURE_VERSION "2021-12-02"

/* ---- azure_settings.c ---- */

enum { AZURE_KEY_MAX = 256, AZURE_SAS_MAX = 4096 };

enum azure_auth { AZURE_NONE, AZURE_SHARED_KEY, AZURE_SAS, AZURE_IDENTITY };

struct azure_settings {
    struct arena arena;
    const char *account, *container, *prefix;
    const char *url;            /* "azure://ACCOUNT/CONTAINER/PREFIX". */
    const char *origin;         /* "https://HOST". */
    const char *container_path; /* "/CONTAINER", after the endpoint's own path. */
    bool direct;                /* Never through a proxy. */
    const char *ca_file;        /* May be NULL. */
    int64_t timeout_ms;
    struct s3_retry_policy retry;
    const char *endpoint_key, *container_key; /* The configs to name in an error. */

    enum azure_auth auth;
    const char *source; /* Where the credentials come from, for errors. */
    uint8_t key[AZURE_KEY_MAX];
    size_t key_size;
    const char *sas; /* A query without its '?'. */
    const char *token_file, *client_id, *token_url;
    bool token_direct;
};

/* The caller frees `settings` also after an error. */
NODISCARD enum err azure_settings_read(const struct config *config, const struct store_location *location,
                                       struct azure_settings *settings, struct buf *why);
void azure_settings_free(struct azure_settings *settings);

/* ---- azure_page.c ---- */

struct azure_page {
    struct arena arena;
    /* Ascending, with whole names. One that ends with '/' may stand for all blobs that begin with it. */
    VEC(struct store_object) entries;
    const char *marker; /* For the next page. NULL: this is the last. */
};

/* The `size` of an entry that is no blob. */
enum {
    AZURE_BLOB_PREFIX = -1, /* The common start of blobs, up to the delimiter. */
    AZURE_DIRECTORY = -2,   /* Of a hierarchical namespace. Its blobs are listed apart from it. */
};

/* Replaces the content of `page`. false: this is no response of List Blobs. */
bool azure_page_read(const struct buf *xml, struct azure_page *page);
void azure_page_free(struct azure_page *page);

/* ---- azure_call.c ---- */

struct azure_client {
    struct azure_settings settings;
    struct s3_http *http;
    struct s3_credentials credentials; /* With AZURE_IDENTITY, its `token` is the access token. */
};

/* The names of the query are in lower case. ERR_MISSING: the container exists, and the blob does not. */
NODISCARD enum err azure_call_run(struct azure_client *client, struct s3_call *call, struct buf *why);

/* ---- azure_identity.c ---- */

/* Sets up client->credentials, for s3_credentials_free(). It makes no request. */
void azure_identity_init(struct azure_client *client);

#endif
