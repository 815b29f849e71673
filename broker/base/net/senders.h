/*
 * senders.h - of two connections of another node only the later one counts.
 *
 * WHY. A node that gets no answer gives its connection up, opens the next one and asks again. What it had
 * said before may still be under way: when a cut link is whole again, both connections bring their bytes, in
 * any order. A request to delete a topic by its name, or to end a transaction, would then come a second time
 * when much has been done since, and undo that. So a node tells with the first request of each connection who
 * it is, and how many it has given up before; and once the next one has spoken the last one is closed.
 *
 * It is told in a tag of our own, which Kafka passes over. Clients do not tell it.
 */
#ifndef BROKER_NET_SENDERS_H
#define BROKER_NET_SENDERS_H

#include <stdbool.h>
#include <stdint.h>

struct conn;
struct server;

struct sender {
    uint64_t id;       /* Of a struct peer; 0: it does not tell. */
    uint64_t given_up; /* So many connections. */
};

/* It has said this. false: the connection is one that was given up, and nothing on it counts any more. */
bool senders_admit(struct conn *conn, const struct sender *sender);
void senders_leave(struct server *control, struct conn *conn);

/*
 * Whether a node's connection still counts. Work that it has left for another event loop holds a reference,
 * and is dropped there if it does not. Any loop may call these, also with NULL.
 */
struct sender_status;
struct sender_status *sender_status_ref(struct sender_status *status);
void sender_status_unref(struct sender_status *status);
void sender_status_end(struct sender_status *status);
bool sender_has_left(const struct sender_status *status);

#endif
