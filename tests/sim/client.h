/*
 * client.h - what producers, readers and the administrator have in common: connections and metadata.
 *
 * They speak Kafka by the same codec and the same struct peer as the brokers do among themselves.
 */
#ifndef TESTS_SIM_CLIENT_H
#define TESTS_SIM_CLIENT_H

#include "broker/base/net/peer.h"
#include "messages.h"
#include "protocol/kafka_error.h"
#include "tests/sim/truth.h"

struct client;

struct known { /* A partition as the metadata has it. */
    struct place place;
    char topic[16];
    int32_t leader, epoch; /* -1: none. */
    void *state;           /* The client's own, from ops->meet. */
};

struct client_ops {
    void *(*meet)(struct client *client, struct known *known); /* A partition that it did not know. */
    void (*leave)(struct client *client,
                  struct known *known); /* Its topic is deleted. May be NULL, like all. */
    void (*turn)(struct client *client);
    void (*destroy)(struct client *client);
};

struct client {
    struct process process; /* First. */
    const struct client_ops *ops;
    struct timers timers;
    struct scratch scratch;
    struct peer peers[MACHINES_MAX + 1]; /* By node; port 0: not used yet. */
    VEC(struct known *) partitions;
    bool awaits_topics; /* It keeps a deleted one for as long as truth_is_awaited(). */
    struct timer refresh;
    bool asking;      /* For the metadata... */
    int32_t asked;    /* ...this node... */
    int64_t asked_us; /* ...since then. */
};

void client_start(struct client *client, struct machine *machine, const struct client_ops *ops);
int64_t client_now(const struct client *client);
/* The connection to a node's client listener. */
struct peer *client_peer(struct client *client, int32_t node);
int32_t client_any_node(struct client *client);            /* One of the brokers, by chance. */
void client_refresh(struct client *client, int64_t in_ms); /* Asks for the metadata again. */

struct role { /* What kind of client lives on a machine. */
    void (*start)(struct machine *machine);
    /* Has it done all it wants? `why` says what it waits for. */
    bool (*is_done)(const struct machine *machine, struct buf *why);
    bool returns; /* It may die, and is started again. */
};
extern const struct role writer_role, reader_role, admin_role, member_role, taker_role;
const struct role *client_role(const struct machine *machine);
struct client *client_admin(const struct world *world); /* NULL: it has not started yet. */
int client_last_member(const struct world *world); /* The machine of the last member of a consumer group. */
int client_prober_machine(const struct world *world); /* The committers follow it, or begin there. */
/* The positions of all readers in all partitions, added up. */
int64_t readers_offset_sum(const struct world *world);
bool writers_are_done(const struct world *world, struct buf *why);
bool client_error_passes(int16_t error);            /* What was asked for is worth another try. */
bool client_awaits_nodes(struct str error_message); /* Is that why a config was rejected? */

#endif
