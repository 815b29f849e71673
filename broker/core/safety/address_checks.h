/*
 * address_checks.h - this broker checks that other brokers answer at their advertised addresses.
 *
 * A broker registers and follows over its own outgoing connections, so it looks healthy even if its address
 * leads nowhere, or to another broker. Each running broker therefore sends ApiVersions, with the node id that
 * it expects (KIP-1242), to the next few in the order of ids. It connects and logs in as a follower does. Its
 * heartbeats carry the results to policies/reachability.c.
 *
 * OWNER: the registration, on the control loop.
 */
#ifndef BROKER_SAFETY_ADDRESS_CHECKS_H
#define BROKER_SAFETY_ADDRESS_CHECKS_H

#include "broker/base/metadata/reach.h"
#include "broker/core/cluster/peers.h"
#include "messages.h"

struct address_check {
    struct address_checks *checks; /* NULL: this slot is free. */
    int32_t broker_id;
    int64_t broker_epoch;
    enum reach result;
    int failures;      /* In a row. */
    struct peer *peer; /* NULL between two attempts. */
    bool is_waiting;   /* For a response. */
    struct timer timer;
};

struct address_checks {
    struct peers *peers;
    void (*on_result)(struct address_checks *checks); /* A result has changed. */
    struct address_check slots[REACH_CHECKS_MAX];
};

void address_checks_update(struct address_checks *checks); /* After brokers may have come or gone. */
void address_checks_put(const struct address_checks *checks, struct arena *arena,
                        struct broker_heartbeat_request *request);
void address_checks_free(struct address_checks *checks); /* Before peers_close(). */

#endif
