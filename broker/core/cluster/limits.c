/* limits.c - how many may connect, as the settings have it; see net/admission.h. */
#include "broker/core/cluster/limits.h"

#include "broker/base/net/conn.h"

_Static_assert((int)ADMISSION_LISTENERS_MAX >= (int)LISTENERS_MAX, "each listener needs limits");

static int64_t limit_of(const struct cluster_view *view, const struct listener *listener, const char *name)
{
    if (!listener->controller)
        return listener_setting_int(&view->settings, listener->name, name);
    int64_t own = listener_own_int(&view->settings, listener->name, name, INT32_MAX);
    return own > ADMISSION_APART_MIN ? own : ADMISSION_APART_MIN;
}

void limits_apply(struct cluster_view *view, struct server *server)
{
    const struct settings *settings = &view->settings;
    const struct listeners *listeners = &view->listeners;
    struct admission *admission = &server->admission;
    int64_t now = env_now(view->runtime->env);
    int for_clients = 0;
    admission_set(&admission->all, broker_setting_int(settings, "max.connections"),
                  broker_setting_int(settings, "max.connection.creation.rate"), now);
    for (int i = 0; i < listeners->count; i++) {
        const struct listener *listener = &listeners->list[i];
        if (listener->removed)
            continue;
        for_clients += !listener->controller;
        admission->listeners[i].apart = listener->controller;
        admission_set(&admission->listeners[i], limit_of(view, listener, "max.connections"),
                      limit_of(view, listener, "max.connection.creation.rate"), now);
    }
    admission->reserved = for_clients > 1 ? listeners->inter_broker : -1;
    server->broker_conns.listener = listeners->inter_broker;
    admission->most_per_ip = broker_setting_int(settings, "max.connections.per.ip");
    admission_override(admission, broker_setting(settings, "max.connections.per.ip.overrides"));
    server_make_room(server);
}

/* On two cores a second thread gains less than the messages between the two cost. Many loops make
 * a request for many partitions expensive, since it wakes all their owners. */
int loops_wanted(const struct cluster_view *view)
{
    enum { DEFAULT_MAX = 16 };
    const struct settings *settings = &view->settings;
    int64_t cores = env_cores(view->runtime->env), count = cores > 2 ? cores : 1;
    count = count < DEFAULT_MAX ? count : DEFAULT_MAX;
    if (broker_setting_given(settings, "num.io.threads"))
        count = broker_setting_int(settings, "num.io.threads");
    int64_t network = broker_setting_given(settings, "num.network.threads")
                          ? broker_setting_int(settings, "num.network.threads")
                          : 0;
    count = network > count ? network : count;
    for (int i = 0; i < view->listeners.count; i++) {
        const struct listener *listener = &view->listeners.list[i];
        network = listener->controller || listener->removed
                      ? 0
                      : listener_own_int(settings, listener->name, "num.network.threads", 0);
        count = network > count ? network : count;
    }
    if (count < 2 || !view->runtime->env->ops->start_loop)
        return 0;
    return count < DATA_LOOPS_MAX ? (int)count : DATA_LOOPS_MAX;
}
