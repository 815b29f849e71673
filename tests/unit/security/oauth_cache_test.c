/*
 * oauth_cache_test.c - the cache and the client, in a seeded world with two loops and an identity provider
 * that is slow, fails and recovers.
 */
#include "broker/base/sasl/oauth_cache.h"

#include "broker/base/sasl/jwt.h"
#include "broker/base/sasl/oauth.h"
#include "broker/base/sasl/oauth_message.h"
#include "common/config.h"
#include "common/prng.h"

#include <criterion/criterion.h>

enum { SEEDS = 100, STEPS = 2000, USERS = 6, LATENCY_MS_MAX = 4000, LIFETIME_MS = 3600000 };
enum { REFRESH_MS = 60000, BACKOFF_MS = 100, BACKOFF_MAX_MS = 10000, DEMAND_MS = 10000, WAIT_MS = 3000 };

struct event {
    struct timer timer;
    struct job *job;
    struct env *loop;
};

static struct world {
    struct env loops[2], *current;
    struct timers timers;
    struct prng prng;
    int64_t now_ms;
    int endpoint_count, running_count;
    bool is_down;
    int failure_count; /* In a row. */
    int64_t request_count, started_ms, ended_ms, early_ms;
    int64_t served; /* The number of the last request that succeeded. */
    void (*on_submit)(void);
} world;

static int64_t draw(int64_t limit)
{
    return (int64_t)prng_below(&world.prng, (uint64_t)limit);
}

static int64_t now_ms(struct env *env)
{
    cr_assert(env == world.current);
    return world.now_ms;
}

static void fill_random(struct env *env, void *data, size_t size)
{
    (void)env;
    for (size_t i = 0; i < size; i++)
        ((uint8_t *)data)[i] = (uint8_t)draw(256);
}

static void on_event(struct timer *timer)
{
    struct event event = *container_of(timer, struct event, timer);
    mem_free(container_of(timer, struct event, timer));
    world.current = event.loop;
    if (event.job->work)
        event.job->work(event.job);
    event.job->done(event.job);
    world.current = &world.loops[0];
}

static void schedule(struct env *loop, struct job *job, int64_t after_ms)
{
    struct event *event = mem_alloc(sizeof *event);
    *event = (struct event){{.fire = on_event}, job, loop};
    timer_set(&world.timers, &event->timer, world.now_ms + after_ms);
}

static void submit(struct env *env, struct job *job)
{
    cr_assert_eq(world.running_count++, 0);
    world.on_submit();
    world.started_ms = world.now_ms;
    schedule(env, job, draw(4) ? draw(50) : draw(LATENCY_MS_MAX));
}

static void post(struct env *from, struct env *to, struct job *job)
{
    cr_assert(from == world.current && from != to);
    schedule(to, job, 1);
}

static enum err open_endpoint(struct env *env, const struct oauth_endpoint_settings *settings,
                              struct oauth_endpoint **endpoint, struct buf *why)
{
    (void)env, (void)settings, (void)why;
    *endpoint = NULL;
    world.endpoint_count++;
    return OK;
}

static void close_endpoint(struct oauth_endpoint *endpoint)
{
    (void)endpoint;
    cr_assert_eq(world.running_count, 0);
    world.endpoint_count--;
}

static enum err serve(struct oauth_endpoint *endpoint, struct oauth_request *request, struct buf *why)
{
    static const int statuses[] = {0, 200, 401, 503}; /* The 200 has no body. */
    (void)endpoint;
    world.running_count--;
    world.request_count++;
    world.ended_ms = world.now_ms;
    world.failure_count = world.is_down ? world.failure_count + 1 : 0;
    request->status = world.is_down ? statuses[draw(countof(statuses))] : 200;
    if (!request->status) {
        buf_printf(why, "refused");
        return ERR_CLOSED;
    }
    if (world.is_down)
        return OK;
    world.served = world.request_count;
    buf_printf(&request->body, "{\"access_token\":\"");
    cr_assert(!oauth_unsecured_token(&(struct map){0}, world.now_ms, &request->body, why));
    buf_printf(&request->body, "\"}");
    return OK;
}

