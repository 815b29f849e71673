/* oauth_cache.c - see oauth_cache.h. */
#include "broker/base/sasl/oauth_cache.h"

#include "broker/base/sasl/jwt_keys.h"
#include "broker/base/sasl/oauth_message.h"
#include "common/backoff.h"
#include "common/logger.h"
#include "common/minmax.h"

enum { DELAY_MS_MIN = 10, WARNING_INTERVAL_MS = 60000 };

/* While the job runs, only it uses this. */
struct fetch {
    struct job job;
    int64_t wall_ms;
    enum err err;
    bool is_final;
    void *value;
    struct buf why;
};

struct oauth_cache {
    /* Constant: */
    struct env *env;
    struct timers *timers;
    const struct logger *logger;
    const struct oauth_ops *ops;
    struct oauth_cache_settings settings; /* Without its texts. */
    struct oauth_endpoint *endpoint;
    char *url, *form, *authorization;

    void *value;
    bool is_started, is_fetching, is_closed;
    bool is_demanded; /* The timer is set for a demand. */
    struct fetch fetch;
    struct timer timer;
    struct list waiters;
    int64_t loaded_ms, next_demand_ms;

    /* Since the last success: */
    struct buf problem; /* Empty: the last fetch succeeded. */
    bool is_hopeless;   /* Nobody waits for the next fetch. */
    int64_t failing_since_ms, backoff_ms, next_warning_ms;
};

void oauth_cache_check(const struct oauth_cache *cache)
{
    verify(!cache->is_closed);
    verify(cache->is_started == (cache->is_fetching || timer_is_set(&cache->timer)));
    verify(!(cache->is_fetching && timer_is_set(&cache->timer)));
    verify(implies(cache->is_demanded, timer_is_set(&cache->timer)));
    verify(implies(cache->is_hopeless, cache->problem.size > 0));
    verify(implies(!list_empty(&cache->waiters), cache->is_started && !cache->is_hopeless));
    verify((cache->backoff_ms > 0) == (cache->problem.size > 0));
}

/* ---- waiters ---- */

void oauth_waiter_cancel(struct oauth_waiter *waiter)
{
    if (!waiter->cache)
        return;
    timer_cancel(waiter->cache->timers, &waiter->deadline);
    list_unlink(&waiter->link);
    waiter->cache = NULL;
}

static void on_deadline(struct timer *timer)
{
    struct oauth_waiter *waiter = container_of(timer, struct oauth_waiter, deadline);
    oauth_waiter_cancel(waiter);
    waiter->resume(waiter);
}

/* A waiter that is resumed may cancel others, or wait again. */
static void resume_waiters(struct oauth_cache *cache)
{
    struct list due;
    list_init(&due);
    while (!list_empty(&cache->waiters)) {
        struct list *link = cache->waiters.next;
        list_unlink(link);
        list_push(&due, link);
    }
    while (!list_empty(&due))
        on_deadline(&container_of(due.next, struct oauth_waiter, link)->deadline);
}

/* ---- a fetch ---- */

static void run_fetch(struct job *job)
{
    struct oauth_cache *cache = container_of(job, struct oauth_cache, fetch.job);
    struct fetch *fetch = &cache->fetch;
    struct oauth_request request = {.form = cache->form, .authorization = cache->authorization};
    fetch->err = cache->ops->request(cache->endpoint, &request, &fetch->why);
    fetch->is_final = request.is_final;
    struct str body = {(const char *)request.body.data, (int32_t)request.body.size};
    if (!fetch->err && request.status / 100 == 2) {
        fetch->err = cache->settings.kind->parse(body, fetch->wall_ms, &fetch->value, &fetch->why);
        fetch->is_final = true;
    } else if (!fetch->err) {
        buf_printf(&fetch->why, "HTTP status %d%s", request.status,
                   request.status / 100 == 3 ? "; redirects are not followed, so set the final URL" : "");
        oauth_response_put_error(body, &fetch->why);
        fetch->err = ERR_INVALID;
        fetch->is_final = request.status < 500 && request.status != 408 && request.status != 429;
    }
    buf_free(&request.body);
}

