/*
 * closing.h - the last uploads of a controlled shutdown, so that a backup of a stopped cluster lacks nothing.
 *
 * WHY. The last brokers to stop have no quorum, so no upload of theirs can be committed. Instead a broker
 * stops all appends, uploads the TAIL of each partition that no other broker is sure to take over, and names
 * the tails in one more checkpoint. A replica in the ISR or among the eligible leaders has every committed
 * record. So once all brokers have stopped, a restore can take each partition from any such tail
 * (cut_closings.c).
 *
 * A tail is a list of its own, which no state and no index leads to. It goes up to the log end offset. If the
 * cluster goes on, the next leader deletes it. Of __transaction_state nothing is uploaded: the checkpoint
 * names the producers whose commit is decided, as their markers may be missing.
 *
 *     IDLE --the final checkpoint is written--> WAITING --the metadata shows the shutdown, or not in time-->
 *     UPLOADING --each part is done or has failed--> WRITING --the checkpoint--> DONE
 *
 * Without parts, as in a rolling restart, it goes from WAITING to WRITING. Any phase goes to DONE after the
 * time limit.
 *
 * OWNER: struct backups. THREAD: the control loop.
 */
#ifndef BROKER_BACKUP_CLOSING_H
#define BROKER_BACKUP_CLOSING_H

#include "broker/services/checkpoint/checkpoint.h"
#include "common/list.h"

struct backups;

struct closing {
    enum { CLOSING_IDLE, CLOSING_WAITING, CLOSING_UPLOADING, CLOSING_WRITING, CLOSING_DONE } phase;
    int64_t begun_ms, progress_ms;
    struct list waiting, running, done; /* struct closing_part */
    int64_t failed;                     /* Parts. */
    bool has_round;                     /* Its checkpoint is being written, or is. */
};

void closing_init(struct backups *backups);
/* A shutdown calls this until it returns true, after the broker has handed over what it can. */
bool closing_go_on(struct backups *backups);
void closing_add_tails(const struct backups *backups,
                       struct tier_checkpoint *state); /* To its own round only. */
/* Does this round stand in for the metadata, for lack of the key? It then has the state of every replica. */
bool closing_replaces_metadata(const struct backups *backups);
void closing_free(struct backups *backups);
void closing_check(const struct backups *backups);

#endif
