/*
 * restore.h - `cairn restore`: one node of a lost cluster is rebuilt from the remote store.
 *
 *   restore.c          the command: the node's configs, then the plan, then writes, then the report
 *   restore_plan.c     how all nodes come to use the same plan
 *   restore_once.c     --once, for a run before every start
 *   restore_gaps.c     --allow-incomplete and --skip-object
 *   restore_time.c     --at, which has to mean the same on all nodes
 *   restore_target.c   the node's directories
 *   restore_start.c    the commands that start the node, and that accept an incomplete result
 *   restore_report.c   text and JSON
 *
 * THE PLAN. The first node makes it (restore/plan.h) and puts it into the store. The others read it, so the
 * result does not depend on when they run. Directory ids derive from the plan's generation, and a node stops
 * if it meets metadata of another one (cluster/restored.h).
 *
 * INVARIANTS. No object of the source is changed or deleted. Nothing is written while there is a refusal.
 *
 * A function that returns false has added a refusal to `node.findings`.
 */
#ifndef BROKER_CLI_RESTORE_RESTORE_H
#define BROKER_CLI_RESTORE_RESTORE_H

#include "broker/services/restore/plan.h"
#include "broker/tools/cli/migrate/import.h"

struct restore_command {
    struct import node; /* Its configs, directories and findings. */
    struct restore core;
    struct store *store;      /* `core` reads it without the objects of --skip-object. */
    struct store *plan_store; /* The same store, or that of --plan; NULL in a drill without that. */
    char plans[64];           /* The prefix of the plans for these voters. */
    int64_t round;            /* Of the plan, among those; 0: there is none. */
    bool joined;              /* Another run has made the plan. */
};

/* ---- restore.c ---- */
NODISCARD enum err restore_read_configs(struct import *node, struct buf *why); /* As `cairn server` does. */
bool restore_open_store(
    struct restore_command *restore); /* Reads the configs of node.file, and sets `store`. */
const struct voters_record_voter *
restore_running_voter(const struct restore_command *restore); /* NULL: none. */

/* ---- verify.c ---- */
int64_t restore_wall_ms(void);

/* ---- restore_plan.c ---- */
bool restore_plan_get(struct restore_command *restore);       /* Finds or makes `plan`. */
bool restore_plan_mark_used(struct restore_command *restore); /* By this node. */

/* ---- restore_once.c ---- */
/* Returns true, and says so, if --once has nothing to do. It adds no refusal. */
bool restore_once_skips(struct restore_command *restore);
/* Call it before a new plan replaces `core.plan`, whose history is given. */
bool restore_once_allows_plan(struct restore_command *restore, const struct restore_history *history);

/* ---- restore_gaps.c ---- */
/* Whether `core.plan` is complete or accepted. It adds no refusal, and sets core.is_incomplete instead. */
bool restore_gaps_check(struct restore_command *restore);
struct store *restore_gaps_skip_objects(struct restore_command *restore,
                                        struct store *store); /* Only reads. */

/* ---- restore_time.c ---- */
int64_t restore_parse_time(const char *text, int64_t now_ms); /* Of --at. A wrong one ends the process. */
bool restore_time_read(struct restore_command *restore);      /* false: it has printed a usage error. */
/* In which of its flags the plan differs from this command line; NULL: in none. */
const char *restore_time_difference(const struct restore_command *restore, struct arena *arena);
void restore_time_warn(
    struct restore_command *restore); /* If the plan has counted a duration from earlier. */

/* ---- restore_target.c ---- */
bool restore_target_check(struct restore_command *restore);
bool restore_target_write(struct restore_command *restore);

/* ---- restore_start.c ---- */
void restore_print_server(const struct import *node); /* An indented command, without a newline. */
/* On stderr, if the command has failed for something that --allow-incomplete accepts. */
void restore_print_acceptance(const struct restore_command *restore);
void restore_print_start(const struct restore_command *restore);

/* ---- restore_report.c ---- */
void restore_report(const struct restore_command *restore);

#endif
