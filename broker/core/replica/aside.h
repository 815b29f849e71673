/*
 * aside.h - committed records are never erased to agree with another node: they are set aside.
 *
 * A replica that has to truncate its log, or to begin again empty, first puts the records into a directory of
 * their own (storage/aside_dir.h). While it cannot, it does not truncate. aside_rule.h says which records are
 * kept, and whether `cairn doctor` fails for them.
 *
 * A truncation waits for a background job that copies or links the segments (aside_copies.c). A log that is
 * replaced as a whole is renamed.
 *
 * A directory is deleted only on evidence:
 *
 *   - the topic's retention.ms has passed since the records were set aside;
 *   - a metadata record deletes the topic;
 *   - the replica is in sync and has the records, or has set the same records aside again.
 *
 * The operator may remove or move one at any time, and the broker forgets it.
 *
 * OWNER: struct replicas. THREAD: the control loop, with the partition's owner paused.
 */
#ifndef BROKER_REPLICA_ASIDE_H
#define BROKER_REPLICA_ASIDE_H

#include "broker/core/replica/replicas.h"
#include "storage/aside_dir.h"

struct aside { /* One directory. */
    struct log_dir *dir;
    char *path;
    struct aside_manifest manifest;
    enum err unreadable; /* Why its manifest cannot be read. It then counts as lost, and is never deleted. */
    bool is_unsaved;     /* The manifest on the disk is missing or outdated. */
};

struct aside_task { /* A truncation that waits for its records to be set aside. */
    struct job job;
    struct replicas *replicas;
    struct log_dir *dir;
    struct aside_copy copy;
    uint64_t partition_number;
    uint32_t cuts, swaps; /* Of the log, when the copy was planned. */
    bool is_running;
    bool is_deleted;  /* Its topic is. */
    enum err result;  /* Of the job, which alone uses it while it runs. */
    enum err failure; /* Why the last attempt failed; OK: it did not. */
    int64_t retry_ms; /* No other attempt is made before. */
    int64_t asked_ms; /* When the truncation was last attempted. */
};

/* ---- aside_copies.c ---- */

/* May the records from `offset` on be truncated now? Otherwise the caller asks again later. */
bool aside_allows_truncation(struct partition *partition, int64_t offset);
/* The same for all records, when the log that this one follows begins after them. */
bool aside_allows_restart(struct partition *partition);
/* After a truncation that was allowed, whatever its result. */
void aside_note_truncation(struct partition *partition);

/* ---- aside_corrupt.c ---- */

/* Opens a corrupt log up to its corruption, and sets its later segments aside. */
enum err aside_open_corrupt(struct partition *partition, const char *name, char *path);

/* ---- aside.c ---- */

/*
 * Closes the replica's log and renames its directory; partition->former is the new path. `is_duplicate`:
 * another log of the same replica is used instead. On an error the directory stays where it is.
 */
enum err aside_replace_log(struct partition *partition, bool is_duplicate);
/* By this state, has the replica's log been compared with a leader since the last unclean election? */
bool aside_is_current(const struct replicas *replicas, const struct meta_partition *state);
/*
 * Removes a replica that was reassigned. Unless it `was_current`, its log is set aside if it may have records
 * that an unclean election has lost. `keeps`: otherwise it becomes a stray, instead of being deleted.
 */
void aside_remove_replica(struct partition *partition, bool was_current, bool keeps);
void aside_found(struct replicas *replicas, struct log_dir *dir, const char *name); /* A stray, at a start. */
void aside_topic_deleted(struct replicas *replicas, struct uuid topic_id);
void aside_review(struct replicas *replicas); /* Once a second. */
void aside_free(struct replicas *replicas);

/* Does `cairn doctor` fail for this directory? It also fails for a task that has a `failure`. */
static inline bool aside_is_reported(const struct aside *aside)
{
    return aside->manifest.state == ASIDE_LOST;
}

/* ---- between these files ---- */

struct aside_manifest aside_describe_closed(const struct partition *partition, const char *name, char *path);
/* All but the state and the directory, for the records of the partition's log from `first_offset` on. */
struct aside_manifest aside_describe(const struct partition *partition, int64_t first_offset);
struct aside *aside_add(struct replicas *replicas, struct log_dir *dir, const char *path,
                        const struct aside_manifest *manifest);
/* Deletes a directory. false: it stays for the time being. */
bool aside_delete_dir(struct replicas *replicas, struct log_dir *dir, const char *path,
                      const struct aside_manifest *manifest);
void aside_review_tasks(struct replicas *replicas);
void aside_free_tasks(struct replicas *replicas);

#endif
