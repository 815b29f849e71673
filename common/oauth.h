/*
 * oauth.h - how a node or a command reaches an OAuth identity provider: env->ops->oauth.
 *
 * An endpoint is one URL: a JWKS endpoint or a token endpoint, by https or http, or a file.
 */
#ifndef COMMON_OAUTH_H
#define COMMON_OAUTH_H

#include "common/arena.h"
#include "common/buf.h"
#include "common/env.h"
#include "common/map.h"

enum { OAUTH_RESPONSE_SIZE_MAX = 1024 * 1024 };

struct oauth_endpoint;

struct oauth_endpoint_settings {
    const char *url;
    const struct map *options; /* Name -> char *, of a JAAS config: ssl.* count for https. May be NULL. */
    int64_t connect_timeout_ms, read_timeout_ms;
    const char *token_path; /* A file with a bearer token, which is read for each request. May be NULL. */
    bool is_strimzi;        /* The user has written the options as oauth.ssl.*. */
    bool is_oidc;           /* The user has written them as admin.oidc.ssl.*. */
    bool accepts_any_host;  /* The certificate need not have the URL's host name. */
    bool omits_accept;      /* Requests do not ask for JSON by the header Accept. */
};

struct oauth_request {
    const char *url;           /* NULL: the endpoint's. Another has its TLS settings, and is no file. */
    const char *form;          /* The body of a POST. NULL: it is a GET. */
    const char *authorization; /* The header. May be NULL. */

    /* Results, all zero before: */
    int status; /* 200 for a file. */
    struct buf body;
    bool is_final; /* Of an error: trying again soon cannot help. */
};

struct oauth_ops {
    /* Contacts nobody. It copies what it needs of `settings`. */
    enum err (*open)(struct env *env, const struct oauth_endpoint_settings *settings,
                     struct oauth_endpoint **endpoint, struct buf *why);
    /* Blocks, so it runs in a job. OK: there is a response, of any status. The caller frees the body. */
    enum err (*request)(struct oauth_endpoint *endpoint, struct oauth_request *request, struct buf *why);
    void (*close)(struct oauth_endpoint *endpoint); /* When no request is running. */
    /* Adds the options oauth.* that this process's variables and system properties set, as Strimzi reads
     * them. */
    enum err (*read_overrides)(struct arena *arena, struct map *options, struct buf *why);
};

static inline bool oauth_url_is_file(const char *url)
{
    return strncasecmp(url, "file:", strlen("file:")) == 0;
}

/* Is it a JAAS option that gives the truststore or keystore for an endpoint? */
static inline bool oauth_option_is_store(struct str name)
{
    static const char *const prefixes[] = {"ssl.truststore.", "ssl.keystore.", "ssl.key.password"};
    for (size_t i = 0; i < countof(prefixes); i++)
        if (name.size >= (int32_t)strlen(prefixes[i]) &&
            memcmp(name.data, prefixes[i], strlen(prefixes[i])) == 0)
            return true;
    return false;
}

#endif
