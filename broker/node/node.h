/*
 * node.h - one member of the cluster: everything it knows and decides, on one thread.
 *
 * TURNS. The shell reports an event (a socket, a timer, a finished job), the node reacts, and at the end
 * of the turn node_settle() does once what the turn made necessary: watermarks, replies, metadata.
 *
 * The node talks to the world through `env` alone; the simulator runs many of them in one process.
 */
#ifndef BROKER_NODE_NODE_H
#define BROKER_NODE_NODE_H

#include "broker/controller/controller.h"
#include "broker/coordinator/coordinator.h"
#include "broker/lifecycle/internal_topics.h"
#include "broker/net/certificate.h"
#include "broker/net/conn.h"
#include "broker/net/listeners.h"
#include "broker/net/peer.h"
#include "broker/quorum/quorum.h"
#include "broker/quota/quota.h"
#include "broker/replica/replicas.h"
#include "broker/telemetry/telemetry.h"
#include "common/prng.h"

struct admin;

enum lifecycle {
    NODE_STARTING, /* Looks for the quorum. */
    NODE_FENCED,   /* Registered, catching up. */
    NODE_RUNNING,
    NODE_LEAVING, /* Hands its leaders over. */
    NODE_STOPPED, /* The shell may end the process. */
};

/* This node as a client of the active controller, whoever that is. */
struct channel {
    struct peer peer;
    bool at_home; /* Should that be this node, it is called by this machine's name, not as the quorum has it.
                   */
    bool told_of_move; /* In the log. */
};

/* What has rotted on disk is replaced here, one place at a time: see mend.c. */
struct mender {
    struct timer timer; /* Looks what is to be done. */
    bool busy;
    struct uuid topic_id; /* The partition in hand... */
    int32_t index;
    uint64_t number;
    struct rot rot;
    struct id_list asked; /* ...and whom it was asked of; the last one is `source`. */
    int32_t source;
    bool unfit; /* Somebody had good records there, but not the same. */
};

/* Batches that this broker turned away lately, since those behind them were under way already:
 * api/data/refusals.c. */
enum { REFUSALS = 16384 };
struct refusals {
    struct map all; /* Partition and producer -> struct refusal; the oldest first. */
};

struct line { /* Batches that wait for the next round of the shards, in api/data/produce_line.c. */
    struct list batches;
    size_t bytes;       /* That they come to at worst, unpacked. */
    size_t shard_bytes; /* So many for each shard are enough for a round. */
};

struct node {
    struct env *env;
    struct timers timers;
    struct logger logger;
    struct log_budget log_budget;
    struct prng prng;
    const struct config *config;
    struct settings settings; /* With the committed metadata. */
    int32_t id;
    struct roles roles;
    struct listeners listeners;
    char host_name[HOST_MAX]; /* Told to others for listeners without an address; empty: there are none. */
    struct server server;
    struct sasl_door *doors[LISTENERS_MAX]; /* NULL: everybody may come by this listener. */
    struct login *logins[REMOTE_KINDS];     /* NULL: nobody asks this node. */
    struct image *login_image; /* See scram_fallback_read_log(). NULL: `image` has the credentials. */
    VEC(struct log_dir *) dirs;
    struct log_dir *metadata_dir; /* One of them, or one of its own. Its id is this voter's identity. */
    bool metadata_apart;
    struct image *image; /* All committed metadata that this node has... */
    int64_t decided_ms;  /* ...and when the controller decided what is being applied, since 1970. */
    struct quorum quorum;
    struct controller *controller; /* NULL: this node is not the active one. */
    struct timer controller_timer;
    struct replicas replicas;
    struct mender mender;
    struct channel channel;
    struct map fetchers;       /* Leader's id -> struct fetcher. */
    struct list knocks;        /* In watchman.c. */
    struct map colleagues;     /* struct peer, two for each broker: see ask_broker(). */
    struct map txn_questions;  /* In api/common/txn_guard.c, */
    size_t txn_question_bytes; /* and what they take. */
    struct fetch_sessions *sessions;
    struct sharing *sharing; /* In api/share/share_sessions.c. */
    struct coordinators coordinators;
    struct quotas quotas;
    struct telemetry telemetry;
    struct admin *admin; /* Answers over HTTP. */
    struct acl_rules acl_rules;
    struct map fenced_since; /* Broker id -> when it went out of service, plus one. */
    struct list id_waits;    /* Producers without an id, in api/txn/producer_ids.c. */
    struct list seekers;     /* Who wants to know a leader or coordinator, in api/common/seekers.c. */
    struct list retries;     /* Who waits for the next controller, in api/common/envelope.c. */
    struct list listings;    /* Who asks for transactions by a pattern, in api/txn/txn_list.c. */
    struct line line;
    struct list reviews; /* Batches that wait for a helper, in api/data/produce_review.c... */
    int reviewing;       /* ...and how many of them have one. */
    size_t review_most;  /* Batches that unfold to more bytes need one. */
    struct codec_spare codec_spares[SHARDS_MAX]; /* For the others. */
    struct list findings;      /* Who looks for a time in many partitions, in api/data/offsets.c... */
    struct timer finding_turn; /* ...and when one of them goes on. */
    struct refusals refusals;
    struct map astray; /* Producers that came to the wrong broker: see api/data/astray.c. */
    struct map unmade; /* Topics that clients miss -> why they could not be made, in api/admin/admin.c. */
    uint64_t unheard;  /* So often nobody said what became of such topics. */
    bool fetching_ids;

