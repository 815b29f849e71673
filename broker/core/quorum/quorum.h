/*
 * quorum.h - the metadata log of this node and its place in the quorum.
 *
 * Joins the pure rules of raft/ with a log on disk and with Kafka's requests. Everybody has a copy of the
 * log: voters vote and count, observers (brokers that are no controllers) only follow.
 *
 *   quorum_open.c   the beginning, also with damaged metadata, and the end
 *   safety_check.c  the calls of the checks in safety/
 *   quorum.c        the turn: write down, send, apply what is committed, start and end a controller
 *   applying.c      committed records reach the image; spare_image.c keeps a second one on a standby
 *   quorum_state.c  the file with the epoch and the vote; state_writer.c writes it
 *   quorum_rpc.c    Vote, BeginQuorumEpoch, EndQuorumEpoch and DescribeQuorum, both ways
 *   quorum_fetch.c  the follower's fetches and the leader's answers
 *   leader_probe.c  a follower detects a leader that hangs
 *   snapshot.c      metadata as a file, so that the log can be cut; snapshot_fetch.c gets the leader's
 *   quorum_seek.c   finding the quorum again when its members were replaced meanwhile
 *   quorum_scrub.c  what of all that has rotted on the disk, or was removed
 */
#ifndef BROKER_QUORUM_QUORUM_H
#define BROKER_QUORUM_QUORUM_H

#include "broker/base/metadata/kraft_records.h"
#include "broker/base/net/conn.h"
#include "broker/base/net/peer.h"
#include "broker/core/cluster/view.h"
#include "broker/core/quorum/channel.h"
#include "broker/core/quorum/leader_probe.h"
#include "broker/core/quorum/quorum_stats.h"
#include "broker/core/quorum/safety_check.h"
#include "broker/core/quorum/spare_image.h"
#include "broker/core/quorum/state_writer.h"
#include "raft/raft.h"
#include "storage/plog.h"

/* Kafka's id of __cluster_metadata. */
extern const struct uuid METADATA_TOPIC_ID;

struct quorum_peer {
    struct peer peer;
    struct quorum *quorum;
    int32_t id;                 /* -1: a bootstrap server that has not said who it is. */
    struct quorum_server place; /* Where it is looked for. */
    struct quorum_server given; /* Where the configuration says that it listens; port 0: nothing. */
};

struct quorum_wait {         /* Wants a record to be committed, and perhaps known to all living brokers. */
    struct list link;        /* First. */
    int64_t offset;          /* One past the record. */
    int32_t epoch;           /* Under which it was appended: another leader may not have it. */
    int64_t spread_until_ms; /* How long to wait for the others to know; 0: not at all. */
    void (*done)(struct quorum_wait *wait, bool committed);
};

struct metadata_snapshot {
    int64_t offset; /* One past the last record that is in it; 0: there is none. */
    int32_t epoch;
};

struct voter_set {
    int64_t offset; /* Of its record in the log; -1: the snapshot has it. */
    size_t count;
    struct raft_voter voters[QUORUM_SERVERS_MAX];    /* Of each only id and directory... */
    struct quorum_server places[QUORUM_SERVERS_MAX]; /* ...and where it listens. */
};

struct quorum_scrubber {
    struct timer timer; /* For the next piece, or the next time. */
    struct look *busy;  /* NULL: nothing is being read. */
    int64_t begun_ms;   /* When it last was from the beginning, plus one. */
    bool suspicious;    /* Somebody could not use what he was given, so it is read before its time. */
    struct map given;   /* Node id -> the offset from which on it last got records, plus one. */
    size_t damaged;     /* Places that were found and are not mended yet... */
    bool snapshot_rotten;
    bool made_way;      /* ...and for which another node leads. */
    int64_t lookout_ms; /* When to look next whether the files are there. */
};