static const struct oauth_ops oauth_ops = {.open = open_endpoint, .request = serve, .close = close_endpoint};
static const struct env_ops ops = {.now_ms = now_ms,
                                   .wall_ms = now_ms,
                                   .random = fill_random,
                                   .submit = submit,
                                   .post = post,
                                   .oauth = &oauth_ops};

static const char *setting(const struct sasl_provider_args *args, const char *name)
{
    (void)args;
    if (text_ends_with(name, ".url") || text_ends_with(name, ".id") || text_ends_with(name, ".secret"))
        return "test";
    return broker_option(str_of(name))->value;
}

static struct sasl_provider_args begin_world(uint64_t seed, void (*on_submit)(void))
{
    world = (struct world){.loops = {{.ops = &ops}, {.ops = &ops}},
                           .current = &world.loops[0],
                           .prng = {seed},
                           .now_ms = 1000000,
                           .on_submit = on_submit};
    return (struct sasl_provider_args){.env = world.current, .timers = &world.timers, .setting = setting};
}

static void pass(int64_t ms)
{
    int64_t end_ms = world.now_ms + ms;
    while (timers_next(&world.timers) <= end_ms) {
        world.now_ms = timers_next(&world.timers);
        timers_fire(&world.timers, world.now_ms);
    }
    world.now_ms = end_ms;
}

static void end_world(void)
{
    pass(LATENCY_MS_MAX + 10);
    cr_assert_eq(timers_next(&world.timers), INT64_MAX);
    cr_assert_eq(world.endpoint_count, 0);
    vec_free(&world.timers.heap);
}

/* ---- the cache, as a server uses it ---- */

struct user {
    struct oauth_waiter waiter;
    int64_t since_ms; /* 0: it is not waiting. */
};

static enum err parse_number(struct str body, int64_t wall_ms, void **value, struct buf *why)
{
    (void)wall_ms, (void)why;
    *value = body.size > 0 ? mem_copy(&world.served, sizeof world.served) : NULL;
    return *value ? OK : ERR_INVALID;
}

static int64_t refresh_after_ms(void *owner, const void *value)
{
    (void)owner, (void)value;
    return REFRESH_MS;
}

static void check_pace(void)
{
    int64_t pause_ms = world.now_ms - world.ended_ms;
    if (world.failure_count > 0) {
        int64_t backoff_ms =
            world.failure_count > 7 ? BACKOFF_MAX_MS : BACKOFF_MS << (world.failure_count - 1);
        cr_assert_eq(pause_ms, backoff_ms);
    } else if (world.request_count > 0 && pause_ms != REFRESH_MS) {
        cr_assert_lt(pause_ms, REFRESH_MS);
        cr_assert_geq(world.now_ms - world.early_ms, DEMAND_MS);
        world.early_ms = world.now_ms;
    }
}

static void on_resume(struct oauth_waiter *waiter)
{
    struct user *user = container_of(waiter, struct user, waiter);
    cr_assert(user->since_ms > 0 && world.now_ms - user->since_ms <= WAIT_MS);
    user->since_ms = 0;
}

static void run_cache(uint64_t seed)
{
    static const struct oauth_kind kind = {"url", "", "", parse_number, mem_free, refresh_after_ms};
    const struct oauth_cache_settings settings = {.kind = &kind,
                                                  .endpoint = {.url = "test"},
                                                  .backoff_ms = BACKOFF_MS,
                                                  .backoff_max_ms = BACKOFF_MAX_MS,
                                                  .demand_interval_ms = DEMAND_MS,
                                                  .wait_ms_max = WAIT_MS};
    const struct sasl_provider_args args = begin_world(seed, check_pace);
    struct user users[USERS] = {0};
    struct oauth_cache *cache;
    struct buf why = {0};
    cr_assert(!oauth_cache_open(&args, &settings, &cache, &why));
    world.is_down = draw(2);
    oauth_cache_start(cache);
    for (int i = 0; i < STEPS; i++) {
        struct user *user = &users[draw(USERS)];
        world.is_down ^= draw(200) == 0;
        user->waiter.resume = on_resume;
        if (draw(4) == 0) {
            oauth_waiter_cancel(&user->waiter);
            user->since_ms = 0;
        } else if (!user->since_ms && oauth_cache_wait(cache, &user->waiter)) {
            cr_assert_eq(world.failure_count, 0, "nobody waits for a server that is down");
            user->since_ms = world.now_ms;
        }
        pass(draw(100) ? draw(300) : draw(2 * REFRESH_MS));
        oauth_cache_check(cache);
        const int64_t *value = oauth_cache_value(cache);
        cr_assert_eq(value ? *value : 0, world.served, "seed %d", (int)seed);
        cr_assert(world.started_ms > world.now_ms - REFRESH_MS - LATENCY_MS_MAX);
    }
    cr_assert_gt(world.request_count, 10);
    oauth_cache_close(cache);
    for (int i = 0; i < USERS; i++)
        cr_assert_eq(users[i].since_ms, 0);
    buf_free(&why);
    end_world();
}

