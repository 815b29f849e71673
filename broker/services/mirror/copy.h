/*
 * copy.h - how the leader of a mirrored partition gets its records. For this folder alone.
 *
 *     LOCATE    Metadata: is it the same cluster and topic, and who leads?            copy_locate.c
 *       v
 *     CHECK     ListOffsets, OffsetForLeaderEpoch: does the source continue this log?  copy_check.c
 *       v
 *     COMPARE   Fetch from the last batch here: is the source's the same?              copy_compare.c
 *       v
 *     FETCH     Fetch from the end, and append.                                        copy_fetch.c
 *
 * Any error leads back to LOCATE, after a pause. From CHECK and FETCH a copy may leave a cut to the control
 * loop (copy_tasks.c), or fail: then it only follows the source's end offset, until an operator resumes it.
 *
 * COMPACTION. Where the source has removed records, a copy may miss tombstones (copy_gaps.c) and transaction
 * markers (copy_txns.c).
 *
 * FLOW CONTROL. At most two responses are uncommitted, so the followers stay in sync and a partition below
 * min.insync.replicas stops.
 *
 * A copier has the copies of one mirror on one loop. A lane has some of them with the same source leader, a
 * connection, and one round of requests in flight. Each source broker has two, so that it sends for one while
 * the records of the other are written.
 */
#ifndef BROKER_MIRROR_COPY_H
#define BROKER_MIRROR_COPY_H

#include "broker/core/replica/mirrored.h"
#include "broker/services/mirror/gap_probe.h"
#include "broker/services/mirror/mirrors.h"
#include "broker/services/mirror/source_read.h"

enum copy_step { STEP_LOCATE, STEP_CHECK, STEP_COMPARE, STEP_FETCH };

enum copy_cut {
    CUT_NONE,
    CUT_TO_START,  /* The source begins after this log's end. */
    CUT_TAIL,      /* The source has lost what this log has from `cut_offset` on. */
    CUT_OPEN_TXNS, /* The outcomes of the transactions from `cut_offset` on cannot be told. */
};

enum { POLL_MS = 1000 }; /* A copy that does not fetch asks for the source's end so often. */

struct copy_answers { /* Of one round of CHECK. */
    int64_t start, end;
    struct epoch_start epoch_end; /* {-1, -1}: the source does not tell. */
    int16_t error;
    bool checks; /* Otherwise only the end was asked for. */
};

struct copy_delay { /* How long the source has had to remove tombstones that this log lacks. */
    bool known;
    int64_t current_ms;    /* The log was empty at this time, or has all that the source had then. */
    int64_t goal, goal_ms; /* The source's end offset at a later time. */
    int64_t hole_ms;       /* When missing records were last passed without a NOTE_STALE. */
    int64_t hole_delay_ms; /* The longest delay with which that was done lately. */
};

struct compare_search { /* For the source's last batch before this log's end: see copy_compare.c. */
    int64_t low, high;  /* That batch was compared already, or is in this range. */
    int64_t step;       /* How far below `high` the next request may begin; 0: there is no search. */
    bool asks_end;      /* The next request only tests whether this log's end is in the source's range. */
};

struct txn_search;

struct published_lag { /* Of struct copy_status, for the control loop to read without a pause. */
    _Atomic int64_t records, ms;
    _Atomic bool has_problem;
    _Atomic int64_t at_ms; /* When it was published, plus one; 0: not yet. */
};