static int64_t note_success(struct oauth_cache *cache, int64_t now_ms)
{
    const struct oauth_kind *kind = cache->settings.kind;
    if (cache->problem.size > 0 && cache->logger)
        log_event(cache->logger, LOG_INFO, "net", kind->recovered, "url=%s", cache->url);
    if (cache->value)
        kind->free(cache->value);
    cache->value = cache->fetch.value;
    cache->loaded_ms = now_ms;
    cache->problem.size = 0;
    cache->is_hopeless = false;
    cache->backoff_ms = 0;
    return span_of(kind->refresh_after_ms(cache->settings.owner, cache->value));
}

static int64_t note_failure(struct oauth_cache *cache, int64_t now_ms)
{
    const struct oauth_cache_settings *settings = &cache->settings;
    const struct buf *why = &cache->fetch.why;
    if (cache->problem.size == 0)
        cache->failing_since_ms = now_ms;
    cache->problem.size = 0;
    buf_printf(&cache->problem, "%s (%s): %.*s", cache->url, settings->kind->url_config, (int)why->size,
               why->data ? (const char *)why->data : "");
    cache->backoff_ms = max_of(DELAY_MS_MIN, backoff_next_ms(cache->backoff_ms, span_of(settings->backoff_ms),
                                                             span_of(settings->backoff_max_ms)));
    if (!cache->value && settings->first_backoff_max_ms > 0)
        cache->backoff_ms =
            min_of(cache->backoff_ms, max_of(settings->first_backoff_max_ms, span_of(settings->backoff_ms)));
    cache->is_hopeless =
        cache->fetch.is_final || now_ms + cache->backoff_ms - cache->failing_since_ms > settings->retry_ms;
    if (cache->logger && now_ms >= cache->next_warning_ms) {
        cache->next_warning_ms = now_ms + WARNING_INTERVAL_MS;
        log_event(cache->logger, LOG_WARN, "net", settings->kind->failed, "reason=\"%.*s\"",
                  (int)cache->problem.size, (const char *)cache->problem.data);
    }
    return cache->backoff_ms;
}

static void destroy(struct oauth_cache *cache)
{
    if (cache->value)
        cache->settings.kind->free(cache->value);
    if (cache->fetch.value)
        cache->settings.kind->free(cache->fetch.value);
    cache->ops->close(cache->endpoint);
    buf_free(&cache->fetch.why);
    buf_free(&cache->problem);
    mem_free(cache->url);
    mem_free(cache->form);
    mem_free(cache->authorization);
    mem_free(cache);
}

static void on_fetched(struct job *job)
{
    struct oauth_cache *cache = container_of(job, struct oauth_cache, fetch.job);
    verify(cache->is_fetching);
    verify((cache->fetch.err == OK) == (cache->fetch.value != NULL));
    if (cache->is_closed) {
        destroy(cache);
        return;
    }
    int64_t now_ms = env_now(cache->env);
    int64_t delay_ms = cache->fetch.err ? note_failure(cache, now_ms) : note_success(cache, now_ms);
    cache->fetch.value = NULL;
    buf_free(&cache->fetch.why);
    cache->is_fetching = false;
    timer_set(cache->timers, &cache->timer, now_ms + max_of(delay_ms, DELAY_MS_MIN));
    if (!cache->fetch.err || cache->is_hopeless)
        resume_waiters(cache);
    oauth_cache_check(cache);
}

static void begin_fetch(struct oauth_cache *cache)
{
    verify(!cache->is_fetching);
    verify(!timer_is_set(&cache->timer));
    if (cache->is_demanded)
        cache->next_demand_ms = env_now(cache->env) + cache->settings.demand_interval_ms;
    cache->is_demanded = false;
    cache->is_started = cache->is_fetching = true;
    /* Keys and tokens have a job queue each, so that neither waits for the other or for a disk. */
    cache->fetch =
        (struct fetch){.job = {.work = run_fetch, .done = on_fetched, .lane = cache->settings.kind},
                       .wall_ms = env_wall(cache->env)};
}

static void on_timer(struct timer *timer)
{
    struct oauth_cache *cache = container_of(timer, struct oauth_cache, timer);
    begin_fetch(cache);
    oauth_cache_check(cache);
    cache->env->ops->submit(cache->env, &cache->fetch.job);
}

void oauth_cache_start(struct oauth_cache *cache)
{
    verify(!cache->is_started);
    cache->is_started = true;
    timer_set(cache->timers, &cache->timer, env_now(cache->env));
    oauth_cache_check(cache);
}

