/*
 * objects.h - a table's objects in the store: reading its state, publishing it, and deleting what it does not
 * need.
 *
 * PUBLISHING is writing a commit's metadata.json. Readers without a catalog take the newest one, so it is
 * written only after the controller has the commit.
 *
 * ANOTHER COPY. A copy of the cluster's disks has the same tables. So a published commit that the metadata
 * does not know stops all writing and deleting. claim.h finds a copy that has not committed. The lost claim
 * of one that has given the tables up stops all deleting.
 *
 * THE SWEEP. An object is used from the commit that wrote it, until one drops it, and never again. So one
 * whose sequence number is at most that of the oldest kept snapshot is garbage unless that snapshot's state
 * names it. This also covers the objects of attempts that were never committed.
 *
 * THREAD: these functions block on the store, so a node calls them in a job.
 */
#ifndef BROKER_TABLE_OBJECTS_H
#define BROKER_TABLE_OBJECTS_H

#include "broker/base/metadata/table_claim.h"
#include "broker/base/metadata/tables.h"
#include "broker/services/table/format/iceberg.h"
#include "common/store.h"

struct claim_place {
    char folder[STORE_KEY_MAX]; /* It ends with a slash. */
    struct table_claim claim;   /* The metadata's. */
};

struct table_access {
    struct store *store;
    struct table_record record;
    struct buf why;
    struct claim_place claims;
    bool is_shared; /* A deletion has failed with ERR_EXISTS, because of a lost claim. */
};

struct object_range {
    int64_t pos, size;
};

/* A decoded state. It does not change, and only the control loop counts its references. */
struct loaded_state {
    int refs;
    struct arena arena;
    struct buf bytes;
    const struct table_state *state;
    struct columns *columns;
};

/* It takes `bytes`. NULL: they are damaged, or of another commit. */
struct loaded_state *loaded_state_take(struct buf *bytes, struct object_name name);
struct loaded_state *loaded_state_ref(struct loaded_state *loaded);
void loaded_state_unref(struct loaded_state *loaded); /* It may be NULL. */

/* Appends the table's location below the store's, which has no slash at either end. */
void table_put_path(const struct table_record *record, struct buf *out);

NODISCARD enum err objects_put(struct table_access *access, struct object_name name, const struct buf *bytes);
NODISCARD enum err objects_get(struct table_access *access, struct object_name name, int64_t pos,
                               const struct iovec *parts, int count);
/* Reads a struct table_state into the arena. */
NODISCARD enum err objects_get_state(struct table_access *access, struct object_name name,
                                     struct object_range range, struct arena *arena,
                                     struct table_state **state);
enum err objects_report_damage(struct table_access *access, struct object_name name);

/* These are about the record's commit. ERR_EXISTS: another copy of the cluster has published a commit. */
NODISCARD enum err objects_examine(struct table_access *access, bool *is_published);
NODISCARD enum err objects_load(struct table_access *access, struct loaded_state **loaded);
NODISCARD enum err objects_publish(struct table_access *access, const struct table_state *state,
                                   const struct columns *columns);

/* `floor` is the oldest snapshot of the record's commit, which has to be published, or a held commit. */
NODISCARD enum err objects_sweep(struct table_access *access, const struct table_state_snapshot *floor);
NODISCARD enum err objects_delete_all(struct table_access *access);

#endif
