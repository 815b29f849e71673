/*
 * gssapi_client.c - logs in with Kerberos tickets, and renews them before they expire; see gssapi.h.
 *
 * Until the provider is closed, either its renewal job or its timer is pending.
 */
#include "broker/base/sasl/gssapi_parts.h"
#include "broker/base/sasl/jaas.h"
#include "common/logger.h"
#include "common/minmax.h"
#include "common/timers.h"

#include <stdlib.h>

enum { RENEWAL_INTERVAL_MS_MIN = 100 };

struct initiator {
    struct gssapi_provider common; /* First. */
    char *service, *user;

    /* The renewal, on the control loop. */
    struct env *env;
    struct timers *timers;
    struct logger *logger;
    double window_factor, jitter;
    int64_t interval_ms_min;
    bool closed; /* Atomic. */
    struct timer timer;
    struct job job;
    enum err err;
    struct kerberos_lifetime lifetime;
    struct buf why;
};

/* ---- renewal ---- */

static void run_renewal(struct job *job)
{
    struct initiator *self = container_of(job, struct initiator, job);
    self->why.size = 0;
    if (!__atomic_load_n(&self->closed, __ATOMIC_RELAXED))
        self->err = self->common.kerberos->log_in(self->common.identity, &self->lifetime, &self->why);
}

static int64_t renewal_delay_ms(struct initiator *self)
{
    uint16_t random;
    self->env->ops->random(self->env, &random, sizeof random);
    double share = self->window_factor + self->jitter * random / UINT16_MAX;
    double span_ms = (double)(self->lifetime.end_ms - self->lifetime.start_ms) * min_of(share, 1);
    int64_t delay_ms = self->err ? 0 : self->lifetime.start_ms + (int64_t)span_ms - env_wall(self->env);
    return max_of(delay_ms, self->interval_ms_min);
}

static void on_renewal_done(struct job *job)
{
    struct initiator *self = container_of(job, struct initiator, job);
    if (!self->closed) {
        int64_t delay_ms = renewal_delay_ms(self);
        timer_set(self->timers, &self->timer, env_now(self->env) + delay_ms);
        if (self->logger && self->err)
            log_event(self->logger, LOG_WARN, "net", "cannot get a Kerberos ticket",
                      "principal=\"%s\" reason=\"%.*s\" retry_ms=%lld", self->user,
                      STR_ARG(buf_text(&self->why)), (long long)delay_ms);
        else if (self->logger)
            log_event(self->logger, LOG_INFO, "net", "got a Kerberos ticket",
                      "principal=\"%s\" valid_ms=%lld renewal_ms=%lld", self->user,
                      (long long)(self->lifetime.end_ms - env_wall(self->env)), (long long)delay_ms);
    }
    gssapi_provider_unref(&self->common);
}

static void renew(struct timer *timer)
{
    struct initiator *self = container_of(timer, struct initiator, timer);
    verify(!self->closed);
    gssapi_provider_ref(&self->common);
    self->job = (struct job){.work = run_renewal, .done = on_renewal_done, .lane = gssapi_kdc_lane()};
    self->env->ops->submit(self->env, &self->job);
}

/* ---- exchanges ---- */

static void on_round(struct gssapi_exchange *exchange)
{
    if (exchange->round.established)
        exchange->state = GSSAPI_NEGOTIATING;
    gssapi_report(exchange,
                  &(struct sasl_step){.outcome = SASL_CONTINUE, .token = buf_text(&exchange->round.output)});
}

static void step(struct sasl_exchange *base, struct str token)
{
    struct gssapi_exchange *exchange = container_of(base, struct gssapi_exchange, base);
    verify(!exchange->busy);
    verify(exchange->state != GSSAPI_ENDED);
    if (exchange->state == GSSAPI_ESTABLISHING)
        gssapi_establish(exchange, token);
    else if (gssapi_read_negotiation(exchange, token))
        gssapi_send_negotiation(exchange, SASL_DONE);
    else
        gssapi_fail(exchange);
}

static struct sasl_exchange *begin(struct sasl_provider *base, struct env *env, const char *host)
{
    struct initiator *self = container_of(base, struct initiator, common.base);
    struct gssapi_exchange *exchange = gssapi_exchange_new(&self->common, env, on_round);
    verify(host != NULL);
    exchange->base.step = step;
    exchange->round.host = exchange->host = mem_copy_str(str_of(host));
    exchange->round.service = self->service;
    return &exchange->base;
}

/* ---- the provider ---- */

static void close_provider(struct sasl_provider *base)
{
    struct initiator *self = container_of(base, struct initiator, common.base);
    __atomic_store_n(&self->closed, true, __ATOMIC_RELAXED);
    timer_cancel(self->timers, &self->timer);
    gssapi_provider_unref(&self->common);
}

static void destroy(struct gssapi_provider *common)
{
    struct initiator *self = container_of(common, struct initiator, common);
    mem_free(self->service);
    mem_free(self->user);
    buf_free(&self->why);
    mem_free(self);
}

static bool read_share(const struct sasl_provider_args *args, const char *name, double *share,
                       struct buf *why)
{
    const char *text = args->setting(args, name);
    *share = text ? strtod(text, NULL) : -1;
    bool good = *share >= 0 && *share <= 1;
    if (!good)
        buf_printf(why, "%s must be between 0 and 1", name);
    return good;
}

static enum err read_configs(struct initiator *self, const struct sasl_provider_args *args, struct buf *why)
{
    const char *interval = args->setting(args, "sasl.kerberos.min.time.before.relogin");
    int64_t interval_ms = interval ? span_of(strtoll(interval, NULL, 10)) : 0;
    self->interval_ms_min = max_of(interval_ms, RENEWAL_INTERVAL_MS_MIN);
    if (!read_share(args, "sasl.kerberos.ticket.renew.window.factor", &self->window_factor, why) ||
        !read_share(args, "sasl.kerberos.ticket.renew.jitter", &self->jitter, why))
        return ERR_INVALID;
    self->service = mem_copy_str(str_of(gssapi_service_name(args)));
    if (self->service || !args->jaas) /* gssapi_provider_init() reports the missing JAAS config. */
        return OK;
    buf_printf(why, "sasl.kerberos.service.name is not set; set it to the first component of the brokers' "
                    "principals, usually kafka");
    return ERR_INVALID;
}

enum err gssapi_client_open(const struct sasl_provider_args *args, struct sasl_provider **provider,
                            struct buf *why)
{
    struct initiator *self = mem_alloc(sizeof *self);
    *self =
        (struct initiator){.common = {.base = {.begin = begin, .close = close_provider}, .destroy = destroy},
                           .env = args->env,
                           .timers = args->timers,
                           .logger = args->logger,
                           .timer = {.fire = renew}};
    enum err err = read_configs(self, args, why);
    if (!err)
        err = gssapi_provider_init(&self->common, args, false, why);
    if (err) {
        destroy(&self->common);
        return err;
    }
    const char *principal = jaas_option(args->jaas, "principal");
    self->common.base.user = self->user = mem_copy_str(str_of(principal ? principal : "of the ticket cache"));
    renew(&self->timer);
    *provider = &self->common.base;
    return OK;
}
