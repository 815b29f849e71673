/*
 * conn.h - a client's connection and its requests.
 *
 * ORDER. Replies leave in the order of the requests, whatever the order in which they become ready. So
 * the next request is taken up while earlier ones wait for replicas, and a producer with five in flight
 * keeps the pipe full. One that would miss what they do is not (holds.c). What a connection may have in
 * flight is bounded; beyond that it is not read.
 *
 * LIFE. A request belongs to whoever has to answer it and ends with exactly one of request_reply(),
 * request_done() and request_abort(). Its connection may be gone by then; that makes no difference.
 */
#ifndef BROKER_NET_CONN_H
#define BROKER_NET_CONN_H

#include "broker/base/loop/loops.h"
#include "broker/base/net/activity.h"
#include "broker/base/net/admission.h"
#include "broker/base/net/audit.h"
#include "broker/base/net/broker_conns.h"
#include "broker/base/net/budget.h"
#include "broker/base/net/roll.h"
#include "broker/base/net/senders.h"
#include "broker/base/net/stream.h"
#include "broker/base/net/turns.h"
#include "common/list.h"
#include "common/logger.h"
#include "common/quantiles.h"
#include "common/timers.h"
#include "common/user_groups.h"

struct conn;
struct request;
struct sasl;

struct conn_limits {
    size_t request_max; /* socket.request.max.bytes */
    int64_t idle_ms;    /* connections.max.idle.ms; below zero: without limit. */
    int64_t login_ms;   /* socket.connection.setup.timeout.ms */
};

/* Why a connection was ended from this side. Log lines are few in a flood: these numbers tell its size. */
enum dropped {
    DROPPED_GARBAGE, /* What it said was no request that is served here. */
    DROPPED_CROWD,   /* Too many from its address, or no descriptors. */
    DROPPED_MEMORY,  /* It held or wanted too much. */
    DROPPED_IDLE,
    DROPPED_SLOW,     /* In the middle of a request. */
    DROPPED_UNPROVED, /* TLS or SASL failed, or took too long. */
    DROPPED_KINDS,
};

/* Fetches of followers are counted apart, behind all others. */
enum { REQUESTS_OF_FOLLOWERS = WIRE_API_COUNT, REQUEST_KINDS };

struct local_calls {     /* See local_call.h. */
    struct list waiting; /* Calls from this loop that have no response yet. */
    struct list own;     /* Calls and responses from this loop to itself. */
    struct list clients; /* Calls of clients that have arrived. */
};

/* Where a connection's requests come from. The last two have no socket: see local_call.h. */
enum conn_origin { ORIGIN_SOCKET, ORIGIN_LOOP, ORIGIN_NODE };

/* All connections of one event loop. Only that of the control loop uses `senders`, `roll`,
 * `admission` and `broker_conns`. */
struct server {
    struct env *env;
    struct loop *loop;      /* NULL: there are no others. */
    struct server *control; /* That of the control loop, which may be this one. */
    struct timers *timers;
    const struct logger *logger;
    struct conn_limits limits;
    struct scratch scratch;
    void *owner;
    /* Must a request of this kind wait until `last` and all before it are answered? NULL: none must. */
    bool (*must_wait)(const struct request *last, int16_t key);
    void (*on_request)(struct request *request); /* Header read; the body is still in the frame. */
    void (*on_reply)(struct request *request, void *response); /* May still change it. */
    void (*on_open)(struct conn *conn);
    void (*on_closed)(struct conn *conn); /* Its requests are already on their own. */
    struct list conns;                    /* The one that was used last stands at the end. */
    struct list gathered;                 /* Have answers that leave together: server_flush(). */
    struct list dead;                     /* Freed when the node's turn is over. */
    struct list draining;                 /* About to move to another loop. */
    struct list returning, guests; /* They go back to the control loop: at once, or once they are idle. */
    struct timer guest_timer;
    int handshake_loop; /* The data loop that got the last TLS handshake. */
    struct map senders; /* Their ids -> the conn that counts. */
    uint64_t accepted;  /* So many connections. */
    struct roll roll;
    struct admission admission;
    struct broker_conns broker_conns;
    struct list visitors[ADMISSION_LISTENERS_MAX]; /* Of controllers: who may be no node, oldest first. */
    struct timer admission_timer;                  /* For a turn in which listeners are looked after again. */
    struct timer idle_timer;
    struct budget budget;
    /* By API: from the arrival of a request to the last word of its answer, in microseconds. NULL: none came.
     */
    struct quantiles *times[REQUEST_KINDS];
    struct turns turns;
    int64_t complain_ms; /* Complaints are paid for until then: see server_may_complain(). Atomic. */
    _Atomic uint64_t dropped[DROPPED_KINDS];
    int64_t
        open_conns[ADMISSION_LISTENERS_MAX]; /* By listener. The control loop counts those of all loops. */
    struct audit audit;
    struct local_calls local;
    /* The loop that handles this request of the node to itself; -1: it has to go through a socket. */
    int (*route_own_call)(struct server *server, int16_t key, const void *body);
};

