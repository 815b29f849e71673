/* login_cache.c - see login_cache.h. */
#include "broker/front/http/registry/login_cache.h"

#include "broker/front/http/access.h"

struct cached_login {
    struct list link;
    uint8_t key[LOGIN_CACHE_KEY_SIZE];
    int64_t end_ms;
    struct session session;
};

void login_cache_init(struct login_cache *cache, struct env *env)
{
    cache->env = env;
    env->ops->random(env, cache->secret, sizeof cache->secret);
    list_init(&cache->by_use);
}

static void make_key(const struct login_cache *cache, struct str header, uint8_t key[DIGEST_MAX])
{
    digest_with(DIGEST_SHA256, cache->secret, sizeof cache->secret, header.data, (size_t)header.size, key);
}

static void remove_entry(struct login_cache *cache, struct cached_login *entry)
{
    const struct cached_login *removed = map_remove(&cache->entries, entry->key, sizeof entry->key);
    verify(removed == entry);

    list_unlink(&entry->link);
    mem_free(entry);
}

const struct session *login_cache_find(struct login_cache *cache, struct http_conn *conn)
{
    uint8_t key[DIGEST_MAX];
    if (conn->request.authorization.size < 0)
        return NULL;

    /* As with SASL, a connection that has logged in is not affected by failures from its address. */
    make_key(cache, conn->request.authorization, key);
    bool has_logged_in = conn->is_credential_verified && conn->credential_id == get_be64(key);
    conn->credential_id = get_be64(key);
    conn->is_credential_verified = false;
    if (!has_logged_in && !login_may_skip(conn))
        return NULL;

    struct cached_login *entry = map_get(&cache->entries, key, LOGIN_CACHE_KEY_SIZE);
    if (!entry)
        return NULL;
    if (env_now(cache->env) >= entry->end_ms || !access_admits_session(conn, &entry->session)) {
        remove_entry(cache, entry);
        return NULL;
    }

    list_unlink(&entry->link);
    list_push(&cache->by_use, &entry->link);
    conn->is_credential_verified = true;
    return &entry->session;
}

/* A session token of the HTTP API also has the kind of the password that it was issued for. */
static bool is_password(struct str header)
{
    return header.size > 5 && str_is_any_case((struct str){header.data, 5}, "Basic");
}

void login_cache_add(struct login_cache *cache, struct http_conn *conn, const struct session *session)
{
    struct str header = conn->request.authorization;
    uint8_t key[DIGEST_MAX];
    if (header.size < 0)
        return;

    make_key(cache, header, key);
    struct cached_login *entry = map_get(&cache->entries, key, LOGIN_CACHE_KEY_SIZE);
    if (entry)
        remove_entry(cache, entry);
    else if (cache->entries.count == LOGIN_CACHE_MAX)
        remove_entry(cache, container_of(cache->by_use.next, struct cached_login, link));

    entry = mem_alloc(sizeof *entry);
    memcpy(entry->key, key, sizeof entry->key);
    entry->end_ms = is_password(header) ? INT64_MAX : env_now(cache->env) + LOGIN_CACHE_TOKEN_MS;
    entry->session = *session;
    map_put(&cache->entries, entry->key, sizeof entry->key, entry);
    list_push(&cache->by_use, &entry->link);
    verify(cache->entries.count <= LOGIN_CACHE_MAX);

    conn->is_credential_verified = true;
}
