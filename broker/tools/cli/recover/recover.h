/*
 * recover.h - `cairn quorum recover`: a stopped node's metadata begins a new quorum with one voter, or with
 * --join is set aside. metadata/recovery.h and safety/recovered.h have the rules.
 *
 *   recover.c         the checks and the writes
 *   recover_probe.c   whether the old quorum still has a leader
 *   recover_report.c  what may be lost, and the next steps
 *
 * INVARIANTS. Nothing is written while there is a refusal. A recovery takes effect when its snapshot gets its
 * name, and a repeated run only completes the rest. A function that returns false has added a refusal.
 */
#ifndef BROKER_CLI_RECOVER_RECOVER_H
#define BROKER_CLI_RECOVER_RECOVER_H

#include "broker/base/metadata/recovery.h"
#include "broker/tools/cli/migrate/export_state.h"
#include "broker/tools/cli/migrate/import.h"

struct recover {
    struct import node; /* Its configs, directories and refusals. */
    const struct import_dir *dir;
    const char *metadata; /* __cluster_metadata-0 in `dir`. */
    struct stat owner;    /* Of meta.properties in `dir`. */
    struct export_state state;
    bool joins, is_repeated;

    struct quorum_server voter;       /* The only one from now on. */
    VEC(struct quorum_server) former; /* The other voters until now. */
    int32_t lost_ids[QUORUM_SERVERS_MAX];
    struct recovery_request request;
    struct recovery made;
    const char *aside; /* Where --join has put the metadata; NULL: there was none. */
    const char *undo;  /* The command that puts it back; NULL: the node knows of a recovery. */
};

/* Refuses if the node's own quorum has a leader.
 * Also sets `voter` to this node's own address, if it is a controller. */
bool recover_probe(struct recover *run);
void recover_report(struct recover *run);

#endif
