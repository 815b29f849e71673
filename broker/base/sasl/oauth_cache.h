/*
 * oauth_cache.h - the latest good response of an OAuth endpoint: a server's keys, or a client's token.
 *
 * WHY. An identity provider may be slow or down, and anybody can send a token with an unknown key id. So the
 * value is fetched in a job, kept through failures, and refreshed on demand only at a limited rate.
 *
 *     IDLE --timer--> FETCHING --success--> IDLE, timer at the value's refresh time
 *                              --failure--> IDLE, timer after a back-off that doubles; the value stays
 *     IDLE --demand, last fetch succeeded--> IDLE, timer now, or demand_interval_ms after the last demand's
 * fetch
 *
 * INVARIANTS (oauth_cache_check). At most one fetch runs, and the timer is not set meanwhile. After the first
 * fetch, one is always running or scheduled. A waiter has a fetch ahead of it.
 *
 * THREAD: the loop of its env. Only parse() runs in the job.
 */
#ifndef BROKER_SASL_OAUTH_CACHE_H
#define BROKER_SASL_OAUTH_CACHE_H

#include "broker/base/sasl/provider.h"
#include "common/list.h"
#include "common/oauth.h"
#include "common/timers.h"

struct oauth_cache;

struct oauth_kind {
    const char *url_config;
    const char *failed, *recovered; /* Log messages. */
    /* `now_ms` is since 1970. */
    enum err (*parse)(struct str body, int64_t now_ms, void **value, struct buf *why);
    void (*free)(void *value);
    int64_t (*refresh_after_ms)(void *owner, const void *value);
};

/* The parse() and free() of a kind whose value is a struct jwt_keys. */
NODISCARD enum err oauth_keys_parse(struct str body, int64_t now_ms, void **value, struct buf *why);
void oauth_keys_free(void *value);

struct oauth_cache_settings {
    const struct oauth_kind *kind;
    void *owner;
    struct oauth_endpoint_settings endpoint;
    const char *form, *authorization; /* See struct oauth_request. */
    int64_t backoff_ms, backoff_max_ms;
    int64_t first_backoff_max_ms; /* A lower limit until the first success. 0: there is none. */
    int64_t demand_interval_ms;
    int64_t retry_ms;    /* Nobody waits for a retry that comes later after the first failure. */
    int64_t wait_ms_max; /* Of one waiter. */
};

struct oauth_waiter {
    /* A fetch has succeeded, or waiting longer is pointless. The waiter may be freed in it. */
    void (*resume)(struct oauth_waiter *waiter);
    struct oauth_cache *cache; /* NULL: it is not waiting. */
    struct list link;
    struct timer deadline;
};

/* Fetches nothing yet. */
NODISCARD enum err oauth_cache_open(const struct sasl_provider_args *args,
                                    const struct oauth_cache_settings *settings, struct oauth_cache **cache,
                                    struct buf *why);
/* Resumes the waiters. A running fetch frees the rest when it ends. */
void oauth_cache_close(struct oauth_cache *cache);
/* The first fetch, in the background. */
void oauth_cache_start(struct oauth_cache *cache);
/* The first fetch, blocking: for a file. */
NODISCARD enum err oauth_cache_load(struct oauth_cache *cache, struct buf *why);

const void *oauth_cache_value(const struct oauth_cache *cache);  /* NULL: no fetch has succeeded. */
int64_t oauth_cache_age_ms(const struct oauth_cache *cache);     /* Since the last fetch that succeeded. */
struct str oauth_cache_problem(const struct oauth_cache *cache); /* Of the last fetch. Empty: none. */
bool oauth_cache_is_fetching(const struct oauth_cache *cache);

/* Schedules a fetch as early as the rate limit and the back-off allow. */
void oauth_cache_demand(struct oauth_cache *cache);
/* The same. true: a fetch is near, and waiter->resume() will be called, but not before this returns. */
bool oauth_cache_wait(struct oauth_cache *cache, struct oauth_waiter *waiter);
void oauth_waiter_cancel(struct oauth_waiter *waiter); /* One that is not waiting is fine. */

void oauth_cache_check(const struct oauth_cache *cache);

#endif
