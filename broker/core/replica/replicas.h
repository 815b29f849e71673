/*
 * replicas.h - all partitions of this broker and the directories they live in.
 *
 * It opens, creates and removes replicas as the metadata says, hands each its role, and does the regular
 * work: checkpoints, retention, flushes, watching for followers that fell behind.
 *
 * TOPIC IDS. A directory belongs to a topic's id, not to its name (KIP-516): what a deleted and created
 * again topic left behind is renamed before it could be taken for new data, and removed later.
 */
#ifndef BROKER_REPLICA_REPLICAS_H
#define BROKER_REPLICA_REPLICAS_H

#include "broker/base/loop/loops.h"
#include "broker/core/replica/assignment.h"
#include "broker/core/replica/backlog.h"
#include "broker/core/replica/cluster_time.h"
#include "broker/core/replica/moving.h"
#include "broker/core/replica/partition.h"
#include "broker/core/replica/renames.h"
#include "broker/core/replica/shared_rate.h"
#include "common/timers.h"

struct garbage { /* A renamed file or directory that waits for its removal. */
    char *path;
    int64_t due_ms;
};

struct scrubber { /* Reads one log at a time. */
    struct replicas *replicas;
    enum scrub_kind kind;
    struct list queue;      /* struct scrub_turn */
    struct scrubbing *busy; /* NULL: it waits for the next one to be due. */
    struct timer timer;
    int64_t hurries_until_ms; /* See scrubbing_hurry(); 0: it never has... */
    uint64_t found_before;    /* ...and so many places were found when it last began to. */
};

enum { RANKED_LEADERS = 256 };
enum { PARTITION_NAME = 300 }; /* Room for TOPIC-NUMBER. */

struct partition_key { /* Of replicas->partitions. */
    struct uuid id;
    int32_t index;
};

struct unclaimed { /* A directory that a start found and did not take as a replica: see strays.h. */
    struct log_dir *dir;
    char *name;
    int32_t topic_size, index;
    struct uuid topic_id; /* Zero: it has none. Otherwise a directory of another name has the same. */
};

struct asides { /* Records that are kept instead of being erased: see aside.h. */
    VEC(struct aside *) list;
    size_t unreviewed;    /* So many of the list are left for the current round of aside_review(). */
    struct map tasks;     /* struct partition_key -> struct aside_task. */
    int64_t copying_size; /* The bytes that their running jobs write. */
};

struct regular_pass { /* Over all partitions, once a second and in slices. */
    size_t at;        /* For map_next(); 0: none is in progress. */
    int64_t start_ms;
    size_t producers; /* Of the partitions visited so far. */
    bool slept;       /* The process was paused, so followers only seem to lag. */
    bool cut_off;     /* No controller has answered for a session timeout. */
};

