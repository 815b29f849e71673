/* options_balancer.c - the broker configs of the balancer; see config.h and broker/base/metadata/balancing.h.
 */
#include "common/config.h"

#include "common/check.h"

/* clang-format off */
const struct option balancer_options[] = {
    {.name = "balancer.enable", .type = OPTION_BOOLEAN, .scope = OPTION_DYNAMIC, .value = "false",
     .doc = "Whether the active controller replaces lost replicas, relieves full disks, repairs rack spread and fills new brokers."},
    {.name = "balancer.heal.broker.failure.threshold.ms", .type = OPTION_LONG, .scope = OPTION_DYNAMIC, .value = "900000", .min = -1, .max = INT64_MAX,
     .doc = "How long a broker is down, or a disk has failed, before the balancer replaces its replicas. -1 means never."},
    {.name = "balancer.heal.rack.failure.threshold.ms", .type = OPTION_LONG, .scope = OPTION_DYNAMIC, .value = "14400000", .min = -1, .max = INT64_MAX,
     .doc = "How long a broker is down, or a disk has failed, before a repair may leave a partition in fewer racks. A partition below min.insync.replicas does not wait for it. -1 means never."},
    {.name = "balancer.heal.uneven.load.trigger", .type = OPTION_STRING, .scope = OPTION_DYNAMIC, .value = "EMPTY_BROKER", .choices = "EMPTY_BROKER|ANY_UNEVEN_LOAD",
     .doc = "When the balancer evens out the brokers: when one is nearly empty, or also when one is 20% off the average."},
    {.name = "balancer.uneven.min.bytes", .type = OPTION_LONG, .scope = OPTION_DYNAMIC, .value = "67108864", .min = 0, .max = 1125899906842624,
     .doc = "A broker whose bytes are this close to its share counts as even, however small the share is."},
    {.name = "balancer.disk.max.load", .type = OPTION_DOUBLE, .scope = OPTION_DYNAMIC, .value = "0.85", .min = 0, .max = 1,
     .doc = "Fraction of a disk that the balancer's moves never exceed. A fuller disk is relieved to 0.05 below it."},
    {.name = "balancer.throttle.bytes.per.second", .type = OPTION_LONG, .scope = OPTION_DYNAMIC, .value = "52428800", .min = 1024, .max = INT64_MAX,
     .doc = "Rate at which each broker receives the replicas that the balancer moves to it."},
    {.name = "balancer.max.moves.per.broker", .type = OPTION_INT, .scope = OPTION_DYNAMIC, .value = "5", .min = 1, .max = 1000,
     .doc = "Moves of the balancer that one broker receives at a time, and likewise sends."},
    {.name = "balancer.exclude.topic.names", .type = OPTION_LIST, .scope = OPTION_DYNAMIC, .value = "",
     .doc = "Topics that the balancer does not move for disks, racks or even load. Repairs and commands still move them."},
    {.name = "balancer.exclude.topic.prefixes", .type = OPTION_LIST, .scope = OPTION_DYNAMIC, .value = "",
     .doc = "Like balancer.exclude.topic.names, for all topics whose names begin with one of these."},

    {.name = "confluent.balancer.enable", .type = OPTION_BOOLEAN, .scope = OPTION_DYNAMIC,
     .doc = "Another name for balancer.enable."},
    {.name = "confluent.balancer.heal.broker.failure.threshold.ms", .type = OPTION_LONG, .scope = OPTION_DYNAMIC, .min = -1, .max = INT64_MAX,
     .doc = "Another name for balancer.heal.broker.failure.threshold.ms."},
    {.name = "confluent.balancer.heal.uneven.load.trigger", .type = OPTION_STRING, .scope = OPTION_DYNAMIC, .choices = "EMPTY_BROKER|ANY_UNEVEN_LOAD",
     .doc = "Another name for balancer.heal.uneven.load.trigger."},
    {.name = "confluent.balancer.disk.max.load", .type = OPTION_DOUBLE, .scope = OPTION_DYNAMIC, .min = 0, .max = 1,
     .doc = "Another name for balancer.disk.max.load."},
    {.name = "confluent.balancer.throttle.bytes.per.second", .type = OPTION_LONG, .scope = OPTION_DYNAMIC, .min = -2, .max = INT64_MAX,
     .doc = "Another name for balancer.throttle.bytes.per.second. -1 means no throttle, -2 the default, and other values below 1024 mean 1024."},
    {.name = "confluent.balancer.exclude.topic.names", .type = OPTION_LIST, .scope = OPTION_DYNAMIC,
     .doc = "Another name for balancer.exclude.topic.names."},
    {.name = "confluent.balancer.exclude.topic.prefixes", .type = OPTION_LIST, .scope = OPTION_DYNAMIC,
     .doc = "Another name for balancer.exclude.topic.prefixes."},
};
/* clang-format on */
const size_t balancer_option_count = countof(balancer_options);