    enum lifecycle state;
    struct uuid incarnation;
    uint64_t last_sender;   /* Its peers are told apart by numbers from a random one on. */
    int64_t broker_epoch;   /* -1: not registered. */
    int64_t previous_epoch; /* Of the life before, if it ended in order and nothing was damaged. */
    bool registering, reporting, telling_dirs;
    bool cordons_untold; /* The heartbeat under way tells what was so before. */
    bool dirs_untold;    /* The next heartbeat tells again which replicas are offline. */
    bool published;      /* The replicas have heard of the metadata, and of every change since. */
    struct {
        int64_t look_ms, ask_ms; /* Not before. */
        int64_t agreed_ms;       /* When it was last registered... */
        int in_a_row;            /* ...and how often, each soon after the other. */
        int64_t listening_ms;    /* Since when it leads... */
        int32_t epoch;           /* ...in this epoch... */
        size_t voter_count;      /* ...so many. */
    } enrol;
    struct timer heartbeat;
    struct internal_growth internal_growth;
    struct timer first_topics;            /* While some that the configuration names are missing... */
    struct map topics_met;                /* ...and those that were there: who deletes one wants it gone. */
    int64_t complain_ms;                  /* Not before is another meeting with strangers told... */
    int64_t refusal_ms;                   /* ...nor that the controller refuses this broker. */
    int64_t leaving_ms;                   /* When it began to leave. */
    bool parting;                         /* It may go; only its last words and its files are left. */
    int64_t producer_id, producer_id_end; /* The rest of a block. */
    struct certificate certificates[LISTENERS_MAX + 1]; /* Those that it shows. */
    int certificate_count;
    /* Their keys, and those of others, are the shell's: see server/keys.h. Could it go on with these settings
     * of this broker (name -> text)? Otherwise `why` says why not. NULL: there are no keys. */
    bool (*try_keys)(void *keys, const struct map *own, struct buf *why);
    void *keys;
    bool settings_due; /* See node_take_settings(). */
    bool keys_changed; /* Settings of them have; the shell reads them anew. */
    bool failed;       /* It must end, and not in good order. */
    bool closing;      /* node_destroy() is at work: nothing is tried again. */
};

/*
 * Opens the directories and starts to look for the quorum. ERR_INVALID and others: `why` tells what an
 * operator has to change. The listeners are the shell's to open: it hands what it accepts to
 * server_accept(&node->server, ...).
 */
NODISCARD enum err node_create(struct env *env, const struct config *config, struct node **node,
                               struct buf *why);
void node_stop(struct node *node); /* In good order; node->state tells when it is done. */
/*
 * The last thing before the process ends, once it has stopped. The next start takes all that is there for
 * safe, so whatever came in after this would be lost without a trace when the power fails later.
 */
void node_save(struct node *node);
void node_destroy(struct node *node); /* At once, as a crash would. No job may be under way. */

void node_settle(struct node *node); /* After each event or bunch of events. */
void node_tick(struct node *node);   /* When node_next_ms() has come. */
int64_t node_next_ms(const struct node *node);

/* ---- node.c, for the other files here ---- */
void node_adopt(struct node *node, struct image *image); /* A snapshot took the place of the records. */
void node_apply(struct node *node, const struct meta_record *record);
/* After the last record. Settings of brokers that come in a row cost one look at all partitions. */
void node_take_settings(struct node *node);

/* May clients connect? Until the replicas know their roles a refusal is the best answer. */
static inline bool node_serves_clients(const struct node *node)
{
    return node->published && node->state != NODE_STOPPED;
}

/* What the metadata says of this broker alone (name -> text); NULL: nothing. */
const struct map *node_own_settings(const struct node *node, const struct image *image);

