/*
 * throttle.c - how fast records are copied to other brokers and directories (KIP-73, KIP-113).
 *
 * WHY. A replica that moves would take all of the disk and the network, and clients would wait. The rates are
 * settings of the broker; which replicas they hold for is a setting of the topic, as PARTITION:BROKER or *.
 * All throttled replicas of a broker share its rate.
 */
#include "broker/core/replica/throttle.h"
#include "broker/base/metadata/balancing.h"
#include "common/bugs.h"

#include <stdlib.h>

enum { DEBT_S = 10 };
static const double UNLIMITED = 1e18;

static const char *const rate_names[COPY_KINDS] = {"leader.replication.throttled.rate",
                                                   "follower.replication.throttled.rate",
                                                   "replica.alter.log.dirs.io.max.bytes.per.second"};

static const char *const window_names[COPY_KINDS] = {"replication.quota.window.size.seconds",
                                                     "replication.quota.window.size.seconds",
                                                     "alter.log.dirs.replication.quota.window.size.seconds"};

void replicas_set_rates(struct replicas *replicas)
{
    replicas->moves_in.bytes_per_second = balancer_settings_of(replicas->settings).throttle_bytes;
    for (int kind = 0; kind < COPY_KINDS; kind++) {
        const char *rate = broker_setting(replicas->settings, rate_names[kind]);
        double per_second = rate ? strtod(rate, NULL) : UNLIMITED;
        /* Who is in sync does not wait, and may take too much for days. A higher rate has to help at once. */
        struct shared_rate_limit limit = {per_second,
                                          (double)config_int(replicas->settings->config, window_names[kind]),
                                          per_second * DEBT_S + THROTTLE_DEBT_BYTES};
        shared_rate_set(&replicas->copying[kind], &limit, env_now(replicas->env));
    }
}

static bool is_listed(const struct partition *partition, const struct config_set *configs, const char *key)
{
    const struct replicas *replicas = partition->replicas;
    const char *at = configs ? map_get_str(&configs->values, str_of(key)) : NULL;
    struct str item, name;
    int32_t index, broker;
    while (list_next(&at, &item))
        if (str_is(item, "*") || (item_split(item, &name, &broker) && broker == replicas->node_id &&
                                  item_number(name, &index) && index == partition->index))
            return true;
    return false;
}

void partition_set_throttles(struct partition *partition)
{
    const struct config_set *configs =
        image_config_set(partition->replicas->settings->image, RESOURCE_TOPIC, str_of(partition->topic));
    partition->throttled[COPY_OUT] = is_listed(partition, configs, "leader.replication.throttled.replicas") &&
                                     !has_bug(BUG_COPY_UNTHROTTLED);
    partition->throttled[COPY_IN] = is_listed(partition, configs, "follower.replication.throttled.replicas");
    partition->throttled[COPY_ASIDE] = true;
}

int64_t partition_copy_wait_ms(struct partition *partition, enum copying kind, int32_t reader)
{
    struct replicas *replicas = partition->replicas;
    if (!throttle_holds(partition, kind, reader))
        return 0;
    return shared_rate_wait_ms(&replicas->copying[kind], env_now(replicas->env));
}

void partition_copied(struct partition *partition, enum copying kind, int64_t bytes)
{
    struct replicas *replicas = partition->replicas;
    if (partition->throttled[kind])
        shared_rate_take(&replicas->copying[kind], (double)bytes, env_now(replicas->env));
}

bool throttle_try_send(struct partition *partition, int32_t follower, int64_t bytes)
{
    struct replicas *replicas = partition->replicas;
    if (throttle_holds(partition, COPY_OUT, follower))
        return shared_rate_try_take(&replicas->copying[COPY_OUT], (double)bytes, env_now(replicas->env));

    partition_copied(partition, COPY_OUT, bytes);
    return true;
}
