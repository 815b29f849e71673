/*
 * partition.h - one replica on this broker: its log, and its part as leader or follower.
 *
 * TURNS. What happens to a partition in one turn of the node (appends, fetches, news from the
 * controller) only marks it as touched. At the end of the turn replicas_settle() moves the watermark
 * once and wakes whoever got what he waits for. So a burst costs one round of waking, and nobody is
 * called back in the middle of his own call.
 *
 * OWNER: struct replicas. SPEC: KIP-101, KIP-207, KIP-279, KIP-320; invariants P1 to P13.
 */
#ifndef BROKER_REPLICA_PARTITION_H
#define BROKER_REPLICA_PARTITION_H

#include "broker/base/metadata/mirrors.h"
#include "broker/base/metadata/settings.h"
#include "broker/core/replica/arrivals.h"
#include "broker/core/replica/checkpoint_waits.h"
#include "broker/core/replica/figures.h"
#include "broker/core/replica/flush_marker.h"
#include "broker/core/replica/isr.h"
#include "broker/core/replica/journaling.h"
#include "broker/core/replica/retention_wait.h"
#include "broker/core/replica/traffic.h"
#include "common/list.h"
#include "protocol/list_offsets.h"
#include "protocol/record_iter.h"
#include "protocol/wire.h"
#include "storage/cold.h"
#include "storage/log_dir.h"
#include "storage/plog.h"

struct replicas;
struct compaction;
struct scrubbing;
struct mirror_copy;
struct move;
struct tiered;
struct backed_up;

/* Waits until all below `offset` is committed, or until that cannot happen here any more. */
struct commit_wait {
    struct list link; /* First. Waits stand in the order of their offsets. */
    int64_t offset;
    bool elsewhere; /* Whoever waits may find another leader, and had better look if this one is cut off. */
    void (*done)(struct commit_wait *wait, int16_t error);
};

/* Waits until the logs of all living replicas begin at `offset` or behind it. */
struct start_wait {
    struct list link; /* First. */
    int64_t offset;
    void (*done)(struct start_wait *wait, int16_t error);
};

/* Wants to know when there may be more to read: new records, or another leader. */
struct partition_watch {
    struct list link; /* First. */
    bool follower;    /* Reads to the end of the log, not just what is committed. */
    /* Not `urgent`: a follower only has to hear of a watermark some time. */
    void (*moved)(struct partition_watch *watch, bool urgent);
};

/* In search of damage all of a log is read now and then, and a part of it when it looks suspicious. */
enum scrub_kind { SCRUB_ALL, SCRUB_SUSPECT, SCRUB_KINDS };

struct scrub_turn {
    struct list link; /* First. In the scrubber's queue. */
    struct partition *partition;
    struct scrubbing *busy; /* It is its turn; NULL: it is not. */
};

enum partition_role { PARTITION_IDLE, PARTITION_LEADER, PARTITION_FOLLOWER };

/* Ways in which records are copied, each with a rate of its own: as a leader, as a follower, and to another
 * directory. */
enum copying { COPY_OUT, COPY_IN, COPY_ASIDE, COPY_KINDS };

/* Who waits for the disk: see warming.c. Chores are moves, scrubbing, and coordinators that load. */
enum warmth_kind {
    WARMTH_READERS,
    WARMTH_SEARCHES,
    WARMTH_CHORES,
    WARMTH_UPLOADS,
    WARMTH_RETENTION,
    WARMTH_COMPACTION,
    WARMTH_KINDS
};

struct warmth {
    _Atomic bool at_work;
    bool failed; /* The last helper had no descriptor: up to `until_ms` no other is sent. */
    int64_t begun_ms;
    int64_t until_ms;       /* So long these are read at once, even if the cache has not kept them: */
    int64_t tried;          /* an offset or a time, */
    struct cold_range read; /* and what came along with it. */
};

struct partition_report {             /* What a data loop leaves to the control loop: see ownership.h. */
    struct list link;                 /* In loop->reported. */
    enum err complaint;               /* For replicas_complain(). */
    int64_t suspect_from, suspect_to; /* For partition_suspect(). */
    bool reader_waits;                /* For scrubbing_hurry(). */
    bool lags, flush_stalls;          /* For partition_review_lag() and partition_review_flush(). */
    bool may_compact;
};

