/* txn_guard.h - transaction verification (KIP-890); see txn_guard.c. */
#ifndef BROKER_API_COMMON_TXN_GUARD_H
#define BROKER_API_COMMON_TXN_GUARD_H

#include "broker/front/api/common/api_common.h"

struct partition;

/*
 * A transaction lists its topics by name, and a broker with outdated metadata may know a deleted topic by
 * that name. A marker written there would leave the new topic's records open. So brokers also send the topic
 * id, and a topic with another id counts as unknown until their metadata agrees. Clients and tools send none.
 */
static inline bool txn_means_topic(struct uuid sent_id, struct uuid own_id)
{
    return uuid_is_zero(sent_id) || uuid_eq(sent_id, own_id);
}

struct txn_producer_id {
    int64_t id;
    int16_t epoch;
};
struct txn_guard_how {
    struct str txn_id; /* Of the request that waits. */
    struct txn_producer_id producer;
    bool add; /* Otherwise the client has done that, and it is only checked. */
};
struct txn_guard {    /* A write that waits until the coordinator has the partition in the transaction. */
    struct list link; /* First. The owner may unlink it. */
    void (*go)(struct txn_guard *guard, int16_t error);
    struct txn_producer_id producer; /* For txn_guard.c, and so the next. */
    struct str txn_id;
    bool add;
};
/*
 * Must this write ask first? Not when the transaction is open here and nobody stands in line.
 * `optional`: it need not be open either, if transaction.partition.verification.enable is off.
 */
bool txn_guard_needed(const struct api_common *common, const struct partition *partition,
                      struct txn_producer_id producer, bool optional);
/* May call back at once. */
void txn_guard(struct api_common *common, struct partition *partition, const struct txn_guard_how *how,
               struct txn_guard *guard);
void txn_guard_on_marker(struct api_common *common, const struct partition *partition, int64_t producer_id);

#endif
