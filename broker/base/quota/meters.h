/*
 * meters.h - what each user and each quota has used on this node, and for how long it was throttled.
 * They also count the bytes that the node has sent to each rack.
 *
 * All event loops share the meters and update them atomically, so reading them pauses no loop. A meter is
 * added on its first use. None is removed while the node runs.
 *
 * BOUND. A table has at most METERS_MAX meters. What finds it full is counted in its overflow meter.
 *
 * PURE. OWNER: the control loop's struct apis. THREAD: any loop.
 */
#ifndef BROKER_QUOTA_METERS_H
#define BROKER_QUOTA_METERS_H

#include "broker/base/quota/quota.h"

enum { METERS_MAX = 1000, METER_SLOTS = 2048 };
enum { TALLY_WINDOWS = 3, TALLY_WINDOW_MS = 5000 };

#define RACK_UNKNOWN "unknown"

struct tally {
    uint64_t total;
    uint64_t windows[TALLY_WINDOWS]; /* The number of a recent window in the high bits, and its amount. */
};

struct meter {
    struct str name;
    struct tally used[QUOTA_KINDS]; /* In bytes, microseconds of request time, or connections. */
    struct tally throttled_ms[QUOTA_KINDS];
};

struct meter_table {
    struct meter *slots[METER_SLOTS];
    int count;
    struct meter overflow;
};

struct meters {
    struct meter_table users;  /* By the user's name, cut at QUOTA_NAME_MAX bytes. */
    struct meter_table quotas; /* By what quota_entity_print() gives. */
    /* By the rack that fetched bytes were sent to. The overflow meter stands for an unknown rack. */
    struct meter_table follower_racks, consumer_racks;
};

struct meter *meter_of(struct meter_table *table, struct str name);               /* Never NULL. */
const struct meter *meter_find(const struct meter_table *table, struct str name); /* NULL: it has none. */
/* Steps through the table, from `*at` 0 on. The overflow meter is not among them. */
const struct meter *meter_next(const struct meter_table *table, size_t *at);
/* Converts an amount of `used` to the unit of the quota, which for request time is percent of a second. */
double meter_in_quota_unit(enum quota_kind kind, double amount);

void tally_add(struct tally *tally, uint64_t amount, int64_t now_ms);
uint64_t tally_total(const struct tally *tally);
double tally_rate(const struct tally *tally, int64_t now_ms); /* Per second, over the last 10 to 15 s. */

void meters_free(struct meters *meters);

#endif
