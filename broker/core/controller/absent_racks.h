/*
 * absent_racks.h - new replicas while a whole rack is absent.
 *
 * A broker is absent if it is fenced, shutting down, in maintenance or unreachable, and a rack is absent if
 * all of its brokers are. Cordoned brokers do not count, and a broker without a rack makes no absent rack.
 *
 * WHY. An outage ends, but a placement stays. Two replicas in one rack would let the next outage stop the
 * partition's writes. So an absent rack gets a follower instead, if min.insync.replicas are present without
 * it. A fenced replica starts outside the ISR, and joins like any other one that is behind.
 */
#ifndef BROKER_CONTROLLER_ABSENT_RACKS_H
#define BROKER_CONTROLLER_ABSENT_RACKS_H

#include "broker/core/controller/policy.h"

struct broker_group {
    const struct meta_broker **brokers;
    int32_t count;
};

struct attendance { /* Of the brokers that are not cordoned. */
    struct broker_group present, absent;
    struct broker_group absent_racks; /* One broker of each. */
    int32_t present_rack_count;       /* A broker without a rack counts as one. */
};

bool broker_is_absent(const struct image *image, const struct meta_broker *broker);
struct attendance attendance_of(const struct image *image, struct arena *arena);
bool replicas_have_rack(const struct image *image, const struct id_list *replicas, struct str rack);

/* Places the topic's partitions from `first` on. false: no absent rack matters, and `placed` is unchanged. */
bool absent_racks_place(struct controller *controller, const struct next_topic *topic, int32_t first,
                        struct arena *arena, struct id_list *placed);

#endif
