/*
 * schema_backup.h - the schema registry's part in a round of checkpoints; see checkpoints.h.
 *
 * _schemas is compacted, so it cannot be tiered. While it is managed, each broker catches up with its leader
 * in each round, and writes a changed registry before its other objects, which name it. So the store has
 * every schema that was registered before any object's confirmed time. A round whose catch-up fails goes on
 * without the registry, and `cairn restore` then reports that its schemas are older than the cut.
 *
 *     IDLE --a round--> CATCHING_UP --> CURRENT or FAILED --it writes--> IDLE
 *
 * OWNER: struct checkpoints. THREAD: the control loop.
 */
#ifndef BROKER_BACKUP_SCHEMA_BACKUP_H
#define BROKER_BACKUP_SCHEMA_BACKUP_H

#include "broker/services/checkpoint/checkpoint_writer.h"

struct registry_task;
struct backups;

struct schema_backup {
    enum { BACKUP_IDLE, BACKUP_CATCHING_UP, BACKUP_CURRENT, BACKUP_FAILED } phase;
    struct registry_task *task;
    uint64_t generation; /* Of the state that has caught up. */
    int64_t complain_ms;
};

/* A round calls it until it yields true. The first call begins the catch-up. */
bool schema_backup_is_ready(struct backups *backups);
void schema_backup_take(struct backups *backups, struct checkpoint_round *round); /* It is idle afterwards. */
void schema_backup_cancel(struct schema_backup *self);

#endif