struct replicas {
    struct env *env;
    struct timers *timers;
    struct loops *loops; /* NULL: there is only one. */
    const struct logger *logger;
    struct settings *settings; /* The node's; its image moves on. */
    int32_t node_id;
    int64_t broker_epoch;        /* Of this life; -1: not registered yet. */
    _Atomic int64_t answered_ms; /* When the controller last answered this broker's report. */
    VEC(struct log_dir *) dirs;
    struct log_dir *dir_apart; /* Of the metadata alone; NULL: that is in one of those. */
    struct map partitions;     /* Topic id and index -> struct partition. */
    struct backlog backlog;
    struct renames renames;
    struct assignments assignments;
    struct traffics traffics;
    uint32_t ranks[RANKED_LEADERS]; /* Partitions of the cluster by preferred leader: see ownership.h. */
    struct list touched;
    struct list isr_queue; /* Partitions whose ISR should change. */
    struct map
        wanted_dirs;    /* "NAME-N" -> the directory where that replica should be, if anybody has said so. */
    struct map futures; /* Path -> directory: what tells of a move until it has begun anew. */
    struct timer regular, retention;
    struct regular_pass pass;
    struct timer compaction;       /* Looks for logs that should be compacted. */
    struct timer compaction_retry; /* The same, when a late loop has stopped. */
    struct list compactions;       /* That are under way. */
    struct scrubber scrubbers[SCRUB_KINDS];
    uint64_t scrubbed_bytes;        /* So far... */
    uint64_t rot_found, rot_mended; /* ...and how many damaged places there were, or are good again. */
    uint64_t records_cut;           /* From the ends of followers, as their leaders did not have them. */
    uint64_t slow_flushes;          /* That were awaited for a second or more. */
    _Atomic uint32_t speed_changes; /* How often the enum disk_speed of a log directory has changed. */
    int64_t lag_ms;
    struct shared_rate copying[COPY_KINDS]; /* Of the replicas that are throttled. */
    struct moves_in moves_in;
    VEC(struct garbage) garbage;
    struct asides asides;
    struct waiting_groups waiting_groups;
    VEC(struct freed_replica) freed; /* See moving.h. */
    bool checkpoint_due;             /* Something moved since the last checkpoints. */
    int64_t checkpoint_ms;
    struct checkpoint_waits checkpoint_waits;
    int64_t complain_ms;            /* Not before is it told again that records cannot be written... */
    int64_t slow_ms;                /* ...and that a disk does not answer. */
    int64_t first_flushes_until_ms; /* See replicas_await_first_flushes(); 0: it has not been called. */
    struct map gone;    /* "NAME-N" that a checkpoint may still have -> the first round without it. */
    struct map missing; /* "NAME-N" -> the directory that had it before this start; until `settled`. */
    VEC(struct unclaimed) unclaimed; /* Until `settled`. */
    int64_t first_new_offset;        /* Metadata records from here on arrived after this process started. */
    uint64_t next_number;
    uint64_t journal_runs; /* That have begun: see journaling.h. Atomic. */
    _Atomic int64_t
        silence_ms; /* After which producers are forgotten, as there are too many; 0: there are not. */
    int64_t silence_since_ms;
    size_t producers;    /* That partitions know, about. */
    int64_t newcomer_ms; /* When the next new one would be welcome. */
    struct cluster_time time;
    bool is_frozen;       /* No log grows any more: see backup/closing.h. Set with all loops paused. */
    bool settled;         /* The metadata of the time before this start has been gone through... */
    bool offline_changed; /* ...and says something else about which replicas can be used. */
    bool logs_untold;     /* The controller wants to know how a log ends: meta_needs_logs(). */
    const struct tier_hooks *tier_hooks; /* NULL: no partition is tiered. */
    void *owner;
    bool (*is_informed)(const struct replicas *replicas); /* NULL: always. */
    /* A partition became a follower of someone, or stopped being one. */
    void (*on_role)(struct replicas *replicas, struct partition *partition);
    void (*on_moved)(struct replicas *replicas, struct partition *partition, int from_loop);
    void (*on_isr)(struct replicas *replicas); /* There is something in isr_queue. */
    void (*on_dir_failed)(struct replicas *replicas, struct log_dir *dir, enum err err);
    void (*on_offline)(struct replicas *replicas);    /* offline_changed is set. */
    void (*on_assignment)(struct replicas *replicas); /* There is something in assignments.to_report. */
    /* On a data loop, once a second for each partition that it copies from another cluster. */
    void (*on_copy_visited)(struct replicas *replicas, struct partition *partition);
    /* On the control loop, once a second while retention_wait.question_ms is set. */
    void (*on_question)(struct replicas *replicas, const struct partition *partition);
    void (*on_flushed)(struct replicas *replicas, struct partition *partition);
    void (*on_rot)(struct replicas *replicas, struct partition *partition); /* Its log has some. */
};

/*
 * The caller has filled in what stands above `partitions` and opened the directories. Opens every log in
 * them, so that damage is known before this broker registers. Not `trusted`: some replica may lack what it
 * had. ERR_SCARCE: nobody can tell which replicas are here, so this broker must not begin; `why` says more.
 */
NODISCARD enum err replicas_init(struct replicas *replicas, bool *trusted, struct buf *why);
/* Each replica has its state from the metadata, after strays_sort_out(): the start is complete. */
void replicas_drop_strays(struct replicas *replicas);
void replicas_free(struct replicas *replicas);

