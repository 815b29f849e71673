/* gssapi_exchange.c - the steps and jobs that both sides of an exchange have; see gssapi_parts.h. */
#include "broker/base/sasl/gssapi_parts.h"

enum { LANE_KDC, LANE_LOCAL, LANES };
static const char lanes[LANES] = {0};

const void *gssapi_kdc_lane(void)
{
    return &lanes[LANE_KDC];
}

void gssapi_provider_ref(struct gssapi_provider *provider)
{
    __atomic_add_fetch(&provider->refs, 1, __ATOMIC_RELAXED);
}

void gssapi_provider_unref(struct gssapi_provider *provider)
{
    if (__atomic_sub_fetch(&provider->refs, 1, __ATOMIC_ACQ_REL) > 0)
        return;
    provider->kerberos->close(provider->identity);
    provider->destroy(provider);
}

static void destroy(struct gssapi_exchange *exchange)
{
    verify(!exchange->busy);
    exchange->provider->kerberos->end(exchange->context);
    gssapi_provider_unref(exchange->provider);
    buf_free(&exchange->round.input);
    buf_free(&exchange->round.output);
    buf_free(&exchange->round.peer);
    buf_free(&exchange->round.default_realm);
    buf_free(&exchange->why);
    mem_free(exchange->host);
    mem_free(exchange);
}

static void close_exchange(struct sasl_exchange *base)
{
    struct gssapi_exchange *exchange = container_of(base, struct gssapi_exchange, base);
    __atomic_store_n(&exchange->closed, true, __ATOMIC_RELAXED);
    if (!exchange->busy)
        destroy(exchange);
}

struct gssapi_exchange *gssapi_exchange_new(struct gssapi_provider *provider, struct env *env,
                                            void (*on_round)(struct gssapi_exchange *exchange))
{
    struct gssapi_exchange *exchange = mem_zalloc(sizeof *exchange);
    exchange->base.close = close_exchange;
    exchange->provider = provider;
    exchange->env = env;
    exchange->on_round = on_round;
    gssapi_provider_ref(provider);
    return exchange;
}

void gssapi_report(struct gssapi_exchange *exchange, const struct sasl_step *step)
{
    verify(!exchange->busy);
    verify(exchange->state != GSSAPI_ENDED);
    if (step->outcome != SASL_CONTINUE)
        exchange->state = GSSAPI_ENDED;
    exchange->base.on_step(exchange->base.owner, step);
}

void gssapi_fail(struct gssapi_exchange *exchange)
{
    /* Kafka's message. The reason could show a client which principals exist. */
    const struct sasl_step step = {
        .outcome = SASL_FAILED,
        .user = buf_text(&exchange->round.peer),
        .message = STR("Authentication failed during authentication due to invalid credentials with SASL "
                       "mechanism GSSAPI"),
        .reason = buf_text(&exchange->why)};
    gssapi_report(exchange, &step);
}

static void run_round(struct job *job)
{
    struct gssapi_exchange *exchange = container_of(job, struct gssapi_exchange, job);
    const struct gssapi_provider *provider = exchange->provider;
    if (!__atomic_load_n(&exchange->closed, __ATOMIC_RELAXED))
        exchange->err = provider->kerberos->establish(provider->identity, &exchange->context,
                                                      &exchange->round, &exchange->why);
}

static void on_round_done(struct job *job)
{
    struct gssapi_exchange *exchange = container_of(job, struct gssapi_exchange, job);
    exchange->busy = false;
    __atomic_sub_fetch(&exchange->provider->job_count, 1, __ATOMIC_RELAXED);
    buf_free(&exchange->round.input);
    exchange->round.input = (struct buf){0};
    if (exchange->closed)
        destroy(exchange);
    else if (exchange->err)
        gssapi_fail(exchange);
    else
        exchange->on_round(exchange);
}

static bool check_size(struct gssapi_exchange *exchange, struct str token)
{
    if (token.size > GSSAPI_TOKEN_SIZE_MAX)
        buf_printf(&exchange->why, "the GSSAPI token is larger than %d bytes", GSSAPI_TOKEN_SIZE_MAX);
    return token.size <= GSSAPI_TOKEN_SIZE_MAX;
}

static bool count_job(struct gssapi_exchange *exchange)
{
    if (__atomic_add_fetch(&exchange->provider->job_count, 1, __ATOMIC_RELAXED) <= GSSAPI_JOBS_MAX)
        return true;
    __atomic_sub_fetch(&exchange->provider->job_count, 1, __ATOMIC_RELAXED);
    buf_printf(&exchange->why, "%d Kerberos authentications are already waiting", GSSAPI_JOBS_MAX);
    return false;
}

void gssapi_establish(struct gssapi_exchange *exchange, struct str token)
{
    verify(!exchange->busy);
    verify(exchange->state == GSSAPI_ESTABLISHING);
    if (!check_size(exchange, token) || !count_job(exchange)) {
        gssapi_fail(exchange);
        return;
    }
    if (token.size > 0)
        buf_put(&exchange->round.input, token.data, (size_t)token.size);
    exchange->round.output.size = 0;
    bool needs_ticket = exchange->host && !exchange->context;
    exchange->job = (struct job){
        .work = run_round, .done = on_round_done, .lane = &lanes[needs_ticket ? LANE_KDC : LANE_LOCAL]};
    exchange->busy = true;
    exchange->env->ops->submit(exchange->env, &exchange->job);
}

bool gssapi_read_negotiation(struct gssapi_exchange *exchange, struct str token)
{
    struct buf message = {0};
    bool good = check_size(exchange, token) &&
                !exchange->provider->kerberos->unwrap(exchange->context, token, &message, &exchange->why);
    if (good && (message.size < GSSAPI_NEGOTIATION_SIZE || !(message.data[0] & GSSAPI_LAYER_NONE))) {
        buf_printf(&exchange->why, "the other side requires a GSSAPI security layer; use the quality of "
                                   "protection `auth`, and SASL_SSL for encryption");
        good = false;
    }
    buf_free(&message);
    return good;
}

void gssapi_send_negotiation(struct gssapi_exchange *exchange, enum sasl_outcome outcome)
{
    struct buf *token = &exchange->round.output;
    token->size = 0;
    exchange->state = GSSAPI_NEGOTIATING;
    if (exchange->provider->kerberos->wrap(exchange->context, GSSAPI_NO_LAYER, token, &exchange->why))
        gssapi_fail(exchange);
    else
        gssapi_report(exchange, &(struct sasl_step){.outcome = outcome, .token = buf_text(token)});
}