struct mirror_copy {
    struct list link;      /* In its lane, or in copier->unlocated. */
    struct list in_mirror; /* In mirror->copies. */
    struct partition_watch watch;
    struct partition *partition;
    struct mirror *mirror;
    struct copier *copier;
    struct lane *lane; /* NULL in LOCATE. */
    enum copy_step step;
    struct uuid source_id; /* Zero: the source has no topic ids. */
    int32_t source_epoch;  /* Of its leader; -1: it does not tell. */
    int64_t source_start, source_end;
    uint64_t round;    /* In which it was asked for last; 0: no response counts. */
    int64_t asked_end; /* The log's end at that time. */
    bool out_of_range; /* The source has said so of that offset. */
    struct copy_answers answers;
    struct compare_search earlier;
    int64_t retry_ms, backoff_ms;
    int64_t window_end;   /* It fetches when the high watermark has reached this. */
    int64_t heard_ms;     /* When `source_end` was told. */
    int64_t caught_up_ms; /* When the log last had all of the source's. */
    struct copy_delay delay;
    int64_t stale_end; /* Of the NOTE_STALE in the metadata; 0: there is none. */
    struct empty_responses empty;
    struct gap_probe probe;
    int64_t final_gap_end; /* The source has no batch from this log's end up to its own, here; 0: it has. */
    struct txn_search *search; /* The last one with this leader of the source; NULL: none. */
    struct gap_probe search_probe;
    int32_t search_bytes;   /* What its next request asks for. */
    int64_t search_gap_end; /* Of the gap that it began at. */
    int64_t safe_end;       /* No gap below this offset has had the marker of an open transaction. */
    bool txn_hangs; /* A transaction is open here that has ended at the source, below this log's end. */
    enum copy_cut cut;
    int64_t cut_offset;
    int64_t cut_remote_end; /* Where the remote segments ended when the cut was decided. */
    int64_t next_cut_ms;    /* Each pauses all loops for two checkpoints, so a source cannot ask for many. */
    bool cut_prepared;
    int32_t wanted_epoch;    /* It does not fetch before the partition has this leader epoch. */
    bool awaits_all;         /* Nor before all replicas have fetched in it. */
    bool failed;             /* As the metadata has it. */
    char *notes[NOTE_KINDS]; /* That the metadata does not have yet. */
    char *problem;
    struct published_lag lag;
};

static inline struct mirror_copy *copy_of_link(struct list *link)
{
    return container_of(link, struct mirror_copy, link);
}

static inline struct mirror_copy *copy_in_mirror(struct list *link)
{
    return container_of(link, struct mirror_copy, in_mirror);
}

struct lane {
    struct copier *copier;
    struct source_route route;
    struct list copies; /* Those that got records last stand at the end. */
    struct timer timer;
    uint64_t round;
    int calls;           /* In flight. */
    int64_t asked_ms;    /* Of the last fetch. */
    int64_t next_ms;     /* No round begins before. */
    int64_t progress_ms; /* When a response last had records. */
    int64_t reserved;    /* Bytes, for the fetch in flight. */
    int64_t queued_ms;   /* Since when it waits to reserve, plus one; 0: it does not. */
    bool got_nothing;    /* Its last fetch had no records. */
    bool searched;       /* The last round was one of searches, so the next one fetches. */
    bool counted;        /* In mirror->lane_count. */
};

struct copier {
    struct mirror *mirror;
    struct loop *loop;
    struct source *source;
    struct list unlocated;
    struct map lanes;        /* struct source_route -> struct lane. */
    struct map by_source_id; /* Source topic id -> our topic's id, as long as the copier lives. */
    struct timer timer;      /* The next Metadata request. */
    uint64_t rounds, locate_round, joins;
    bool locating, closing;
};

/* ---- copy.c ---- */

/* All loops are paused for these four. */
void copy_create(struct mirror *mirror, struct partition *partition);
void copy_free(struct mirror_copy *copy);
void copy_restart(struct mirror_copy *copy); /* From LOCATE, on the partition's loop. */
void copier_free(struct copier *copier);     /* Its copies stay, until copy_restart(). */

int64_t copier_now(const struct copier *copier);
/* Does this broker lead it, with a log, and is it still copied from the source? */
bool copy_is_attached(const struct mirror_copy *copy);
/* Paused, failed, or waiting for the control loop or the controller. */
bool copy_is_stopped(const struct mirror_copy *copy);
/* The copy that a response of this round names, by either key. NULL: there is none, or it has moved on. */
struct mirror_copy *copy_find(const struct copier *copier, uint64_t round, struct str topic,
                              struct uuid source_id, int32_t index);