/* How the rest of the node hears of metadata. Each is called on the node's thread, with `owner`. */
struct quorum_hooks {
    void *owner;
    void (*apply)(void *owner, const struct meta_record *record); /* A committed record. */
    void (*adopt)(void *owner, struct image *image); /* A snapshot replaces view->image; takes `image`. */
    void (*take_settings)(void *owner);              /* After each look for committed records... */
    void (*on_applied)(void *owner);                 /* ...and then this, if there were any. */
    void (*on_leader)(void *owner, int32_t id, int32_t epoch);
    /* A fetch has arrived at the leader, or a response from it; `id` is what the sender claims. */
    void (*on_contact)(void *owner, int32_t id);
    void (*on_resigned)(void *owner, int32_t id); /* The leader itself says that it no longer leads. */
};

enum {
    UNAPPLIED_FETCH_DELAY_MS = 100
}; /* So long a follower does not fetch while it cannot apply records. */

struct quorum {
    struct runtime *runtime;
    struct cluster_view *view;
    struct log_dirs *log_dirs;
    struct peers *node_peers;
    struct replicas *replicas;
    const struct safety_check *const *checks; /* They end with NULL. */
    struct safety *safety;                    /* Their state, which the quorum does not read. */
    struct quorum_hooks hooks;                /* This and the pointers are set before quorum_open(). */

    char *dir;
    struct plog *log;
    struct raft raft;
    VEC(struct quorum_peer *) peers;  /* First those of the configuration; see quorum_forget_peers(). */
    VEC(struct voter_set) voter_sets; /* Of the log, oldest first. */
    bool asking;                      /* This node has asked for a change of the voters... */
    int64_t ask_ms;                   /* ...and does not ask again before. */
    struct peer probe;                /* To the one who is to become a voter. */
    bool told_of_disk;                /* That the quorum knows this node by another directory. */
    bool left;                        /* It has asked for its own removal, in order to come back. */
    bool has_voted;                   /* This process has been a voter. */
    bool has_others;                  /* There were other voters when this node last ended. */
    bool place_known;                 /* `peers` has where this very node listens, by its own account. */
    bool names_only_itself;           /* This controller's config names no other. */
    bool is_accepted;                 /* The leader has served a fetch of this process, or it has led. */
    enum raft_role seen_role;         /* As of the end of the last turn. */
    int32_t seen_epoch;
    int64_t seen_watermark, seen_end;
    int64_t unapplied_ms; /* Since when committed records wait for a late data loop, plus one; 0: none do. */
    int64_t told_watermark; /* The leader's own, which may be far beyond the end of this log. */
    bool flushing, controller_due;
    bool change_due;           /* It leads, and the first record of its epoch is still to be written. */
    struct fetching *fetching; /* The question for records that counts; NULL: none is under way. */
    int64_t portion;     /* Bytes that the next one asks for; 0: the least. See quorum_note_portion(). */
    struct map known;    /* Node id -> the watermark that it has heard of, plus one. */
    struct map racks;    /* Voter's id -> the rack in its last fetch, as an owned text. */
    int64_t saved_flush; /* What the state file says is on the platter. */
    struct state_writer writer;
    int64_t flushing_ms;      /* When the last flush of the log began. */
    int64_t flush_ms;         /* Not before: there was no room for what a flush needs. */
    struct timer timer;       /* Raft's. */
    struct timer fetch_timer; /* The pause after a failure. */
    int64_t fresh_ms;         /* What the leader said last was so then, or later. */
    int64_t lost_ms;          /* When to say that no leader is known. */
    int64_t knocked_ms;       /* raft.heard_ms when a broken connection to the leader was last followed up. */
    struct list fetches;      /* Followers' requests that wait for records. */
    struct list waits;        /* struct quorum_wait */
    struct metadata_snapshot snapshot;
    bool making_snapshot;
    int64_t snapshot_ms;       /* Not before is there another attempt: the last one failed. */
    int64_t snapshot_bytes;    /* The log may grow so much before there is a new one. */
    int64_t made_bytes;        /* Of the last one that this process has written. */
    struct incoming *incoming; /* A snapshot that is being fetched; NULL: none. */
    struct map latecomers;     /* Node id -> until when it counts as catching up by this node's snapshot. */
    int next_server;           /* Whom an observer without a leader asks next. */
    int64_t seek_ms;           /* When to ask somebody else who leads: */
    size_t next_told;          /* first the peers, then... */
    VEC(struct quorum_server) brokers;
    struct peer guide; /* One of them. */
    struct quorum_scrubber scrubber;
    struct quorum_stats stats;
    struct controller *controller; /* NULL: this node is not the active one. */
    struct timer controller_timer;
    struct spare_image spare;
    struct timer replay_timer; /* It is set between two slices of the log that a starting follower applies. */
    struct timer
        backlog_timer;         /* Ends the delay of a fetch for replicas that are being created or deleted. */
    struct balancer *balancer; /* It exists while `controller` does. */
    struct timer balancer_timer;
    struct channel channel;
    struct leader_probe leader_probe;
    struct voter_removal *removal;
    struct voter_checks *voter_checks;
    struct list knocks;  /* In watchman.c. */
    bool has_had_leader; /* This process has followed a leader, or has been the controller. */
    struct {
        int64_t look_ms, ask_ms; /* Not before. */
        int64_t agreed_ms;       /* When it was last registered... */
        int in_a_row;            /* ...and how often, each soon after the other. */
        int64_t listening_ms;    /* Since when it leads... */
        int32_t epoch;           /* ...in this epoch... */
        size_t voter_count;      /* ...so many. */
    } enrol;
};