struct offered_batch { /* See mirrored_awaits_repeat(). */
    int64_t asked_end; /* The log's end then, plus one; 0: none. */
    int64_t base_offset;
    int32_t epoch;
    uint32_t crc;
};

struct log_moment { /* A log's last stable offset at some time. */
    int64_t stable_offset, wall_ms;
};

struct partition_mirror { /* See mirrored.h. */
    enum mirror_phase phase;
    struct offered_batch offered;
    struct mirror_copy *copy;    /* Of a leader: see mirror/copy.h. */
    struct log_moment asked;     /* When the source was last asked for the topic's configs. */
    struct log_moment cleanable; /* The last such moment that it has confirmed: see mirror/cleanable.c. */
    bool ranges_removed;         /* The last compaction_remove() has ended well. */
};

struct partition_assignment { /* See assignment.h. */
    struct list link;         /* In one of the lists of struct assignments, or in none. */
    bool
        is_absent; /* The metadata has a directory for it, and no log was found. None is created meanwhile. */
    _Atomic bool is_durable; /* Its own directory and topic id are. */
    bool is_told;            /* Its directory was reported, and the metadata does not show that yet. */
    enum arrival arrival;    /* As of the start, until the metadata has its directory. */
};

struct partition {
    struct replicas *replicas;
    struct log_dir *dir;
    struct plog *log; /* NULL: offline. */
    bool damaged;     /* Offline since its records are rotten; it may start over as a follower. */
    bool waiting;     /* Offline since there was no room, or no descriptor: opened when there is. */
    bool replaced;    /* It was offline, and no disk of this process had it. */
    bool was_current; /* Until it was dropped: see aside_is_current(). */
    bool dropped;     /* Deleted or reassigned while this broker was down: see strays.h. */
    bool is_new;      /* Then it is to be begun, and not opened. */
    bool created;     /* This process has created its directory, and it replaces no other log. */
    bool outdated;    /* Compaction on other replicas has not waited for its log: see renewal.c. */
    uint64_t number;  /* Unique: tells a job whether its partition is still the same. */
    char *topic;
    char *home;             /* The topic's name on the disk, which follows `topic`: see renames.h. */
    const char *other_home; /* Its directory is getting this name, or has just lost it; NULL: neither. */
    bool is_deleted;        /* Its topic is, and can be undeleted. Retention and compaction pause. */
    struct uuid topic_id;
    int32_t index;
    struct topic_traffic *traffic; /* Of the topic. */
    enum partition_role role;
    struct meta_partition state; /* As the metadata has it. */
    struct isr isr;              /* Of a leader; its watermark holds for followers too. */
    bool configured;             /* The settings in force are here, and the log has its own: */
    int32_t max_message_bytes;
    int32_t record_max; /* max.decompressed.message.bytes */
    bool keys_required, append_time, durable;
    uint8_t validation;                     /* See metadata/validation.h; 0: schema ids are not validated. */
    bool registry_managed;                  /* schema.registry.managed: clients may not write. */
    bool proves_old, proves_fresh;          /* log.scrub.on.read */
    int64_t flush_messages, flush_after_ms; /* Of one that is not `durable`. */
    int64_t before_max_ms, after_max_ms;
    int codec; /* -1: the producer's. */
    int32_t codec_level;
    bool throttled[COPY_KINDS];
    bool moves_in; /* The balancer is moving it here, and it is not in sync yet: see moving.h. */

