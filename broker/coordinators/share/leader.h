/*
 * leader.h - a partition's leader as the one who hands its records out to share groups.
 *
 *                the ledger's answer          a start offset is found, and written down
 *     LOADING -----------------------> BEGINNING --------------------------------------> ACTIVE
 *        |   it tells where to go on                                                       ^
 *        +---------------------------------------------------------------------------------+
 *
 * What share.h decides is written to the share coordinator in one letter at a time; whatever changes
 * meanwhile goes out with the next. Who changed something waits for the letter that carries it (share_wait).
 *
 * Another leader, another state, a coordinator that does not want to hear of it any more: then all of this is
 * thrown away, whoever waits is told so, and the next one who asks begins anew from the ledger.
 *
 * It goes by itself when nobody reads, holds or waits for anything, and no record is ARCHIVING or waits for
 * a back-off or a delay (leader_waits.h).
 * OWNER: the partition's event loop. The partition stays there until it has gone and its last letter is
 * answered.
 */
#ifndef BROKER_SHARE_LEADER_H
#define BROKER_SHARE_LEADER_H

#include "broker/coordinators/share/batch_times.h"
#include "broker/coordinators/share/dlq.h"
#include "broker/coordinators/share/leader_waits.h"
#include "broker/coordinators/share/letter.h"
#include "broker/coordinators/share/share.h"

struct share_leaders {
    struct coordinators *coordinators;
    struct map by_key;
    struct list posts;
    struct dlq_writer dlq;
};

/* Wants to know when there may be something to hand out. `moved` only takes a note of it. */
struct share_watch {
    struct list link; /* First. */
    void (*moved)(struct share_watch *watch);

    /* For share.member.max.records. The watcher raises `held`; the leader lowers it, and calls `freed`. */
    const char *member;
    _Atomic int32_t held;
    void (*freed)(struct share_watch *watch);
};

/* Waits until what has changed so far is safe. KE_NETWORK_EXCEPTION: nobody can say whether it is. */
struct share_wait {
    struct list link; /* First. */
    void (*done)(struct share_wait *wait, int16_t error);
};

struct share_post {              /* News for the coordinator that are on their way. */
    struct list link;            /* First. In leaders->posts. */
    struct share_leader *leader; /* NULL: it has gone. */
    struct letter *letter;
    struct list waits;
    uint64_t pin;
};

enum leader_phase { LEADER_LOADING, LEADER_BEGINNING, LEADER_ACTIVE, LEADER_FAILED };

struct share_leader {
    struct share_leaders *leaders;
    struct share_id id;
    int32_t leader_epoch, state_epoch;
    enum leader_phase phase;
    int16_t error; /* Of one that has failed: it stays for a moment, so that nobody asks without end. */
    struct share share;
    struct letter *letter;   /* That asks where to begin. */
    struct share_post *post; /* NULL: there is none under way. */
    struct list waits;       /* For the next one. */
    struct list watches;
    int64_t reset_wall_ms; /* From when by_duration counts back: each try looks for the same time. */
    int64_t seen_next;     /* Of the share, when watches were last woken. */
    struct timer timer;
    struct dlq dlq;
    uint64_t pin;                /* See partition_pin(). */
    struct start_search *search; /* See start_offset.h; NULL: none is under way. */
    int64_t limits_offset;       /* Of the metadata by which share.limits were set. */
    struct leader_waits waits_state;
    struct times_reader times;
};

/*
 * Finds it, or begins to load it. KE_NOT_LEADER_OR_FOLLOWER, KE_UNKNOWN_TOPIC_OR_PARTITION and others: there
 * is none here. It is good for share.h once it is ACTIVE.
 */
int16_t share_lead(struct share_leaders *leaders, struct share_id id, struct share_leader **leader);
/* The same without loading. NULL: nobody can hold any record of it. */
struct share_leader *share_leader_find(struct share_leaders *leaders, struct share_id id);
struct partition *share_leader_partition(const struct share_leader *leader); /* NULL: it is gone. */
/* Unlink it to end it, and then call share_leader_changed(). */
void share_leader_watch(struct share_leader *leader, struct share_watch *watch);
/* To be called after each change: writes it, wakes whoever can go on, sets the clock. */
void share_leader_changed(struct share_leader *leader);
void share_leader_wake(struct share_leader *leader); /* Records that were withheld can be handed out. */
void share_leader_drop(struct share_leader *leader); /* It is freed, and its watches load the state anew. */
/* false: there is nothing to wait for. */
bool share_leader_wait(struct share_leader *leader, struct share_wait *wait);
void share_leaders_init(struct share_leaders *leaders, struct coordinators *coordinators);
void share_leaders_free(struct share_leaders *leaders);

/* ---- read.c ---- */

struct share_take {
    const char *member;
    int32_t max_bytes, max_records;
    bool whole_batch; /* At least one, even if it is larger than max_bytes. */
    bool strict;      /* See share.h, also for the next one. */
    int32_t batch_size;
    int32_t *looks; /* At so many batches he may still look, whatever they hold. Counts down. */
};
struct share_taken {
    int16_t error;
    bool unfinished;         /* There may be something for him behind what he could look at. */
    struct plog_slice slice; /* Batches with the records, and perhaps others. The caller owns the file. */
    share_batches records;   /* That are the member's now. To be freed. */
    int32_t count;
};
/* Hands records out to a member, if the log has any for him. Call share_leader_changed() afterwards. */
void share_leader_take(struct share_leader *leader, const struct share_take *take, struct share_taken *taken);
/* How many bytes it would be, up to `max`. INT32_MAX: a later segment has more, so waiting is of no use. */
int32_t share_leader_offers(struct share_leader *leader, int32_t max);

#endif
