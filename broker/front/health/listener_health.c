/*
 * listener_health.c - what keeps clients from using this node's listeners; see node_health.h.
 *
 * Probes need no login, so paths, URLs and errors are only in the log.
 */
#include "broker/base/sasl/provider.h"
#include "broker/base/sasl/sasl.h"
#include "broker/core/cluster/listener_plan.h"
#include "broker/front/health/node_health.h"

struct problems {
    struct arena *arena;
    VEC(struct describe_node_response_listener_problem) list;
};

static void add(struct problems *problems, const char *listener, const char *problem, const char *remedy)
{
    struct describe_node_response_listener_problem entry = {.listener =
                                                                arena_str(problems->arena, str_of(listener)),
                                                            .problem = str_of(problem),
                                                            .remedy = str_of(remedy)};
    vec_push(&problems->list, entry);
}

static void find_closed(const struct health *health, struct problems *problems)
{
    const struct cluster_view *view = health->view;
    if (!health->runtime->roles.broker || !health_has_metadata(health))
        return;

    const char *dynamic = listener_marked_value(node_own_settings(view, view->image), "listeners");
    const char *at = dynamic ? dynamic : config_text(health->runtime->config, "listeners");
    struct listener listener;
    while (listeners_next(health->runtime->config, NULL, &at, &listener))
        if (!listener.controller && listeners_find(&view->listeners, listener.name) < 0)
            add(problems, listener.name, "is configured but closed",
                "correct the cause that the broker's log names, and restart the broker; or remove the "
                "listener from the config listeners");
}

static void find_store_failures(const struct health *health, struct problems *problems)
{
    for (int i = 0; i < health->auth->store_failure_count; i++) {
        const struct store_failure *failure = &health->auth->store_failures[i];
        add(problems, failure->listener,
            failure->rejects_all
                ? "rejects all certificates, because its dynamic keystore or truststore cannot be loaded"
                : "cannot apply its keystore or truststore, and uses the previous ones",
            "correct the file or the config that the broker's log names; no restart is needed");
    }
}

static bool lacks_keys(const struct sasl_door *door, enum sasl_mechanism mechanism)
{
    return door && door->has[mechanism] && !door->providers[mechanism]->has_keys(door->providers[mechanism]);
}

static void find_missing_keys(const struct health *health, struct problems *problems)
{
    for (int i = 0; i < health->view->listeners.count; i++) {
        const struct listener *listener = &health->view->listeners.list[i];
        if (listener->removed)
            continue;

        if (lacks_keys(health->auth->doors[i], SASL_OAUTHBEARER))
            add(problems, listener->name,
                "cannot check OAUTHBEARER logins: its JWKS is missing, has expired or has no usable key",
                "check the identity provider, and the broker's log for a failed fetch");
        if (lacks_keys(health->auth->doors[i], SASL_GSSAPI))
            add(problems, listener->name,
                "cannot check GSSAPI logins: its keytab cannot be read or lacks the principal's key",
                "restore the keytab of the listener's JAAS config; no restart is needed");
    }
}

void listener_health_describe(const struct health *health, struct arena *arena,
                              struct describe_node_response *response)
{
    struct problems problems = {.arena = arena};
    find_closed(health, &problems);
    find_store_failures(health, &problems);
    find_missing_keys(health, &problems);

    wire_array(arena, &response->listener_problems, describe_node_response_listener_problem,
               (int32_t)problems.list.count);
    for (size_t i = 0; i < problems.list.count; i++)
        response->listener_problems.items[i] = problems.list.items[i];
    vec_free(&problems.list);
}

void listener_health_put_problems(const struct health *health, struct buf *out)
{
    struct arena arena = {0};
    struct problems problems = {.arena = &arena};
    find_closed(health, &problems);
    find_store_failures(health, &problems);

    for (size_t i = 0; i < problems.list.count; i++)
        buf_printf(out, "%slistener %.*s %.*s", i ? "; " : "", STR_ARG(problems.list.items[i].listener),
                   STR_ARG(problems.list.items[i].problem));
    vec_free(&problems.list);
    arena_free(&arena);
}

bool listener_health_rejects_brokers(const struct health *health)
{
    const struct listeners *own = &health->view->listeners;
    for (int i = 0; own->inter_broker >= 0 && i < health->auth->store_failure_count; i++) {
        const struct store_failure *failure = &health->auth->store_failures[i];
        if (failure->rejects_all && strcmp(failure->listener, own->list[own->inter_broker].name) == 0)
            return true;
    }
    return false;
}
