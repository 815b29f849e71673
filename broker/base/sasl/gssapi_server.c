/* gssapi_server.c - accepts Kerberos tickets with the key in a keytab; see gssapi.h. */
#include "broker/base/sasl/gssapi_parts.h"
#include "broker/base/sasl/gssapi_rules.h"

struct acceptor {
    struct gssapi_provider common; /* First. */
    struct gssapi_rules *rules;
};

static void on_round(struct gssapi_exchange *exchange)
{
    const struct kerberos_round *round = &exchange->round;
    if (round->established && round->output.size == 0) {
        gssapi_send_negotiation(exchange, SASL_CONTINUE);
        return;
    }
    if (round->established)
        exchange->state = GSSAPI_CONFIRMING;
    gssapi_report(exchange, &(struct sasl_step){.outcome = SASL_CONTINUE, .token = buf_text(&round->output)});
}

/* As in Kafka, the user comes from the ticket. An authorization id in the client's choice is ignored. */
static void finish(struct gssapi_exchange *exchange)
{
    const struct acceptor *acceptor = container_of(exchange->provider, struct acceptor, common);
    const struct gssapi_name name = {buf_text(&exchange->round.peer),
                                     buf_text(&exchange->round.default_realm)};
    struct buf user = {0};
    /* MIT Kerberos quotes / and @ inside a component, and the rules would split the name there. */
    const char *failure = memchr(name.principal.data, '\\', (size_t)name.principal.size)
                              ? "a component contains a special character"
                              : gssapi_rules_apply(acceptor->rules, name, &user);
    if (failure || user.size == 0) {
        buf_printf(&exchange->why, GSSAPI_RULES_CONFIG " maps %.*s to no user: %s (default realm: %.*s)",
                   STR_ARG(name.principal), failure ? failure : "the result is empty",
                   STR_ARG(name.default_realm.size ? name.default_realm : STR("none")));
        gssapi_fail(exchange);
    } else {
        gssapi_report(exchange, &(struct sasl_step){.outcome = SASL_DONE, .user = buf_text(&user)});
    }
    buf_free(&user);
}

static void step(struct sasl_exchange *base, struct str token)
{
    struct gssapi_exchange *exchange = container_of(base, struct gssapi_exchange, base);
    verify(!exchange->busy);
    verify(exchange->state != GSSAPI_ENDED);
    if (str_empty(token) != (exchange->state == GSSAPI_CONFIRMING)) {
        buf_printf(&exchange->why, "the client's GSSAPI token must %sbe empty at this step",
                   str_empty(token) ? "not " : "");
        gssapi_fail(exchange);
    } else if (exchange->state == GSSAPI_ESTABLISHING) {
        gssapi_establish(exchange, token);
    } else if (exchange->state == GSSAPI_CONFIRMING) {
        gssapi_send_negotiation(exchange, SASL_CONTINUE);
    } else if (gssapi_read_negotiation(exchange, token)) {
        finish(exchange);
    } else {
        gssapi_fail(exchange);
    }
}

static struct sasl_exchange *begin(struct sasl_provider *base, struct env *env, const char *host)
{
    (void)host;
    struct gssapi_exchange *exchange =
        gssapi_exchange_new(container_of(base, struct gssapi_provider, base), env, on_round);
    exchange->base.step = step;
    return &exchange->base;
}

static bool has_keys(const struct sasl_provider *base)
{
    const struct gssapi_provider *provider = (const struct gssapi_provider *)(const void *)base;
    struct buf why = {0};
    enum err err = provider->kerberos->check_keytab(provider->identity, &why);
    buf_free(&why);
    return !err;
}

static void close_provider(struct sasl_provider *base)
{
    gssapi_provider_unref(container_of(base, struct gssapi_provider, base));
}

static void destroy(struct gssapi_provider *common)
{
    struct acceptor *acceptor = container_of(common, struct acceptor, common);
    gssapi_rules_free(acceptor->rules);
    mem_free(acceptor);
}

enum err gssapi_server_open(const struct sasl_provider_args *args, struct sasl_provider **provider,
                            struct buf *why)
{
    struct acceptor *acceptor = mem_zalloc(sizeof *acceptor);
    acceptor->common = (struct gssapi_provider){
        .base = {.begin = begin, .close = close_provider, .has_keys = has_keys}, .destroy = destroy};
    enum err err = gssapi_rules_new(str_of(args->setting(args, GSSAPI_RULES_CONFIG)), &acceptor->rules, why);
    if (!err)
        err = gssapi_provider_init(&acceptor->common, args, true, why);
    if (err)
        destroy(&acceptor->common);
    else
        *provider = &acceptor->common.base;
    return err;
}
