/*
 * client.h - a command as a client of the cluster.
 *
 * client_ask() waits for the answer. Commands that keep many requests in flight use client_peer() and
 * peer_call() themselves and let client_turn() run the loop.
 */
#ifndef BROKER_CLIENT_CLIENT_H
#define BROKER_CLIENT_CLIENT_H

#include "broker/base/net/peer.h"
#include "broker/shell/shell.h"
#include "common/map.h"
#include "messages.h"
#include "protocol/kafka_error.h"

/* When an answer is no longer waited for. */
struct patience {
    const bool *stopped;
    int64_t until_ms;
};

struct client {
    struct shell shell;
    const char *name; /* The client id that brokers see; borrowed. */
    struct timers timers;
    struct scratch scratch;
    VEC(struct peer *) peers; /* The bootstrap servers, then the brokers that were learnt. */
    size_t next_peer;
    bool begun;                      /* Some broker was asked. */
    struct map brokers;              /* Id -> struct peer. */
    struct map pollers;              /* The same for long polls. */
    struct login *login;             /* See secure.h. NULL: nobody asks who this is. */
    bool complained;                 /* That TLS does not work. */
    const struct patience *patience; /* Of client_ask(), while somebody sets it. */
    /* The last call without an answer: who owes it, and how it ended; OK: not yet. */
    const struct peer *silent;
    enum err silence;
    bool forward_timed_out; /* It was a request for the controller, and had all its time. */
    bool no_controller;     /* The last client_ask() was given up because that broker knows no controller. */
    struct controller_watch *watch; /* While client_ask() waits for the controller. */
    int64_t
        skipped_ms; /* Spent on bootstrap servers that hang, before the first request for the controller. */
    struct buf said;
};

enum { ANY_BROKER = -1, CALL_MS = 30000, CONNECT_MS = 5000 };
/* Who owes an answer for longer may hang, and it is time to see who leads instead; how often that is looked
 * at. */
enum { HANG_MS = 500, LOOK_MS = 100 };

struct client *client_of(const char *servers);               /* "HOST:PORT,..." */
void client_rename(struct client *client, const char *name); /* Before the first call. */
void client_close(struct client *client);

/*
 * Asks a broker and copies its answer into `arena`. ANY_BROKER tries all that are known in turn; another
 * one must have been learnt by client_learn(). A request for the controller is given up early if there is
 * none: see controller_watch.h.
 */
NODISCARD enum err client_ask(struct client *client, int32_t broker, int16_t key, int16_t version,
                              const void *request, struct arena *arena, void **response);
/* The same, where failure ends the command with a message: yields the answer. */
void *client_must_ask(struct client *client, int32_t broker, int16_t key, int16_t version,
                      const void *request, struct arena *arena);

void client_exit_if_no_controller(struct client *client);     /* After a client_ask() that has failed. */
_Noreturn void client_exit_unanswered(struct client *client); /* The same for any cause, which it names. */

/* The first of a list in an answer. A broker that owes one and leaves it out ends the command. */
#define client_first(list) (client_expect((list).count > 0), &(list).items[0])
void client_expect(bool sense);

/* "HOST:PORT: why it may be silent, and what to look at", of client->silent; holds until the next call. */
const char *client_silence(struct client *client);

void client_learn(struct client *client, int32_t id, struct str host, int port);
struct peer *client_peer(struct client *client, int32_t id); /* NULL: not learnt. */
/* Another connection to it, since answers come in order: behind a long poll all others would wait. */
struct peer *client_poller(struct client *client, int32_t id);
/*
 * Some broker that has not just refused a connection, and none that hangs if there is another one;
 * client->next_peer++ passes over it next time.
 */
struct peer *client_any(struct client *client);
bool client_can_call(struct client *client, const struct peer *peer); /* false: nobody was there just now. */
/* Waits for something to happen, at most until `until_ms` of env_now(), and lets it happen. */
void client_turn(struct client *client, int64_t until_ms);
int64_t client_now(struct client *client);

/* Says "cairn: WHAT: NAME (message)" for a Kafka error and yields 1; yields 0 for none. */
int client_complain(const char *what, struct str which, int16_t error, struct str message);

#endif
