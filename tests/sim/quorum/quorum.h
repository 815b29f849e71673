/*
 * quorum.h - what the metadata quorum has promised: R1 to R15 of README.md.
 *
 * WHY. A broken rule of Raft does harm only if the right nodes die at the right moment afterwards, and few
 * seeds are so unlucky. These checkers do not wait for that: they ask what the platters would say if the
 * power went now, and what the committed records add up to when they are replayed from the first one on.
 *
 *   quorum.c         the turn, the sets of voters, and the platters
 *   quorum_votes.c   epochs, votes and elections
 *   quorum_log.c     what stands in the logs, and when it counts as committed
 *   quorum_voters.c  the voters that a log names
 *   vote_calls.c     Vote requests and their responses
 *   quorum_image.c   snapshots, and what nodes keep in memory
 *
 * A turn in which a process dies is never seen, though others may have heard from it. So no checker here
 * counts on having seen every state of a node.
 */
#ifndef TESTS_SIM_QUORUM_H
#define TESTS_SIM_QUORUM_H

#include "tests/sim/broker.h"
#include "tests/sim/truth.h"

struct written { /* A batch that stood in some log, committed or not. */
    int64_t base, next;
    int32_t epoch;
    int32_t epoch_before; /* Of the batch in front of it; -1: not seen. */
    uint32_t crc;
    int32_t size;
    const struct written *voters; /* The last batch up to this one that has a voter set; NULL: not known. */
    uint8_t data[];
};

struct oath { /* What one directory has said last. */
    int machine;
    int32_t epoch, voted_id;
    bool named; /* By a set of voters in some log. */
};

struct seat {
    int32_t id;
    struct uuid directory; /* Zero: any will do. */
};

struct seats {
    size_t count;
    struct seat list[MACHINES_MAX];
};

struct last_turn { /* How a process was after it. */
    bool seen;     /* false: it has had none. */
    enum raft_role role;
    struct raft_durable durable;
    bool unsaved;
    int64_t watermark, deadline_ms, gone_until_ms;
    int64_t set_offset; /* Of the record that names... */
    struct seats seats; /* ...these voters. */
    bool overdue;       /* It led, and was voted out for good. */
    int64_t log_end;
    uint32_t log_cuts;
    const struct written *newest; /* In its log; NULL: none. */
    struct metadata_snapshot snapshot;
    bool decides;         /* It had a controller... */
    bool compared;        /* ...whose image was looked at. */
    int64_t led_until_us; /* Until then it counts as hearing a leader, or being one. */
    int64_t unled_us;     /* When it last did not. */
    int64_t asked_us;     /* No answer that it counts as a prospective is to an earlier question. */
    int64_t awake_ms;     /* As a leader it has listened to the same voters since. */
    int64_t writing_ms;   /* Since when it writes quorum-state, plus one; 0: it does not. */
    int64_t slowest_write_ms;
};

struct bookmark { /* Where a platter was read last. */
    const struct inode *file;
    size_t pos;
    int64_t offset;
};

struct image_sum { /* Of an image. */
    uint64_t records;
    uint64_t rest; /* What a snapshot could leave out without its records showing it. */
};

struct quorum_truth {
    struct last_turn last[MACHINES_MAX + 1];
    struct bookmark bookmarks[MACHINES_MAX + 1];
    struct map oaths;       /* Directory id -> struct oath */
    struct map written;     /* Epoch and offset -> struct written */
    struct map grants;      /* See vote_calls.c. */
    VEC(int32_t) leaders;   /* By epoch, as any node has recorded them; 0: nobody yet. */
    struct image *replayed; /* From the first committed record on... */
    size_t replayed_count;  /* ...so many batches. */
    struct map sums;        /* Offset -> struct image_sum of that. */
};

void quorum_truth_init(struct world *world);
void quorum_truth_free(struct world *world);
void quorum_truth_restart(struct world *world, const struct machine *machine); /* Its process is gone. */
/* After each turn of a node: before what it has committed in it becomes history, and after that. */
void quorum_watch_before(struct world *world, const struct machine *machine, const struct quorum *quorum);
void quorum_watch_after(struct world *world, const struct machine *machine, const struct quorum *quorum);

struct seen_call;
void vote_calls_check(const struct seen_call *call, const void *body, struct arena *arena);

/* ---- inside ---- */

struct sight { /* One node, after a turn. */
    struct world *world;
    struct quorum_truth *truth;
    const struct machine *machine;
    const struct quorum *quorum;
    const struct raft *raft;
    struct last_turn *last;
};

void quorum_votes_watch(const struct sight *sight);
void quorum_votes_time_writes(const struct sight *sight); /* After each iteration. */
struct oath *quorum_votes_oath(struct quorum_truth *truth, int machine, struct uuid directory);
void quorum_log_watch(const struct sight *sight);
const struct written *quorum_log_find(const struct quorum_truth *truth, int32_t epoch, int64_t base);
void quorum_image_watch(const struct sight *sight);
bool quorum_voters_read(const struct written *written, struct seats *seats); /* false: it has no voter set. */
void quorum_voters_check(const struct sight *sight);
void quorum_voters_of(const struct sight *sight, struct seats *seats); /* By its log, if that names any. */
/* R11 for two voter sets that follow each other in a log, and in a node's memory. */
void quorum_voters_check_change(const struct sight *sight, const struct written *before,
                                const struct written *next);
void quorum_check_step(const struct sight *sight, const struct seats *before, const struct seats *now);
void vote_calls_check_majority(const struct sight *sight, int32_t epoch, bool is_pre_vote);

void quorum_seats(const struct raft *raft, struct seats *seats);
/* The directory of a voter's metadata as a power failure would leave it for certain; NULL: there is none. */
const struct inode *quorum_platter(const struct sight *sight, struct seat voter);
/* A number in the file quorum-state of such a directory; -1: there is none. */
int64_t quorum_platter_says(const struct inode *dir, const char *field);

#endif