struct migration { /* See migration.h. */
    struct job job;
    struct list link;        /* In server->draining, returning or guests. */
    struct request *request; /* That waits for the move; NULL: none. */
    struct server *to;
    int64_t bytes;                 /* That it brings along. */
    int64_t pause_ms, deadline_ms; /* Of its timers, in transit; -1: not set. */
    bool in_transit;
    int loop;             /* Where it is, or where it is going. Atomic. */
    bool superseded;      /* Its loop closes it, and handles no further request. Atomic. */
    struct sender sender; /* What it has told a data loop, and the control loop has yet to admit. */
    bool released;        /* The control loop counts it no more. */
    /* For api/routing.c: its data loop, and how many requests in a row were for one other loop. */
    int home, other;
    int streak, moves;
    int data_credit; /* It rises with each Produce or Fetch, and falls with other requests. */
};

struct conn {
    struct list link; /* First: in server->conns or dead, or among the roll's closed ones. */
    struct server *server;
    struct stream stream;
    uint64_t number;                   /* No other of this process has had it; from 1 on. */
    int listener;                      /* Number in the node's list of listeners. */
    bool controller;                   /* It came by a controller listener. */
    char *peer, *local;                /* Addresses without ports. */
    char *user;                        /* See conn_user(). NULL: nobody has asked. */
    char *acts_as, *acts_from;         /* The user and the address that count after ActAs. NULL: none came. */
    char *acts_via;                    /* Its own principal, after an ActAs without a signature. */
    struct user_groups groups;         /* Owned. See request_groups(). */
    char *software, *software_version; /* As the client calls itself (KIP-511); NULL: it has not. */
    int port;                          /* The peer's; 0: not known. */
    struct sasl *sasl;                 /* NULL: it need not prove who it is. */
    struct list requests;              /* Oldest first. */
    int in_flight;
    size_t in_flight_bytes; /* Requests that wait for their replies, with all that was made of them, */
    size_t ready_bytes;     /* and replies that wait for earlier ones. */
    size_t counted_bytes;   /* What the budget knows of. */
    size_t reserve_bytes;   /* The same, from a read out of the budget's reserve until it holds nothing. */
    struct list gathered;   /* In server->gathered, if there is something to flush. */
    struct list visit;      /* In server->visitors, or broker_conns.uncounted. */
    struct list waiting;    /* In the budget, until there is memory again. */
    struct list line;       /* In a line of turns, until its turn has come. */
    int32_t cost_ns;        /* What its visits have lately cost: see turns.h... */
    int32_t usual_visits;   /* ...and how many of them can be set against one that costs more. */
    uint64_t producer_id;   /* The last one that it brought and a partition did not know, plus one. */
    int64_t used_ms;
    uint64_t seen_moved;    /* Of the stream, when the budget last looked. */
    int32_t compared_epoch; /* In which its peer's committed metadata was found in the leader's log. */
    int32_t broker_id;      /* Of a broker that registered or reported over it; -1: none. */
    enum conn_standing standing;
    int64_t accepted_ms; /* Of a pending one. */
    bool astray;         /* The control loop may have to change its Metadata: see api/data/astray.h. */
    struct sender sender;
    bool copies;           /* A follower has fetched over it. */
    bool preferred;        /* See conn_prefer(). */
    bool closing;          /* Ends when all replies are sent. */
    int holds;             /* See conn_hold(). */
    int unwritten;         /* Batches of it that another loop is about to append, until conn_written(). */
    struct timer pause;    /* It used more than it may: it is not read before this is over. */
    struct timer deadline; /* Of its login, or of a request that has begun: see deadlines.c. */
    uint64_t due_moved;    /* Of the stream, when that was set. */
    bool was_paused;       /* Since then, so that it is not to blame. */
    struct migration migration;
    enum conn_origin origin;
    struct sender_status *status; /* NULL: it is not a node's. */
    uint64_t share_loops;         /* Bit N - 1: it has opened a share session on data loop N. */
    struct activity activity;
    struct roll_entry entry;
};