NODISCARD enum err quorum_open(struct quorum *quorum, const char *dir, struct buf *why);
void quorum_start(struct quorum *quorum);
void quorum_close(struct quorum *quorum);
void quorum_settle(struct quorum *quorum);

/* In this very turn another leader may have made itself known. Records would carry his epoch. */
bool quorum_still_leads(const struct quorum *quorum);
/*
 * Appends what the controller has decided. true: this, or what it was based on, is not committed yet, or this
 * node leads no more and nothing counts; quorum_wait_for() tells. *end is one past it.
 */
bool quorum_append_decided(struct quorum *quorum, int64_t *end);
void quorum_wait_for(struct quorum *quorum, struct quorum_wait *wait, int64_t offset, int64_t spread_ms);

/* Does it know what was so a moment ago? One that slept or is cut off does not know who leads meanwhile. */
bool quorum_is_fresh(const struct quorum *quorum);
int64_t quorum_fresh_until_ms(const struct quorum *quorum); /* If it hears nothing more. */

struct quorum_server *quorum_server_of(struct quorum *quorum, int32_t id);
struct quorum_peer *quorum_peer_of(struct quorum *quorum, int32_t id);
/* Learns where a controller listens; not where this node does, if its settings say that. */
void quorum_learn(struct quorum *quorum, int32_t id, struct str host, int port);
/* Of controllers that have left. At the end of a turn only: nobody may be in the middle of a reply of theirs.
 */
void quorum_forget_peers(struct quorum *quorum);

/*
 * Sends a fetch without a replica id and an epoch. It changes nothing in a quorum, but shows who this process
 * is and that it has metadata. Nothing is sent while another request is in flight on `peer`, the connection
 * to `to`, which may be NULL.
 */
void quorum_introduce(struct quorum *quorum, struct peer *peer, const struct quorum_peer *to);

/* ---- requests that come in; each answers in its own time ---- */
void quorum_on_vote(struct quorum *quorum, struct request *request);
void quorum_on_begin(struct quorum *quorum, struct request *request);
void quorum_on_end(struct quorum *quorum, struct request *request);
void quorum_on_describe(struct quorum *quorum, struct request *request);
void quorum_on_fetch(struct quorum *quorum, struct request *request);
void quorum_on_fetch_snapshot(struct quorum *quorum, struct request *request);
const char *quorum_own_rack(const struct quorum *quorum); /* Empty: it has none. */
/* A broker is asked for metadata, which it does not serve: it says who does. */
void quorum_on_seek(struct quorum *quorum, struct request *request);