void copy_join(struct mirror_copy *copy, int32_t broker_id);                     /* From LOCATE to CHECK. */
void copy_retry(struct mirror_copy *copy, const char *format, ...) PRINTF(2, 3); /* To LOCATE. */
void copy_retry_error(struct mirror_copy *copy, const char *request, int16_t error);
void copy_fail(struct mirror_copy *copy, const char *format, ...) PRINTF(2, 3);
void copy_note(struct mirror_copy *copy, enum mirror_note kind, struct str text);
void copy_set_problem(struct mirror_copy *copy, const char *text); /* NULL: none. */
void copy_take_source_end(struct mirror_copy *copy, int64_t end);
void copy_want_epoch(struct mirror_copy *copy, int32_t source_epoch); /* One above it, unless it has. */
void copy_want_cut(struct mirror_copy *copy, enum copy_cut cut, int64_t offset);
/* The source has lost the records from `offset` on. The copy truncates if it may, and stops otherwise. */
void copy_on_diverged(struct mirror_copy *copy, int64_t offset);
void lane_wake(struct lane *lane, int64_t at_ms);
void lane_fail_round(struct lane *lane); /* A call has failed: its copies go to LOCATE. */
void lane_end_call(struct lane *lane);   /* At the end of each callback. */

/* ---- one step each. The last two yield false if there was nothing to ask. ---- */

void copier_locate(struct copier *copier);
bool lane_check(struct lane *lane);
bool lane_fetch(struct lane *lane);

int64_t copy_fetch_offset(const struct mirror_copy *copy); /* Of its step; a control read begins earlier. */

/* Appends a batch of batch_is_filler(). false: the copy waits, retries or has failed. */
bool copy_append_filler(struct mirror_copy *copy, const struct buf *batch);

/* ---- copy_compare.c ---- */

int64_t copy_compare_offset(const struct mirror_copy *copy); /* Where the next request of COMPARE begins. */
/* Takes a response with records. false: it is of no further use. */
bool copy_compare(struct mirror_copy *copy, const struct records *records);

/* ---- copy_throttle.c ---- */

bool lane_reserve(struct lane *lane, int64_t bytes, int64_t now); /* false: it is queued, and tries again. */
void lane_release(struct lane *lane);                 /* After the response has been taken from the rate. */
bool lane_keep_place(struct lane *lane, int64_t now); /* Of a queued lane. true: it is the first. */
void lane_leave_queue(struct lane *lane);

/* ---- copy_gaps.c ---- */

void copy_measure_delay(struct mirror_copy *copy, int64_t source_end); /* With each response to a fetch. */
bool copy_is_overdue(const struct mirror_copy *copy); /* It may miss tombstones and markers. */
/*
 * A replica that has not fetched from this leader may have uncommitted batches in the gap ahead, and would
 * keep them, since their epochs are the same. false: there is one, and the copy waits for it.
 */
bool copy_has_all_replicas(struct mirror_copy *copy);
/* Up to which offset the batches of a response may be appended. The copy may have left its lane. */
int64_t copy_append_limit(struct mirror_copy *copy, const struct fetch_response_partition *answer);
/* A response had room for records. `withheld`: see source_withholds(). */
void copy_take_nothing(struct mirror_copy *copy, const struct fetch_response_partition *answer,
                       bool withheld);
bool copy_is_at_final_gap(const struct mirror_copy *copy); /* It lacks only offsets without records. */
void copy_close_final_gap(struct mirror_copy *copy);       /* If there is one, and that is needed. */

/* ---- copy_txns.c ---- */

/* true: `next` may follow the log's end. Otherwise it has begun a search, written a marker, or stopped. */
bool copy_end_txns(struct mirror_copy *copy, const struct record_batch *next);
/* The log's end before the first of these batches that copy_end_txns() has to see; `limit` at most. */
int64_t copy_txns_limit(const struct mirror_copy *copy, struct bytes records, int64_t limit);
bool copy_is_searching(const struct mirror_copy *copy);
bool lane_search(struct lane *lane); /* false: there was nothing to ask. */

/* ---- on the control loop ---- */

void mirrors_wake(struct mirrors *mirrors, struct loop *from); /* From any loop: there is work for a pass. */
bool copies_do_tasks(struct mirrors *mirrors);                 /* true: some are left. */

#endif