Test(oauth_cache, keeps_the_last_good_value_and_limits_requests_and_waits)
{
    for (uint64_t seed = 1; seed <= SEEDS; seed++)
        run_cache(seed);
}

/* ---- the client ---- */

struct login {
    struct sasl_exchange *exchange; /* NULL: none is open. */
    struct env *loop;
    int64_t since_ms;
    bool had_token; /* The client had a valid one when it began. */
};

static int64_t token_expires_ms, success_count;

static void close_login(struct login *login)
{
    if (login->exchange)
        login->exchange->close(login->exchange);
    login->exchange = NULL;
}

static void on_step(void *owner, const struct sasl_step *step)
{
    struct login *login = owner;
    struct oauth_message message;
    struct buf why = {0};
    int64_t issued_ms = 0;
    cr_assert(login->exchange && world.current == login->loop);
    if (login->had_token)
        cr_assert(step->outcome == SASL_CONTINUE && world.now_ms - login->since_ms <= 2);
    if (step->outcome == SASL_CONTINUE) {
        cr_assert(!oauth_message_parse(step->token, &message, &why));
        cr_assert(!jwt_read_lifetime(message.token, &issued_ms, &token_expires_ms, &why));
        cr_assert_geq(token_expires_ms, world.now_ms);
        success_count++;
    } else {
        cr_assert(step->outcome == SASL_FAILED && step->reason.size > 0);
        cr_assert(world.failure_count > 0 || world.ended_ms >= login->since_ms);
    }
    close_login(login);
}

/* By default a token is renewed after 80% to 85% of its lifetime. */
static void check_renewal(void)
{
    if (world.served > 0 && world.failure_count == 0) {
        cr_assert_geq(world.now_ms - world.ended_ms, LIFETIME_MS / 100 * 80 - 2);
        cr_assert_leq(world.now_ms - world.ended_ms, LIFETIME_MS / 100 * 85 + 2);
    }
}

static void run_client(uint64_t seed)
{
    const struct sasl_provider_args args = begin_world(seed, check_renewal);
    struct login logins[USERS] = {0};
    struct sasl_provider *client;
    struct buf why = {0};
    token_expires_ms = 0;
    cr_assert(!oauth_client_open(&args, &client, &why));
    world.is_down = draw(2);
    for (int i = 0; i < STEPS / 4; i++) {
        struct login *login = &logins[draw(USERS)];
        pass(draw(30) ? draw(3) * draw(1000) : draw(LIFETIME_MS));
        world.is_down ^= draw(50) == 0;
        if (login->exchange) {
            cr_assert_leq(world.now_ms - login->since_ms, 3 * BACKOFF_MAX_MS + 2 * LATENCY_MS_MAX);
            close_login(login);
        }
        world.current = &world.loops[draw(2)];
        *login = (struct login){client->begin(client, world.current, "host"), world.current, world.now_ms,
                                token_expires_ms > world.now_ms + 2};
        login->exchange->on_step = on_step;
        login->exchange->owner = login;
        login->exchange->step(login->exchange, STR(""));
        world.current = &world.loops[0];
    }
    for (int i = 0; i < USERS; i++)
        close_login(&logins[i]);
    client->close(client);
    buf_free(&why);
    end_world();
}

Test(oauth_cache, two_loops_share_one_token_that_is_renewed_before_it_expires)
{
    for (uint64_t seed = 1; seed <= SEEDS; seed++)
        run_client(seed);
    cr_assert_gt(success_count, SEEDS * STEPS / 16);
}