void quorum_on_add_voter(struct quorum *quorum, struct request *request);
void quorum_on_remove_voter(struct quorum *quorum, struct request *request);
void quorum_on_update_voter(struct quorum *quorum, struct request *request);

/* ---- voters.c, voters_ask.c ---- */
/* A batch stands in the log, or (offset -1) in the snapshot: it may change who votes. */
void voters_note(struct quorum *quorum, const struct record_batch *batch, int64_t offset);
bool voters_have(const struct quorum *quorum, int32_t id); /* In the last set of the log. */
int voters_index(const struct voter_set *set, int32_t id); /* -1: it is not in there. */
bool quorum_same_place(const struct quorum_server *a, const struct quorum_server *b);
void voters_cut(struct quorum *quorum, int64_t end);
NODISCARD enum err voters_scan(struct quorum *quorum);
/* Adds the record of the set that counted below this offset, if the log has one. */
void voters_add_record(struct quorum *quorum, struct batch_writer *writer, int64_t below);
void voters_add_first(struct quorum *quorum, struct batch_writer *writer); /* Of a new quorum. */
/* Why this RemoveRaftVoter request is invalid or comes at the wrong time; NULL: `next` is the set after it.
 */
const char *voters_without(struct quorum *quorum, const struct request *request, struct voter_set *next,
                           int16_t *error);
/* Each of these two responds to an AddRaftVoter or RemoveRaftVoter request. */
void voters_change(struct quorum *quorum, struct request *request, const struct voter_set *set, bool wait);
void voters_reply(struct request *request, int16_t error, const char *why);
void voters_complete(struct quorum *quorum);
void voters_settle(struct quorum *quorum);
void voters_ask(struct quorum *quorum); /* To be taken in, or for its new address, if there is a reason. */
/* Why this controller is not ready: the quorum counts on a vote that it cannot give. NULL: it is. */
const char *voters_vote_problem(const struct quorum *quorum);
/* It could not be reached. The set of voters and the configuration may name different places for it. */
void voters_look_elsewhere(struct quorum *quorum, struct quorum_peer *peer);

/* ---- inside ---- */
void quorum_add_control(struct quorum *quorum, struct batch_writer *writer, enum control_type type,
                        const struct wire_message *message, const void *body);
void quorum_append_control(struct quorum *quorum, struct batch_writer *writer);
void quorum_brief_controller(struct quorum *quorum); /* Gives the active one the time and the voters. */
void quorum_brief_time(const struct quorum *quorum); /* Only the time. */
void quorum_on_controller_timer(struct timer *timer);
/* Once it votes, meta.properties says so: its id must not vote again without the metadata beside it (R13). */
void node_note_vote(struct quorum *quorum);
void enrol_settle(struct quorum *quorum);          /* It may append metadata. */
void quorum_send_all(struct quorum *quorum);       /* Empties raft's outbox. */
void quorum_fetch_next(struct quorum *quorum);     /* If this node follows and is not fetching. */
void quorum_pause_fetching(struct quorum *quorum); /* For controller.quorum.retry.backoff.ms. */
void quorum_seek(struct quorum *quorum);           /* If no leader has been known for a while. */
/* An answer to a question of `asked_ms` has brought `bytes` of records or of a snapshot. */
void quorum_note_portion(struct quorum *quorum, int32_t bytes, int64_t asked_ms);
/* How many bytes to ask for next; not more than that option says. */
int32_t quorum_portion(const struct quorum *quorum, const char *most_key);
void quorum_answer_fetches(struct quorum *quorum); /* Those that have got what they wait for. */
/* After a short pause timers are put off (common/timers.h), but followers are already probing. */
void quorum_answer_overdue(struct quorum *quorum);
void quorum_answer_all(struct quorum *quorum); /* Also those without news, so that followers fetch again. */
void quorum_drop_fetches(struct quorum *quorum);
struct buf quorum_state_text(const struct raft *raft, int64_t flushed); /* The caller frees it. */
void quorum_state_path(const struct quorum *quorum, char path[SEGMENT_PATH_MAX]);
/* ERR_MISSING: this directory has never been part of a quorum, or the file is lost. ERR_CORRUPT: nobody knows
 * what it has promised. */