    struct list waits;       /* struct commit_wait */
    struct list start_waits; /* struct start_wait */
    struct list watches;     /* struct partition_watch */
    bool observed;           /* The control loop may have something in `start_waits`. */
    int loop;                /* The number of its owner. */
    int pins;                /* See partition_pin(). Atomic. */
    uint64_t first_number;   /* What `number` was at first. */
    uint32_t rank;           /* See replicas_draw_rank()... */
    bool ranked;             /* ...once the metadata has told of it. */
    bool internal;           /* It is the coordinators' or the schema registry's. */
    bool on_control;         /* The control loop always owns it. */
    const struct log_dir
        *_Atomic failed_dir; /* Its owner has seen this one fail: see partition_fail_dir(). */
    struct partition_report report;
    struct published_figures published;
    struct list owned;   /* In the `partitions` of its data loop. */
    bool may_compact;    /* Its data loop has reported that compaction may be due. */
    struct list touched; /* In replicas->touched, or its data loop's. */
    bool is_touched;
    int64_t seen_end; /* End of the log when watches were last woken. */
    int64_t seen_stable, seen_start;
    struct warmth warmth[WARMTH_KINDS];
    int64_t looked_base, looked_end; /* Of the last segment at the last lookout_log(). */
    bool owes_roll; /* Its leader has deleted all of its records, and they still share a segment with the
                       next. */
    struct flush_marker flush_marker;
    struct journal_run journal_run;
    struct journal_copies journal_copies;
    bool flushing;
    _Atomic bool awaits_first_flush; /* It was opened with records that may have been acknowledged, beyond
                                        the recovery point. */
    int64_t flush_ms;                /* Not before: there was no room for what a flush needs. */
    int64_t flushed_end;             /* On disk, when `durable`. */
    int64_t noted_point;     /* The highest recovery point that this process has put into a checkpoint. */
    int64_t flushing_ms;     /* When the last flush began. */
    int64_t flushed_ms;      /* When all of it was last on its way there. */
    int64_t noted_watermark; /* As of the last look by the clock. */
    int64_t old_watermark; /* By the checkpoint, when the log was opened: so much is committed, though perhaps
                              not these records. 0: the log has gone on since. */
    bool stuck;            /* Nothing is committed any more, and no controller answers this broker. */
    int64_t retry_ms;      /* Not before: the controller refused a change of the ISR. */
    struct list pending_isr; /* In the queue for the controller. */
    bool isr_queued;
    void *fetcher; /* Of a follower: who fetches for it. */
    struct partition_assignment assignment;
    struct follower_checkpoint checkpoint;
    struct partition_mirror mirror;
    struct retention_wait retention_wait;
    struct tiered *tier;           /* See tiered.h; NULL: the topic does not use tiered storage. */
    struct backed_up *backup;      /* See backed_up.h; NULL: the topic is tiered, or has no backup. */
    struct compaction *compaction; /* Under way; NULL: none. */
    struct move *move;             /* To another directory; NULL: none. */
    int64_t compact_ms;            /* Not before: the last attempt failed. */
    char *former;                  /* Where the log lies that this one replaces (aside.h); NULL: nowhere. */

    struct scrub_turn scrub_turns[SCRUB_KINDS];
    int64_t scrubbed_ms;              /* When all was read through last, plus one; 0: not by this process. */
    int64_t scrub_quiet_ms;           /* Until then it is not told again that it cannot be. */
    int64_t suspect_from, suspect_to; /* Offsets that are to be read at once; the same: none. */
};

/* What a leader may count on of its own log. */
int64_t partition_own_end(const struct partition *partition);
/* Since when its records have waited for a sync that is under way; INT64_MAX: they wait for none. */
int64_t partition_sync_began_ms(const struct partition *partition);
/* The high watermark for the checkpoint: no power failure puts other records below it. */
int64_t partition_safe_watermark(const struct partition *partition);
/* First offset that readers of committed transactions may not see. */
int64_t partition_stable_offset(const struct partition *partition);
/* Where the latest log of all living replicas begins. The leader knows. */
int64_t partition_low_watermark(const struct partition *partition);
/* Has its directory failed, even if only its owner knows so far? */
static inline bool partition_dir_failed(const struct partition *partition)
{
    return partition->dir->failed || partition->failed_dir == partition->dir;
}