/* Of a request that a broker passes on for a client (KIP-590). */
struct envelope {
    int32_t correlation_id; /* Of the request that brought it. */
    struct str user, host;  /* The client's. */
    struct str via;         /* See request_via(). */
    struct user_groups groups;
};

struct request {
    struct list link;  /* First. In conn->requests, or nowhere when the connection is gone. */
    struct conn *conn; /* NULL: gone. */
    struct server *server;
    struct frame *frame;
    struct cursor body_bytes;
    struct arena arena;
    size_t apart_bytes; /* That wait with it elsewhere. */
    size_t held_bytes;  /* Of all this, as far as it is counted. */
    int16_t key, version;
    int32_t correlation_id;
    struct str client_id;
    void *body;                /* The decoded request. */
    bool of_broker;            /* No client has sent it. */
    bool bare;                 /* It is a token of SASL without a header. */
    bool migrated;             /* Its connection has changed loops for it. */
    bool is_passed_on;         /* Other loops handle it, and later requests wait for that. */
    struct envelope *envelope; /* NULL: it has come by itself. */
    bool answered;
    bool outgrown;    /* Its answer was too large: the connection ends instead. */
    struct buf reply; /* Encoded; empty until there is one. */
    struct wire_splices splices;
    int64_t arrived_ms, arrived_ns;
    struct timer timer; /* For whoever waits with it; cancelled at its end. */
    bool impatient;     /* The timer fires at once when the client has gone. */
    void *context;
};

void server_init(struct server *server, struct env *env, struct timers *timers, const struct logger *logger,
                 const struct conn_limits *limits);
void server_join(struct server *server, struct server *control); /* A data loop shares the node's limits. */
/* May somebody be accepted now? If not, ask again at the end of each turn. */
bool server_lets_in(struct server *server, int listener);
/* Closes what was not used for the longest time, as long as there are too many connections. */
void server_make_room(struct server *server);
/* Takes over a socket that a listener accepted. */
void server_accept(struct server *server, struct socket *socket, int listener, bool controller,
                   const char *peer, const char *local);
/* What clients do wrong is logged once a second in the long run, and ten times at once, so that the second
 * fault is seen beside the first one: nobody fills the disk. */
bool server_may_complain(struct server *server);
bool server_drops(struct server *server, enum dropped why); /* Counts it, and yields the same. */
void server_log_crowded_address(struct server *server, const char *peer); /* Its connection is rejected. */
void server_flush(struct server *server); /* After anything that may have answered requests. */
void server_reap(struct server *server);  /* At the end of each turn. */
void server_close_all(struct server *server);

static inline bool server_has_waiting(const struct server *server) /* Is there more to do at once? */
{
    return turns_wait(&server->turns) || bulk_has_waiting(&server->scratch.bulk);
}

void conn_open(struct conn *conn, struct socket *socket); /* For server_accept(). */
void conn_close(struct conn *conn);
void conn_close_for(struct conn *conn, const char *reason); /* The reason is a constant, for operators. */
void conn_bury(struct conn *conn); /* It is closed: conn->server is done with it at the end of the turn. */
void conn_handle(struct request *request); /* Hands the latest request of a connection to on_request(). */
bool conn_is_unproved(const struct conn *conn); /* It has yet to give a password. */
bool conn_is_free(const struct conn *conn);     /* Of a controller, or of brokers among themselves. */
/* The name of Kafka's principal, of the type User, that the other side has proved to be; else ANONYMOUS, as
 * for a connection that has gone (NULL). The text lives as long as the connection. */
