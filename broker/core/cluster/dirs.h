/*
 * dirs.h - a node's data directories and its metadata directory. When a data directory fails, the node
 * lives on with the others (KIP-112, KIP-858); lifecycle/dirs_report.c tells the controller.
 *
 * OWNER: the node, on its thread.
 */
#ifndef BROKER_CLUSTER_DIRS_H
#define BROKER_CLUSTER_DIRS_H

#include "broker/core/cluster/view.h"
#include "common/arena.h"
#include "storage/log_dir.h"
#include "storage/plog.h"

struct log_dirs {
    struct runtime *runtime;
    struct cluster_view *view;
    VEC(struct log_dir *) dirs;
    struct log_dir
        *metadata_dir; /* One of them, or one of its own. Its quorum_id is this voter's identity. */
    uint64_t restored_generation; /* See restored.h; 0: they are not from a restore. */
    bool metadata_apart;
    char *working_dir; /* Owned. Relative paths start there. The process sets it; NULL: it is not known. */
};

/* `runtime` and `view` must be set. On an error `why` says what an operator has to change. */
NODISCARD enum err dirs_open(struct log_dirs *log_dirs, struct buf *why);
void dirs_close(struct log_dirs *log_dirs);

bool dirs_hold_metadata(const struct log_dirs *log_dirs, const char *path);
bool dirs_any_left(const struct log_dirs *log_dirs);
void dirs_metadata_failed(struct log_dirs *log_dirs, const char *path,
                          enum err err); /* The node ends: it could break its word. */
void dirs_on_failure(struct log_dirs *log_dirs, struct log_dir *dir, enum err err);
/* The data directory with this path, in any spelling that needs no link to be followed. NULL: none. */
struct log_dir *dirs_named(const struct log_dirs *log_dirs, struct str path);
/* Its path as Kafka reports it: absolute, without doubled or trailing slashes, but with `.` and `..`. */
struct str dirs_absolute_path(const struct log_dirs *log_dirs, const struct log_dir *dir,
                              struct arena *arena);

void dirs_check(const struct log_dirs *log_dirs); /* Its invariants; see node_check(). */

#endif
