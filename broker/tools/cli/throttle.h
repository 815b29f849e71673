/*
 * throttle.h - a limit for what brokers copy while replicas move.
 *
 * Kafka has a rate for each broker, in bytes a second, and for each topic two lists of the replicas that it
 * holds for: those that are read from and those that are written to. All of it has to be taken back
 * afterwards, or it slows down replicas that merely catch up.
 */
#ifndef BROKER_CLI_THROTTLE_H
#define BROKER_CLI_THROTTLE_H

#include "broker/tools/client/cluster.h"

struct copy { /* What a partition is copied from, and to. */
    struct str topic;
    int32_t partition;
    int32_t *from, *to;
    int32_t from_count, to_count;
};

/* What the cluster says to a change. */
typedef const struct incremental_alter_configs_response_response config_answer;

/* Each yields NULL, or the first refusal. */
config_answer *throttle_copies(struct client *client, struct arena *arena, const struct copy *copies,
                               size_t count, int64_t rate);
config_answer *throttle_dirs(struct client *client, struct arena *arena, const int32_t *brokers, size_t count,
                             int64_t rate); /* Between the directories of a broker. */
config_answer *throttle_lift_broker(struct client *client, struct arena *arena, int32_t broker);
config_answer *throttle_lift_topic(struct client *client, struct arena *arena, struct str topic);

#define THROTTLED_LEADERS STR("leader.replication.throttled.replicas")
#define THROTTLED_FOLLOWERS STR("follower.replication.throttled.replicas")

#endif