NODISCARD enum err quorum_load_state(struct quorum *quorum, struct raft_durable *durable);
/* The directory of the voter with this node's id, as that file lists it. Zero: it does not. */
struct uuid quorum_state_own_directory(const struct quorum *quorum);
/* The log in `dir` is on the platter up to `offset`. On any thread. */
void quorum_note_flushed(struct disk *disk, const char *dir, int64_t offset);
int64_t quorum_flushed(const struct quorum *quorum); /* As far as the last process knew. */
NODISCARD enum err quorum_forget_flushed(struct disk *disk, const char *dir); /* On any thread. */
void quorum_flush(struct quorum *quorum);
void quorum_caught_up(struct quorum *quorum); /* It has all that the leader has. */
/* The latest good one, at the start. An error: it may be good, and could not be read. */
NODISCARD enum err snapshot_load(struct quorum *quorum);
void snapshot_make_if_due(struct quorum *quorum);
void snapshot_remove_garbage(struct quorum *quorum); /* The files that a snapshot has replaced. */
/* The leader hears who needs its snapshot, and how far he has come in the log behind it. */
void snapshot_note_fetch(struct quorum *quorum, const struct raft_fetch *fetch,
                         const struct raft_fetch_answer *answer);
void snapshot_path(const struct quorum *quorum, struct metadata_snapshot id, char path[SEGMENT_PATH_MAX]);
void snapshot_make_now(struct quorum *quorum); /* Waits for the disk. Not while another one is under way. */
/* An empty file for one that is to come, which the caller owns. NULL: the log says why not. */
struct file *snapshot_open_part(struct quorum *quorum, struct metadata_snapshot id);
struct snapshot_content {
    struct image *image;    /* NULL: it has not been decoded. */
    struct buf first_batch; /* It names the voters. */
};
/* Any thread may call it. After an error `content` is empty. */
NODISCARD enum err snapshot_decode(const struct buf *bytes, struct metadata_snapshot id,
                                   struct snapshot_content *content);
void snapshot_content_free(struct snapshot_content *content);
/*
 * All of it is in that file, and takes the place of this node's log and image. The file is read unless
 * `content` has an image. The caller frees `content`.
 */
NODISCARD enum err snapshot_install(struct quorum *quorum, struct metadata_snapshot id, struct file *file,
                                    struct snapshot_content *content);
enum { SNAPSHOT_PART_MS = 10000 }; /* So long a piece may take. */
void snapshot_fetch(struct quorum *quorum, struct metadata_snapshot id);
void snapshot_fetch_settle(struct quorum *quorum); /* Installs a complete one, if all loops can be paused. */
bool snapshot_fetch_is_decoding(const struct quorum *quorum); /* This node fetches nothing meanwhile. */
void snapshot_fetch_forget(struct quorum *quorum);
void quorum_scrub_start(struct quorum *quorum);
void quorum_scrub_stop(struct quorum *quorum);
void quorum_scrub_settle(struct quorum *quorum);
/* At the end: what was removed is put back, or the node fails. */
void quorum_last_look(struct quorum *quorum);
void quorum_scrub_given(struct quorum *quorum, int32_t id, int64_t offset); /* Another node gets records. */
bool quorum_wants_snapshot(const struct quorum *quorum); /* In the place of what is damaged, and now. */

void quorum_check(const struct quorum *quorum); /* Its invariants; see node_check(). */

#endif