enum err oauth_cache_load(struct oauth_cache *cache, struct buf *why)
{
    verify(!cache->is_started);
    cache->next_warning_ms = INT64_MAX; /* The caller reports it. */
    begin_fetch(cache);
    run_fetch(&cache->fetch.job);
    on_fetched(&cache->fetch.job);
    cache->next_warning_ms = INT64_MIN;
    if (cache->fetch.err)
        buf_put(why, cache->problem.data, cache->problem.size);
    return cache->fetch.err;
}

/* ---- demands ---- */

void oauth_cache_demand(struct oauth_cache *cache)
{
    int64_t at_ms = max_of(env_now(cache->env), cache->next_demand_ms);
    if (!cache->is_started) {
        oauth_cache_start(cache);
    } else if (!cache->is_fetching && cache->problem.size == 0 && at_ms < cache->timer.at_ms) {
        cache->is_demanded = true;
        timer_set(cache->timers, &cache->timer, at_ms);
    }
    oauth_cache_check(cache);
}

bool oauth_cache_wait(struct oauth_cache *cache, struct oauth_waiter *waiter)
{
    int64_t now_ms = env_now(cache->env), wait_ms = span_of(cache->settings.wait_ms_max);
    verify(!waiter->cache);
    oauth_cache_demand(cache);
    if (cache->is_hopeless || (!cache->is_fetching && cache->timer.at_ms > now_ms + wait_ms / 2))
        return false;
    waiter->cache = cache;
    waiter->deadline = (struct timer){.fire = on_deadline};
    list_push(&cache->waiters, &waiter->link);
    timer_set(cache->timers, &waiter->deadline, now_ms + wait_ms);
    oauth_cache_check(cache);
    return true;
}

const void *oauth_cache_value(const struct oauth_cache *cache)
{
    return cache->value;
}

int64_t oauth_cache_age_ms(const struct oauth_cache *cache)
{
    return env_now(cache->env) - cache->loaded_ms;
}

struct str oauth_cache_problem(const struct oauth_cache *cache)
{
    return (struct str){(const char *)cache->problem.data, (int32_t)cache->problem.size};
}

bool oauth_cache_is_fetching(const struct oauth_cache *cache)
{
    return cache->is_fetching;
}

/* ---- a JWKS ---- */

enum err oauth_keys_parse(struct str body, int64_t now_ms, void **value, struct buf *why)
{
    struct jwt_keys *keys = NULL;
    enum err err = jwt_keys_parse(body, &keys, why);
    (void)now_ms;
    *value = keys;
    return err;
}

void oauth_keys_free(void *value)
{
    jwt_keys_free(value);
}

/* ---- life cycle ---- */

enum err oauth_cache_open(const struct sasl_provider_args *args, const struct oauth_cache_settings *settings,
                          struct oauth_cache **out, struct buf *why)
{
    const struct oauth_ops *ops = args->env->ops->oauth;
    struct oauth_endpoint *endpoint = NULL;
    size_t start = why->size;
    buf_printf(why, "%s: %s", settings->kind->url_config, ops ? "" : "this program cannot reach a URL");
    enum err err = ops ? ops->open(args->env, &settings->endpoint, &endpoint, why) : ERR_UNSUPPORTED;
    if (err)
        return err;
    why->size = start;
    struct oauth_cache *cache = *out = mem_alloc(sizeof *cache);
    *cache = (struct oauth_cache){.env = args->env,
                                  .timers = args->timers,
                                  .logger = args->logger,
                                  .ops = ops,
                                  .settings = *settings,
                                  .endpoint = endpoint,
                                  .url = mem_copy_str(str_of(settings->endpoint.url)),
                                  .form = mem_copy_str(str_of(settings->form)),
                                  .authorization = mem_copy_str(str_of(settings->authorization)),
                                  .timer = {.fire = on_timer},
                                  .next_demand_ms = INT64_MIN,
                                  .next_warning_ms = INT64_MIN};
    cache->settings.endpoint = (struct oauth_endpoint_settings){0};
    cache->settings.form = cache->settings.authorization = NULL;
    list_init(&cache->waiters);
    oauth_cache_check(cache);
    return OK;
}

void oauth_cache_close(struct oauth_cache *cache)
{
    if (!cache)
        return;
    resume_waiters(cache);
    verify(list_empty(&cache->waiters));
    timer_cancel(cache->timers, &cache->timer);
    cache->is_closed = true;
    if (!cache->is_fetching)
        destroy(cache);
}