void partition_touch(struct partition *partition);
/* Something is wrong with the records in [from, to): they are looked at soon (scrubbing.c). */
void partition_suspect(struct partition *partition, int64_t from, int64_t to);
/* A slice of it has not passed (storage/proof.h). Yields the error for a reader who gets nothing. */
struct proof;
int16_t partition_fail_proof(struct partition *partition, const struct proof *proof);
int16_t partition_proof_error(const struct partition *partition, enum err err); /* That error alone. */
/* Are there damaged records in its log that only come back with all the others? */
bool partition_is_worthless(const struct partition *partition);

/* Is this broker its leader, and does the caller know the epoch? -1: he does not say. */
int16_t partition_check_leader(const struct partition *partition, int32_t leader_epoch);
/* The same for the control loop, without a pause. */
int16_t partition_peek_leader(const struct partition *partition, int32_t leader_epoch);

/* ---- review.c ---- */

/*
 * What is to be found out of a batch record by record, and what the topic's own compression makes of it. That
 * can take long, and needs nothing but this: so a helper thread can do it before the batch is appended.
 */
struct review {
    const struct record_batch *batch;
    struct record_rules rules;
    int codec; /* Of the topic; -1: the producer's. */
    int32_t codec_level, size_max;
    uint8_t validation; /* The partition's, if the caller has seen to that. */
    struct record_report report;
    struct buf repacked; /* Empty: the batch stays as it is. */
};

/* The settings that are in force now count. Both are borrowed until the end of the review. */
void review_begin(struct review *review, const struct partition *partition, const struct record_batch *batch,
                  int64_t wall_ms);
/* false: it would take longer than to unpack `most` bytes, and nothing is known yet. Never of all that
 * BATCH_UNPACKED_MAX allows. */
bool review_work(struct review *review, size_t most);
size_t review_cost(const struct review *review); /* Of one that went well: like unpacking so many bytes. */
void review_end(struct review *review);

/* ---- append.c ---- */

struct append_result {
    int64_t base_offset, append_time; /* The latter -1 unless the topic stamps. */
    int64_t start_offset;
    int64_t wait_offset; /* acks=all is fulfilled once all below is committed. */
    int64_t newcomer;    /* A producer that was not known here; -1: it was, or has no id. */
    struct bad_records bad;
    const char *reason;
    size_t size;   /* What the log has grown by. */
    enum err disk; /* Why it has not. */
};

struct append_how {
    bool all;                    /* acks=all: refuse when there are too few replicas in sync. */
    bool internal;               /* The broker's own records: coordinators, end markers. */
    bool promotes;               /* A marker that the promotion of a mirrored partition writes. */
    bool in_turn;                /* A producer of whom nothing is known may begin with it. */
    const struct review *review; /* Of this batch, if there has been one. */
    int64_t now_ms, wall_ms;
};

/* Takes one batch in; its header is changed in place. Yields Kafka's error code. */
int16_t partition_append(struct partition *partition, const struct append_how *how, uint8_t *data,
                         size_t size, struct append_result *result);
/* The same in two steps. The second follows also on an error. */
int16_t partition_write(struct partition *partition, const struct append_how *how, uint8_t *data, size_t size,
                        struct append_result *result);
void partition_written(struct partition *partition, const struct append_result *result);
void partition_wait(struct partition *partition, struct commit_wait *wait); /* For its owner. */

/* ---- warming.c ---- */

/* Would it take the disk to find `offset`, which is in the log, and to read `bytes` there? Then a helper is
 * at work. */
bool partition_is_cold(struct partition *partition, int64_t offset, int64_t bytes, int64_t now_ms);
/* The same for who has a timer and no watch: when to ask again; 0: he can read. */
int64_t partition_cold_wait_ms(struct partition *partition, int64_t offset, int64_t bytes);
/* An upload looks again only in its next pass, by when a chore would have taken its place. */
bool partition_upload_is_cold(struct partition *partition, int64_t offset);
/* The same for the timestamp of a struct offset_want. */
bool partition_time_is_cold(struct partition *partition, int64_t timestamp, int64_t now_ms);
/* The same for the times by which compaction is due. */
bool partition_dirt_is_cold(struct partition *partition);
/* Up to which offset retention needs no disk. For the rest partition_retain() is called again. */
int64_t partition_warm_ages(struct partition *partition, int64_t wall_ms);
/* Watches are told in a later loop iteration, as after a wait for the disk. */
void partition_wake_readers_soon(struct partition *partition);

