/*
 * checkpoints.h - when this broker writes its checkpoints (checkpoint.h), and what they say.
 *
 * A sample of a partition (coverage.h) counts only if the broker turns out to be still the leader after it.
 * So a round is:
 *
 *     IDLE --due--> ASKING --the controller's end offset--> CATCHING_UP --applied--> WRITING --> IDLE
 *
 * CATCHING_UP also waits for the schema registry (schema_backup.h).
 *
 * The first is IDLE --> OPENING --> IDLE: it takes over the coverage that the last process has written.
 *
 * EXTRA ROUNDS always include the metadata. One follows a partition's first upload, as no local segment is
 * deleted before it. The final one is part of a controlled shutdown; if the quorum has stopped already, it
 * goes without the controller, and repeats the last confirmed time.
 *
 * OUTDATED POINT. After a downtime or a step of the clocks, the restore point is old. Waiting records are
 * then uploaded at once, and rounds follow with growing pauses until it is recent again.
 *
 * OWNER: struct backups. THREAD: the control loop.
 */
#ifndef BROKER_BACKUP_CHECKPOINTS_H
#define BROKER_BACKUP_CHECKPOINTS_H

#include "broker/services/backup/schema_backup.h"
#include "broker/services/checkpoint/checkpoint_writer.h"
#include "common/env.h"
#include "common/timers.h"

struct backups;
struct remote_work;

enum round_phase { ROUND_IDLE, ROUND_OPENING, ROUND_ASKING, ROUND_CATCHING_UP, ROUND_WRITING };

enum final_checkpoint { FINAL_COLLECTING, FINAL_WRITING, FINAL_DONE };

struct checkpoints {
    enum round_phase phase;
    bool opened;
    struct timer tick, applied;
    int64_t due_ms;         /* Of the next round. */
    int64_t asked_ms;       /* Since 1970. */
    int64_t wanted_offset;  /* Of the metadata. */
    int64_t confirmed_ms;   /* The asked_ms of the last round that the controller has confirmed. */
    int64_t written_ms;     /* That of the last round that is in the store. */
    uint64_t generation;    /* That the writer is for. */
    int64_t written_offset; /* The end offset of the last metadata that this process has written. */
    bool has_written, wants_extra;
    bool lacks_key;      /* The last round went without metadata, which the cluster encrypts. */
    int encryption_said; /* The enum encryption_state that was logged last. */
    int64_t extra_ms;    /* No extra round begins before this time. */
    int64_t outdated_ms; /* Since when the restore point is known to be outdated; 0: it is not. */
    int64_t stopping_ms; /* When the shutdown began. */
    bool is_stopping, asked_final, has_final;
    enum final_checkpoint final;
    struct buf problem; /* Why the last round failed. Ends with a NUL, or is empty. */
    int64_t complain_ms;
    struct schema_backup schemas;
    /* The job's, while it is OPENING or WRITING: */
    struct job job;
    struct checkpoint_writer writer;
    struct checkpoint_round round;
    enum err err;
};

void checkpoints_refresh(
    struct backups *backups);                    /* The cluster may have a generation, or another interval. */
void checkpoints_hurry(struct backups *backups); /* An extra round follows. */
void checkpoints_review_point(struct backups *backups); /* Notices whether the restore point is outdated. */
/* Does the store have a checkpoint that can restore the partition? If not, one follows. Its loop is paused.
 */
bool checkpoints_require(struct backups *backups, struct remote_work *work);
enum final_checkpoint checkpoints_finish(struct backups *backups); /* See node_remote_stop(). */
bool checkpoints_write_closing(
    struct backups *backups); /* After the final round, one more. false: not yet. */
void checkpoints_log_end(const struct backups *backups); /* As the process ends. */
void checkpoints_free(struct backups *backups);
void checkpoints_check(const struct backups *backups);

/* ---- checkpoint_secrets.c ---- */

struct buf;
struct checkpoint_round;

bool checkpoint_secrets_lack_key(const struct backups *backups); /* It may write no metadata. */
/* Sets the round's key, corrects its `has_metadata`, and logs when the state of the encryption changes. */
void checkpoint_secrets_prepare(struct backups *backups, struct checkpoint_round *round);
void checkpoint_secrets_describe_lack(struct buf *problem); /* Of a key. It ends with a NUL. */

/* ---- checkpoint_shares.c ---- */

struct coordinators;

/* On the control loop, with the share coordinators paused. It adds nothing before CAIRN_BACKUP. */
void checkpoint_add_shares(const struct coordinators *coordinators, const struct image *image,
                           struct tier_checkpoint *state);

#endif
