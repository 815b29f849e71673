/*
 * peer.h - this node as a client of another: one connection, calls answered in order.
 *
 * It connects when there is something to say and again when that failed. A call that cannot be answered
 * any more is told so; nothing is ever sent twice on its own account, since only the caller knows
 * whether that is safe.
 *
 * NARROW LINES. What is given up for its size would take just as long the next time, for ever. So a large
 * request has more time, and no call runs out of it while an answer is arriving at 1 kB a second or more.
 *
 * LOSSY LINES. A node that waits for an answer keeps them busy: see nudges.h.
 */
#ifndef BROKER_NET_PEER_H
#define BROKER_NET_PEER_H

#include "broker/base/net/nudges.h"
#include "broker/base/net/senders.h"
#include "broker/base/net/stream.h"
#include "common/list.h"
#include "common/timers.h"

struct act_as;
struct login;
struct peer;
struct sasl_exchange;
struct scram;

/* Where the listener asks who comes: see login.h. */
enum greeting {
    PEER_GREETED,
    PEER_GREETS_SOON, /* As soon as all that was asked is answered. */
    PEER_GREETS,
};

struct call {
    /*
     * `response` is the decoded message, valid during the call; NULL with an error. ERR_CLOSED: no
     * connection, or it broke. ERR_TIMEOUT: no answer in time. ERR_CORRUPT: no sensible one.
     */
    void (*on_reply)(void *context, enum err err, void *response, struct arena *arena);
    void *context;
    int16_t key, version;
    int64_t timeout_ms;
};

/* The memory of a decoded response. */
struct peer_response {
    struct arena arena;
    struct frame *frame;
};

/* For on_reply() of peer_call(), with the arena of a good response: that stays valid until it is freed. */
struct peer_response peer_response_take(struct arena *arena);
void peer_response_free(struct peer_response *response);

/* Calls and their responses, with the size prefix. Keep-alive requests and TLS overhead are not counted. */
struct peer_traffic {
    uint64_t requests, responses;
    uint64_t bytes_out, bytes_in;
};

struct peer {
    struct env *env;
    struct timers *timers;
    struct scratch *scratch;
    struct stream stream;
    char *host;
    int port;
    enum remote remote; /* Brokers, unless the owner says something else. */
    const char *client_id;
    struct list waiting; /* Calls without an answer, oldest first. */
    int32_t next_id;
    struct sender sender; /* With an id only in nodes. */
    bool introduced;      /* This connection has told it. */
    bool connected;
    bool refused;          /* The last attempt led to nobody... */
    bool gone;             /* ...and the other machine said so: the process that listened there has ended. */
    bool sending, broken;  /* It broke in the middle of peer_call(), which must not be told there. */
    int64_t next_try_ms;   /* No new attempt before. */
    int64_t arriving_ms;   /* When bytes last came that did not complete their answer. */
    struct login *login;   /* Borrowed. NULL: nobody asks who we are. */
    struct act_as *act_as; /* Borrowed. NULL: the requests are this process's own. */
    int16_t authenticate_version;   /* Of SaslAuthenticate. */
    struct client_tls *tls;         /* Borrowed. NULL: `remote` decides. */
    const char *tls_failure;        /* That of the last connection that was lost; see struct socket. */
    size_t frame_max;               /* Of a response. */
    struct scram *scram;            /* While it is at work. */
    struct sasl_exchange *exchange; /* The same, for a login with a provider. */
    bool exchange_done;             /* Its last token is sent. */
    bool awaits_provider;           /* The latest login waits for its first token, or did when it was lost. */
    int64_t session_ms;             /* Of the latest SaslAuthenticate response in it. */
    enum greeting greeting;
    int64_t greet_again_ms; /* INT64_MAX: never. While it greets: when it last said who it is. */
    struct timer timer;     /* The next time-out. */
    struct nudges nudges;
    struct timer silence; /* Until the next of them. */
    /* Told when a connection that stood has broken, or an attempt failed. May be NULL. */
    void (*on_lost)(struct peer *peer);
    /* Asked about calls that had to wait for a connection. false: it ends with ERR_CLOSED. May be NULL. */
    bool (*is_wanted)(const struct call *call);
    void *owner;
    struct peer_traffic *traffic; /* Borrowed, and may be shared. NULL: nothing is counted. */
};

void peer_init(struct peer *peer, struct env *env, struct timers *timers, struct scratch *scratch,
               const char *host, int port, const char *client_id);
/* Ends a connection to the old place, if there was one. Port 0 is nowhere: calls wait for a move. */
void peer_move(struct peer *peer, const char *host, int port);
void peer_free(struct peer *peer);
/* Encodes and sends; the answer comes through the call, never before this returns. */
void peer_call(struct peer *peer, const struct call *call, const void *request);
void peer_disconnect(struct peer *peer); /* Fails what waits. */
/* Since when the oldest call has waited in vain; INT64_MAX: all have their answers. */
int64_t peer_asked_ms(const struct peer *peer);

/* ---- for login.c ---- */
/* Like peer_call(), but before all that waits. */
void peer_greet(struct peer *peer, const struct call *call, const void *request);
void peer_greeted(struct peer *peer, int64_t session_ms); /* 0: for as long as the connection stands. */
void peer_give_up(struct peer *peer); /* Ends the connection, but not before this returns. */

#endif
