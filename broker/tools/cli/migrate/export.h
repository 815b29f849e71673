/*
 * export.h - `cairn export`: one stopped Cairn node becomes a node of Apache Kafka in new directories.
 *
 * It is an import in the other direction. Locks, plan files, the copy and the report are those of import.h,
 * with its invariants; these files supply what differs:
 *
 *   export.c              the command, and the direction's hooks
 *   export_state.c        reads Cairn's metadata log
 *   export_snapshot.c     writes Kafka's
 *   export_properties.c   Kafka's server.properties, with export_configs.c and export_security.c
 *   export_dirs.c         which replicas are carried; checkpoints, the clean shutdown file, meta.properties
 *   export_deleted.c      deleted topics that could still be undeleted
 *   export_shares.c       share group state that Kafka could not continue
 *   export_log.c          converts the copy of one replica
 */
#ifndef BROKER_CLI_MIGRATE_EXPORT_H
#define BROKER_CLI_MIGRATE_EXPORT_H

#include "broker/tools/cli/migrate/export_log.h"
#include "broker/tools/cli/migrate/export_state.h"
#include "broker/tools/cli/migrate/import.h"

struct export_dir { /* What `struct import_dir` does not have. */
    bool is_clean;
    int64_t broker_epoch; /* Of the clean shutdown; -1: not known. */
    struct map logs;      /* TOPIC-N -> struct export_log: the replicas that are carried. */
    struct journal_contents journal;
};

struct export
{
    struct import run;
    struct listeners listeners;
    struct export_state state; /* Of run.plan. */
    struct buf snapshot;       /* Kafka's. */
    struct export_dir *dirs;   /* One for each of run.dirs. */
};

/* ---- export_deleted.c ---- */

void export_drop_deleted(struct export *export); /* From its image. It names each of them. */
/* Is this the directory of a replica that the node stopped before renaming? See replica/renames.h. */
bool export_awaits_rename(const struct export *export, const char *path);

/* ---- export_dirs.c ---- */

/* Only reads. Kafka exits at a directory that is no partition's, so it gets only the assigned replicas. */
void export_dirs_survey(struct export *export);
bool export_dirs_write(struct export *export); /* After the copy: all but server.properties. */
bool export_dir_was_started_on(struct import *run, const char *dir);

#endif