/* On the control loop these pause the owner of the partition; partition_try_pause() comes first. */
struct partition *replicas_find(const struct replicas *replicas, struct uuid topic_id, int32_t index);
struct partition *replicas_find_named(const struct replicas *replicas, struct str topic, int32_t index);
/* The same for a name in the metadata, which may be that of a deleted topic. */
struct partition *replicas_find_any(const struct replicas *replicas, struct str topic, int32_t index);

/* The metadata has a new state of a partition; the image is up to date. */
void replicas_update(struct replicas *replicas, const struct meta_partition *state);
/* Its topic, if the image assigns this partition to this broker; otherwise NULL. */
const struct topic *replicas_assigned_topic(const struct replicas *replicas, struct uuid topic_id,
                                            int32_t index);
/* For backlog.c: adds a new replica in the state that the image has. Takes `log`; NULL: it is created. */
void replicas_create_in(struct replicas *replicas, struct log_dir *dir, const struct topic *topic,
                        int32_t index, uint32_t rank, struct plog *log);
void replicas_topic_gone(struct replicas *replicas, const struct topic *topic);
void replicas_configure(struct replicas *replicas, struct str topic); /* Null: all topics. */
/* A broker is in service again: it may be in sync already, and would not say so twice. */
void replicas_broker_back(struct replicas *replicas, int32_t id);
/*
 * Is the metadata up to date? Otherwise nothing is deleted or compacted: settings may have changed, and the
 * other replicas would follow this one when it leads.
 */
bool replicas_are_informed(const struct replicas *replicas);
/* The time for whoever deletes what is old (wall_clock.c). It is 0 until the nodes agree on one. */
int64_t replicas_wall(const struct replicas *replicas);
/* The time for a timestamp by which something is deleted later, on any node. */
int64_t replicas_stamp(const struct replicas *replicas);
int64_t replicas_stamp_at(const struct replicas *replicas, int64_t now_ms); /* Saves reading env_now(). */
/* The time for the backup's checkpoints and bases, and for the decisions of transactions. */
int64_t replicas_cut_time(const struct replicas *replicas);
/* For a cluster below CAIRN_NODE_CHECKS: what the controller's clock showed a moment ago. */
void replicas_compare_wall(struct replicas *replicas, int64_t wall_ms);
/* At the end of each turn. */
void replicas_settle(struct replicas *replicas);
/*
 * The last thing before the process ends: everything a quick and trusting restart needs (saving.c). A
 * directory that has not answered after `ms` is left as it is, if others have.
 */
void replicas_save(struct replicas *replicas, int64_t ms);
/* In which directory a replica should be that is here already, or comes some time (KIP-113). */
void replicas_want_dir(struct replicas *replicas, const char *name, struct log_dir *dir);
struct log_dir *replicas_wanted_dir(const struct replicas *replicas, const char *topic, int32_t index);
/* For a new replica: the wanted one, or else the emptiest. NULL: all have failed. */
struct log_dir *replicas_choose_dir(const struct replicas *replicas, const char *topic, int32_t index);
struct log_dir *replicas_emptiest_dir(const struct replicas *replicas); /* NULL: all have failed. */
struct log_dir *replicas_failed_dir(const struct replicas *replicas);   /* NULL: none has. */
/* The device under a partition failed; what else is in the directory goes with it. */
void replicas_dir_failed(struct replicas *replicas, struct log_dir *dir, enum err err);

/* ---- for partitions ---- */
/* Now and then, of what nobody else tells: a full disk and a broken one have their own words. */
void replicas_complain(struct partition *partition, enum err err);
void replicas_flush(struct replicas *replicas, struct partition *partition, bool all);
/*
 * After a crash, a log's last records count as committed only once they are flushed again. A leader would
 * until then show consumers an end before acknowledged records. It is true for at most
 * replica.lag.time.max.ms.
 */
bool replicas_await_first_flushes(struct replicas *replicas);
void partition_retain(
    struct partition *partition); /* Applies retention, now or when the disk has answered. */
/*
 * Waits for the disk, unlike checkpoint_waits.h. ERR_FULL and others that may pass: some of it is as old as
 * it was. A directory that fails is given up.
 */