/* ---- identity.c ---- */
const char *node_cluster_id(const struct node *node); /* NULL: it belongs to none yet. */
/* Does a request come from another cluster? Then this is told as well. */
bool node_is_stranger(struct node *node, struct str cluster_id, const struct request *request);
void node_turned_away(struct node *node, struct peer *by); /* This node is the stranger. */
/* ERR_INVALID: the data directories are not of one cluster, or not of the one that was given. */
NODISCARD enum err node_check_dirs(const struct node *node, struct buf *why);
/* Once it votes, meta.properties says so: its id must not vote again without the metadata beside it (R13). */
void node_note_vote(struct node *node);
void node_join_cluster(struct node *node); /* Its metadata has told the cluster's id. */

/* What other nodes are told to connect to. */
static inline const char *node_host(const struct node *node, const struct listener *listener)
{
    return *listener->advertised ? listener->advertised : node->host_name;
}

/* ---- security.c ---- */
/* ERR_INVALID and others: `why` says which setting of SASL is wrong. */
NODISCARD enum err security_open(struct node *node, struct buf *why);
void security_close(struct node *node);
/* peer_init(), for a connection that proves who this node is wherever it has to. It goes nowhere yet. */
void node_peer_init(struct node *node, struct peer *peer, enum remote remote, const char *client_id);

/* ---- limits.c ---- */
void limits_apply(struct node *node); /* Settings of the broker may have changed. */

/* ---- lifecycle.c ---- */
void lifecycle_start(struct node *node);
void lifecycle_leave(struct node *node);
void lifecycle_applied(struct node *node); /* More metadata is there. */
void lifecycle_report_soon(struct node *node);

/* ---- enrol.c ---- */
void enrol_settle(struct node *node); /* It may append metadata. */

/* ---- first_topics.c ---- */
NODISCARD enum err first_topics_check(const struct config *config, struct buf *why);
void first_topics_begin(struct node *node); /* It serves. Only the first call counts. */
/* A client may ask for one of them before it is made. If `topic` has such a name, it gets what was said. */
void first_topics_shape(const struct config *config, struct arena *arena,
                        struct create_topics_request_topic *topic);

/* ---- bootstrap.c ---- */
bool bootstrap_wanted(
    const struct node *node); /* Has an operator formatted the directory for a new cluster? */
/* With which levels of features[] it should begin. false: he has not said. */
bool bootstrap_levels(const struct node *node, int16_t levels[FEATURES_MAX]);

/* ---- channel.c ---- */
void channel_init(struct node *node);
void channel_free(struct node *node);
void channel_follow(struct node *node); /* The leader of the quorum may have changed. */
/* Like peer_call(), and waits for a leader when there is none. */
void channel_call(struct node *node, const struct call *call, const void *request);

/* ---- colleagues.c ---- */
void peer_to_broker(struct node *node, struct peer *peer, int32_t id); /* Where it listens by now. */
void ask_broker(void *node, int32_t id, const struct call *call, const void *request); /* Or this one. */
void colleagues_free(struct node *node);

/* ---- watchman.c ---- */
void watchman_conn_closed(struct conn *conn); /* Was it a broker whose process has ended? */
void watchman_look_around(struct node *node); /* A new controller asks who is still there. */
void watchman_listen(struct node *node,
                     int64_t late_ms); /* Who is too quiet? Whenever the controller ticks. */
void watchman_free(struct node *node);

/* ---- dirs.c ---- */
bool dirs_hold_metadata(const struct node *node, const char *path);
bool dirs_any_left(const struct node *node);
void dirs_metadata_failed(struct node *node, enum err err); /* The node ends: it could break its word. */
void dirs_on_failure(struct replicas *replicas, struct log_dir *dir, enum err err);
struct log_dir *dirs_named(const struct node *node, struct str path); /* NULL: none. */
/* Which of them are cordoned, by the settings that are in force now. The controller hears of a change. */
void dirs_note_cordons(struct node *node);
void dirs_report(struct replicas *replicas); /* Which replicas have lost their disk, or got it back. */

/* ---- mend.c ---- */
void mender_init(struct node *node);
void mender_on_rot(struct replicas *replicas, struct partition *partition);

/* ---- isr_report.c ---- */
void isr_report(struct replicas *replicas);

/* ---- fetcher.c ---- */
void fetcher_on_role(struct replicas *replicas, struct partition *partition);
void fetchers_free(struct node *node);
/*
 * Is it likely that this leader is gone, and the controller about to say so? This node followed it, has lost
 * the connection and gets no other one. That is true for a quarter of a second at most, and not again before
 * the leader has answered.
 */
bool fetchers_miss(const struct node *node, int32_t leader_id);
bool fetchers_miss_any(const struct node *node);
void fetchers_readdress(struct node *node); /* Brokers may have moved. */
void fetcher_flushed(struct replicas *replicas, struct partition *partition);

#endif
