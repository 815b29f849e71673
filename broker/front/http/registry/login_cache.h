/*
 * login_cache.h - the logins that the schema registry's listener has verified.
 *
 * WHY. A client sends its password with every request, and checking one costs a PBKDF2. So the result is
 * kept under a keyed digest of the header Authorization. Each use checks it as a session (../session.h), so
 * it ends as soon as the credential is changed or removed. A token is verified again after a minute.
 *
 * INVARIANTS. An entry is in the map and in the list, and there are at most LOGIN_CACHE_MAX.
 * OWNER: struct registry_listener.
 */
#ifndef BROKER_HTTP_REGISTRY_LOGIN_CACHE_H
#define BROKER_HTTP_REGISTRY_LOGIN_CACHE_H

#include "broker/base/net/http.h"
#include "broker/front/http/login.h"
#include "common/map.h"

enum { LOGIN_CACHE_MAX = 1024, LOGIN_CACHE_TOKEN_MS = 60000, LOGIN_CACHE_KEY_SIZE = 32 };

struct login_cache {
    struct env *env;
    uint8_t secret[LOGIN_CACHE_KEY_SIZE];
    struct map entries; /* Digest -> struct cached_login. */
    struct list by_use; /* The one that was used last is at the end. */
};

void login_cache_init(struct login_cache *cache, struct env *env);

/* NULL: the request needs login_by_request(). The result is valid until the next call. */
const struct session *login_cache_find(struct login_cache *cache, struct http_conn *conn);
/* That login has succeeded. */
void login_cache_add(struct login_cache *cache, struct http_conn *conn, const struct session *session);

#endif
