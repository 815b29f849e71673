/* closing_part.h - one partition's part in a closing; see closing.h. */
#ifndef BROKER_BACKUP_CLOSING_PART_H
#define BROKER_BACKUP_CLOSING_PART_H

#include "broker/services/backup/backup_work.h"

struct closing_part {
    struct list link;
    struct backups *backups;
    struct partition_key key;
    bool reads_transactions; /* It is of __transaction_state. */
    bool is_begun;
    bool has_gaps; /* Compaction has been in its tail. */
    int attempts;
    int64_t due_ms;

    uint64_t number; /* These three tell whether the local log has changed. */
    uint32_t swaps, cuts;
    int64_t next; /* The offset up to which it is done. */
    struct checkpoint_tail tail;
    struct list_end last;
    struct map committing; /* Transactional id -> its producer id, an int64_t. */
    struct buf producers;  /* The same ids, for tail.committing. */

    /* The job's: */
    struct job job;
    int slot;
    struct tier_access access;
    struct tier_upload upload;
    enum err err;
};

enum part_step { PART_WAITS, PART_RUNS, PART_DONE, PART_FAILED };

/* Does the partition need a tail from this broker, if it has all committed records? */
bool closing_part_is_wanted(const struct partition *partition);
/* The partition's loop is paused. PART_RUNS: the job is prepared, and lacks only its `done` and its lane. */
enum part_step closing_part_step(struct closing_part *part, struct partition *partition);
void closing_part_take(struct closing_part *part); /* After its job. */
void closing_part_free(struct closing_part *part);

#endif