enum err replicas_checkpoint(struct replicas *replicas);
void replicas_note_failure(struct replicas *replicas, struct log_dir *dir, enum err err); /* Of one, or OK. */
/* The same for one directory, on any thread while the node's own stands still. It is not given up here. */
NODISCARD enum err replicas_checkpoint_dir(const struct replicas *replicas, struct log_dir *dir);
/* May a checkpoint say, now or after a power failure, that its log was flushed further than this? */
bool partition_is_noted_beyond(const struct partition *partition, int64_t offset);
/*
 * Checkpoints go by name. An old one would claim that a new log with the same name was flushed further than
 * it reaches, and after a restart that log would count as damaged. So a name is noted when its replica goes,
 * and forgotten before there is another one. replicas_forget_name() waits for the disk if it has to.
 */
void replicas_note_gone(struct replicas *replicas, const char *name);
NODISCARD enum err replicas_forget_name(struct replicas *replicas, struct log_dir *dir, const char *name);
bool replicas_name_is_free(struct replicas *replicas, struct log_dir *dir,
                           const char *name);                /* Without that. */
void replicas_forget_saved_names(struct replicas *replicas); /* After a round of checkpoints. */
void replicas_remove_later(struct replicas *replicas, const char *path, int64_t delay_ms);
void replicas_remove_garbage(struct replicas *replicas, int64_t now); /* Whatever is due. */
void replicas_start_jobs(struct replicas *replicas);
void replicas_stop_jobs(struct replicas *replicas);
/* lookout.c */
void lookout_dirs(struct replicas *replicas);  /* Are they there, and is there room? */
void lookout_log(struct partition *partition); /* Are the files there that were just written to? */
void lookout_if_written(struct partition *partition, int64_t second); /* The same, when it is its turn. */
void lookout_oldest(struct partition *partition); /* Has retention stopped at a file that is gone? */
/* expiry.c */
void expiry_measure(struct replicas *replicas, size_t producers, int64_t now); /* So many are known. */
/* A client has come with a new producer id: for so long he has to be silent, if there are too many. */
int64_t expiry_pause_ms(struct replicas *replicas, int64_t now);
void expiry_hurry(struct partition *partition, int64_t now); /* Forgets early, if there are too many. */
/* throttle.c */
void replicas_set_rates(struct replicas *replicas);
void partition_set_throttles(struct partition *partition);
/* compaction.c */
void compaction_start(struct replicas *replicas);
void compaction_stop(struct replicas *replicas);
/* For a data loop: reports those of its partitions that may be due. Yields when to look again. */
int64_t compaction_look_on_loop(struct replicas *replicas, struct loop *loop);
void compaction_consider(struct partition *partition); /* The control loop has got such a report. */
void compaction_leave(struct partition *partition);    /* Its log is about to be closed. */
/* On the partition's loop: closes an active segment that is older than max.compaction.lag.ms. */
void compaction_roll_if_overdue(struct partition *partition, int64_t now_ms);
/* scrubbing.c */
void scrubbing_init(struct replicas *replicas); /* Before there are partitions. */
/* A reader waits for what is suspected: there are no pauses for a while. */
void scrubbing_hurry(struct replicas *replicas);
void scrubbing_start(struct replicas *replicas);
/* So many bytes were read for it since then. Yields when to go on, for log.scrub.bytes.per.second. */
int64_t scrubbing_go_on_ms(struct replicas *replicas, int64_t begun_ms, int64_t bytes);
void scrubbing_stop(struct replicas *replicas);
void scrubbing_join(struct partition *partition);
void scrubbing_stop_reading(struct partition *partition); /* Its log is about to be closed. */
void scrubbing_leave(struct partition *partition);
/* home.c: the directory of a replica. `partition->log` is NULL when its log could not be opened. */
struct partition *partition_add(struct replicas *replicas, struct log_dir *dir, struct str topic,
                                struct uuid topic_id, int32_t index); /* Without a log. */
struct opened_log {
    struct plog *log;                 /* NULL: see `err`. */
    int64_t watermark, old_watermark; /* As in struct partition. */
    bool has_flush_marker;
    enum err err;
};
struct log_to_open {
    const char *name; /* TOPIC-NUMBER. */
    struct journal_key key;
    bool clean; /* As in struct plog_how. */
    const struct logger *logger;
};
/* On any thread, while the node's own stands still. */
struct opened_log replica_open_log(const struct replicas *replicas, const struct log_dir *dir,
                                   const struct log_to_open *wanted);
