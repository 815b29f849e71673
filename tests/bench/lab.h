/*
 * lab.h - a cluster in one thread where nothing is left to chance: disks and sockets are memory, time stands
 * still while there is something to do. What a request costs there is the same number every time.
 */
#ifndef TESTS_BENCH_LAB_H
#define TESTS_BENCH_LAB_H

#include "broker/base/net/peer.h"
#include "common/buf.h"
#include "messages.h"
#include "protocol/kafka_error.h"

/* Starts `nodes` brokers, all of them controllers too, and waits until they serve. */
void lab_begin(int nodes);
/* The same with more lines of server.properties. Nodes are the user "node" to one another, and the client is
 * whom lab_be() says. */
void lab_begin_with(int nodes, const char *settings);
extern struct store *lab_store; /* The nodes' remote store, or NULL. Set it before they begin. */
void lab_be(const char *user);
void lab_end(void);

/* Asks `node` (from 1 on; -1: by the first one's listener for controllers) as any client would. `take` may be
 * NULL; what it is given lives until it returns.
 */
void lab_ask(int node, int16_t key, int16_t version, const void *request, void (*take)(const void *response));
/* The same without waiting: the next lab_ask() waits for both answers. */
void lab_ask_ahead(int node, int16_t key, int16_t version, const void *request,
                   void (*take)(const void *response));
/* Sends the bytes of the last lab_ask() to `node` so many times, each when the last one is answered. */
void lab_repeat(int node, int times);
void lab_wait_ms(int64_t ms);
int64_t lab_now_ms(void);
/* Its wall clock shows that much more than the true time. */
void lab_turn_clock(int node, int64_t ms);
void lab_kill(int node); /* Its connections end, and nobody listens there any more. */
void lab_stop(int node); /* The same in good order. */
void lab_cut_power(int node,
                   uint64_t seed); /* The same, and chance decides what of its page cache is left. */
void lab_start(int node);          /* Another process finds what the last one left, and serves. */
/* What programs find in a file of its disk, to be looked at or damaged; NULL: there is none. */
struct buf *lab_file(int node, const char *path);
struct node *lab_node(int node); /* NULL: it is not running. */
/* For who wants some of their operations to fail, or to take long. */
struct env *lab_env(int node);
static inline struct disk *lab_disk(int node)
{
    return lab_env(node)->disk;
}
/* How often it read from its disk in the one of its turns in which it did so most, since the last call. */
int64_t lab_most_reads(int node);
/* Timers fire before sockets are looked at: one that is set then has to wait until the turn is over. */
extern bool lab_punctual;
extern bool lab_is_in_job;           /* The code that is running would run on a worker thread. */
void lab_hang(int node, bool hangs); /* It does nothing, and hears later what was said to it. */

struct place;
extern struct lab_hooks { /* Each may be NULL. */
    /* Appends lines to the server.properties of a node that is about to start. */
    void (*configure)(int node, struct buf *properties);
    /* Has to return iterate(place), which is one loop iteration of that node. Node 0 is the client. */
    bool (*run)(int node, bool (*iterate)(struct place *place), struct place *place);
    void (*work)(struct job *job); /* Has to call job->work(). */
} lab_hooks;

/* ---- for those who do not behave: tests/fuzz/node.c ---- */

/* The nodes will find this file. To be said before they begin. */
void lab_put_file(const char *path, const void *data, size_t size);
/* One node, which may end itself here. `settings` as above. All hosts that it does not know are played by
 * `stranger`, who hears a request and appends an answer, both without their size; NULL: they are down. */
void lab_begin_wild(const char *settings, void (*stranger)(struct cursor *request, struct buf *answer));
bool lab_is_up(void); /* Or it has ended itself. */

struct tube;
enum lab_door { LAB_CLIENTS, LAB_CONTROLLERS };
struct http_parser;
struct http_parser *lab_http_parser(void); /* A real one, of evhttp; see lab_http.c. */
struct tube *lab_dial_http(struct http_parser *parser);
struct tube *lab_dial(enum lab_door door); /* To the first node. */
/* Sends any bytes and waits for a whole answer, at most so long. Appends what came back. false: it was hung
 * up on. */
bool lab_say(struct tube *tube, const void *data, size_t size, int64_t ms, struct buf *answer);
void lab_hang_up(struct tube *tube);

#endif