/* ---- read.c ---- */

struct read_want {
    int64_t offset;
    int32_t leader_epoch;  /* That the reader knows; -1: none. */
    int32_t last_epoch;    /* Of the reader's last record, for KIP-595's check; -1: none. */
    int32_t replica_id;    /* Of a follower; -1: a consumer; -2: a debugger that reads any replica. */
    int64_t replica_epoch; /* Of the follower's registration; -1: not told. */
    int64_t replica_start; /* Where the follower's log begins. */
    int32_t max_bytes;
    int8_t disk_speed;   /* A follower's enum disk_speed, as it was received. */
    bool any_replica;    /* A consumer that may read from followers (KIP-392). */
    bool committed_only; /* read_committed */
    bool whole_batch;
    bool full;     /* A follower without room: he only tells and hears where logs begin. */
    bool inspects; /* The node itself is going to read what he gets. */
    bool bare;     /* Without a list of aborted transactions: see partition_aborted(). */
    bool unsent;   /* What the last read found was not sent, so asking again is no sign of damage. */
};

struct read_result {
    int16_t error;
    int64_t high_watermark, stable_offset, start_offset;
    struct plog_slice slice;
    bool more;     /* There is something at this offset, whether it fitted or not. */
    bool unproved; /* The slice has to pass a proof before anybody gets it: storage/proof.h. */
    bool cold;     /* Nothing was read. Watches are told when it is worth another try. */
    bool remote;   /* It comes from the object store. */
    bool diverged;
    struct epoch_start common;
    aborted_list aborted; /* To be freed. */
};

void partition_read(struct partition *partition, const struct read_want *want, int64_t now_ms,
                    struct read_result *result);
/* The same for a consumer's Fetch, without the empty batches that it could fail on: see read_empty.c. */
void partition_read_records(struct partition *partition, const struct read_want *want, int64_t now_ms,
                            struct read_result *result);
/* Appends the aborted transactions with records in [from, to), as they ended. */
NODISCARD enum err partition_aborted(struct partition *partition, int64_t from, int64_t to,
                                     aborted_list *found);

struct offset_want {
    int64_t timestamp;
    int32_t leader_epoch;
    int32_t replica_id;
    bool committed_only;
};
/* P5: a new leader may not know yet how much was committed. */
bool partition_is_unsure(const struct partition *partition);
int16_t partition_find_offset(struct partition *partition, const struct offset_want *want,
                              struct plog_time *found);
int16_t partition_end_of_epoch(struct partition *partition, int32_t leader_epoch, int32_t epoch,
                               struct epoch_start *end);

/* ---- throttle.c ---- */

/* For how long this copy has to wait, since others of its kind have used the rate up; `reader`: who gets it.
 * Whoever is in sync need not, or he would not stay so. */
int64_t partition_copy_wait_ms(struct partition *partition, enum copying kind, int32_t reader);
void partition_copied(struct partition *partition, enum copying kind, int64_t bytes);

/* ---- follow.c ---- */

/* How much of `data`, which was read carefully, is whole batches that can be believed. */
NODISCARD enum err batches_whole(const uint8_t *data, size_t size, size_t *whole);

/* All records go, and those that come begin at `offset`, like the leader's. */
NODISCARD enum err partition_begin_at(struct partition *partition, int64_t offset);

struct intake {          /* Of what the leader has sent. */
    const uint8_t *data; /* Batches; the last may be cut short. */
    size_t size;
    int64_t leader_watermark, leader_start;
    size_t taken_size; /* What the log has grown by. */
    int64_t taken_count;
    bool ask_again;   /* See mirrored_awaits_repeat(). */
    bool awaits_disk; /* It has to ask again because the log is not ready to roll. */
};

/* The log takes them in. ERR_CORRUPT: they are damaged. */
NODISCARD enum err partition_copy(struct partition *partition, struct intake *intake, int64_t now_ms);
void partition_follow(struct partition *partition, const struct intake *intake); /* If that went well. */

#endif