struct str conn_user(const struct conn *conn);
struct str conn_host(const struct conn *conn); /* The address of that user. */
void conn_set_user(struct conn *conn, struct str name);
/* Who has sent it, and from where, even if somebody else has passed it on. */
struct str request_user(const struct request *request);
struct str request_host(const struct request *request);
/* The groups of that user. Re-authentication replaces them, so whatever waits needs a copy. */
struct user_groups request_groups(const struct request *request);
/* The principals that have sent it for that user without a proof of being nodes, with commas. Null: none. */
struct str request_via(const struct request *request);
void conn_set_software(struct conn *conn, struct str name, struct str version);
void conn_update_pause(struct conn *conn); /* Something has changed that decides whether it is read. */
int64_t conn_note_use(struct conn *conn);  /* It is not idle. Yields the time in nanoseconds. */
void conn_end_visit(struct conn *conn);    /* The limit of a listener of controllers counts it no more. */
void conn_prefer(struct conn *conn);       /* It is another node's: see common/env.h. */
void conn_throttle(struct conn *conn, int64_t ms);    /* Reads nothing for so long. 0 is fine. */
void conn_close_later(struct conn *conn, int64_t ms); /* Hears nothing any more, and ends after so long. */

/*
 * From now on it is the request that stands in `inner`, which a client has sent to another node. Whoever
 * brought it gets the answer in an envelope, too. false: the header is broken.
 */
bool request_unwrap(struct request *request, struct bytes inner, struct str user, struct str host,
                    struct user_groups groups);

/* Encodes `response` for the request's API and version and sends it when its turn has come. */
void request_reply(struct request *request, const void *response);
/* The same for an API that Kafka answers in another version than it was asked in. */
void request_reply_as(struct request *request, int16_t version, const void *response);
/* The same in two steps: what the response points to may change before the time has come to send it. */
void request_prepare(struct request *request, const void *response);
void request_send(struct request *request);
/* Frees it as it came: texts and bytes in its body are void from now on. They count as before, so that its
 * client gets no further ahead. Not for one in an envelope. */
void request_drop_bytes(struct request *request);
/* An answer can be a thousand times larger than its question. true: this one became too large, and the
 * request has ended. To be asked wherever a client can name the same thing again and again. */
bool request_outgrows(struct request *request);
size_t request_room(const struct request *request); /* Bytes of memory until that happens. */
/* Does so much wait for the client that this answer need not be made yet? There is a turn when he takes it.
 */
bool request_is_early(const struct request *request);
void request_count(struct request *request); /* It goes on waiting, and holds more memory than before. */
void request_done(struct request *request);  /* Needs no reply: acks=0. */
void request_abort(struct request *request); /* Closes the connection: nothing sensible can be said. */
/* The same for a client. But a broker that brought it in an envelope hears the error, and closes the client's
 * connection: his own carries heartbeats, and the requests of others. */
void request_turn_down(struct request *request, int16_t error);

/* ---- deadlines.c ---- */

void deadlines_init(struct server *server);
void deadline_for_login(struct conn *conn); /* It was accepted, or has come a step further. */
void deadline_met(struct conn *conn);       /* It has said a whole request. */
void deadline_for_frame(struct conn *conn); /* It has said a part of a request. */

/* ---- holds.c ---- */

/* Something that it has said is looked at elsewhere: what it says next waits until conn_release(), so that
 * all keeps its order. */
void conn_hold(struct conn *conn);
void conn_release(struct conn *conn);
void conn_written(struct conn *conn); /* One of those that are `unwritten` waits no more. */
bool conn_is_held(const struct conn *conn);
bool conn_puts_back(struct conn *conn, struct frame *frame); /* Behind others. true: it comes again later. */
/* At once if it waits for an answer that it does not take. */
void conn_close_behind_writes(struct conn *conn);

#endif