/* An empty log in the new directory `path`. On any thread, at any time. NULL: it failed; nothing is logged.
 */
struct plog *replica_open_new_log(struct disk *disk, const char *path);
/* Yields its error. ERR_CORRUPT leaves the partition offline: replicas_update() says what comes of it. */
enum err partition_take_log(struct partition *partition, struct opened_log opened);
enum err partition_open_log(struct partition *partition); /* Both of these. */
/* Of a new partition, or one that begins anew; or once more, since it could not be opened. */
void partition_begin_log(struct partition *partition, bool anew);
/* Sets aside the directories with this name, TOPIC-N, that are not this replica's. */
enum err partition_make_way(struct partition *partition, const char *name);
void partition_remove(struct partition *partition); /* With its records. */
void partition_disown(struct partition *partition); /* The same, but its files stay, under another name. */
/* Out of the way first, so that no restart finds it; the bytes go later, unless they are kept. */
enum err replicas_set_aside(struct replicas *replicas, struct log_dir *dir, const char *name, bool keep);
/* To TOPIC-N.RANDOM-ENDING, as Kafka names them, which `to` gets with its path. */
NODISCARD enum err replicas_rename_aside(struct replicas *replicas, struct log_dir *dir, const char *name,
                                         const char *ending, char to[SEGMENT_PATH_MAX]);
/* renewal.c. true: this follower has begun anew with an empty log. `before`: its state until now. */
bool partition_renew(struct partition *partition, const struct meta_partition *before);
bool partition_must_renew(const struct partition *partition); /* Its log may have missed tombstones. */
/* Only an operator lets somebody lead who is damaged. He wants what stands in front of the damage. */
void partition_salvage(struct partition *partition);
/* Is it offline for the damage in its log, not for its disk, and does the controller count on it? */
bool partition_is_unreadable(const struct partition *partition);
bool partition_damage_is_news(const struct partition *partition); /* The metadata says something else. */
/* move.c: replicas change their directory. To name its own ends another move. An error, which is logged: it
 * stays where it is, but the next start may take up a move that was under way. */
enum err partition_start_move(struct partition *partition, struct log_dir *dir);
/* A start has found half a copy in `dir`, called NAME-N.RANDOM-future. */
void replicas_found_future(struct replicas *replicas, struct log_dir *dir, const char *name);
void replicas_drop_futures(struct replicas *replicas); /* Their moves have begun anew. */
void partition_stop_move(struct partition *partition);
const struct log_dir *partition_move_target(const struct partition *partition); /* NULL: it stays. */
/* The log that is being filled there; NULL: none. */
const struct plog *partition_moving_to(const struct partition *partition, const struct log_dir *dir);
/* `ready`, a directory in `dir`, has all that the log has: it goes on there. On an error all stays as it is.
 */
NODISCARD enum err partition_change_dir(struct partition *partition, struct log_dir *dir, const char *ready);
void partition_lead(struct partition *partition);
void partition_close(struct partition *partition);
void partition_tell_role(struct partition *partition); /* To whoever waits or works here. */
void partition_reopen(struct partition *partition);    /* It was `waiting`. */
void partition_close_log(struct partition *partition); /* It is offline from now on. */
/* The same, but the caller closes the log that it returns; NULL: there was none. */
struct plog *partition_release_log(struct partition *partition);
/* Followers that the controller would take into the ISR. */
void partition_able_replicas(const struct partition *partition, struct id_list *able);
void partition_look_for_joiners(struct partition *partition);
/* It leads, and its disk stays slow, or a sync has taken longer than replica.lag.time.max.ms. */
bool partition_waits_in_vain(const struct partition *partition);
bool partition_drops_disk(const struct partition *partition, int8_t disk_speed); /* See isr_drops_disk(). */
void partition_advance(struct partition *partition); /* A leader's watermark. Nobody is told before this: */
void partition_settle(struct partition *partition);
void partition_fail_waits(struct partition *partition, int16_t error);
void partition_end_watches(struct partition *partition); /* Each is unlinked, and told. */
void partition_configure(struct partition *partition);

#endif
