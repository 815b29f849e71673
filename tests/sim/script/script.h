/*
 * script.h - fixed sequences of requests and faults, for states that take too many steps to meet by chance.
 *
 * A seed with `scripted-faults` ends with a few scripts, each on a new cluster of one controller and three
 * brokers. The seed gives the timing and the number of loops. The usual clients and checkers run beside a
 * script, which checks its own groups and schemas. SCRIPT=NAME or SCRIPT=all runs nothing else.
 *
 *   script.c    which ones run, and their plan       groups.c    group and transaction coordinators
 *   steps.c     requests, faults and waiting         shares.c    share-partitions and dead letters
 *   moves.c     the balancer and reassignments       schemas.c   the registry
 *   backups.c   the backup and the restore           undelete.c  deleted topics
 *   rights.c    the ACLs of deleted topics           guards.c    access checks; `guards` adds one of these
 */
#ifndef TESTS_SIM_SCRIPT_H
#define TESTS_SIM_SCRIPT_H

#include "tests/sim/client.h"

#define SCRIPT_TOPIC "t0"
#define SCRIPT_OFFSETS "__consumer_offsets"

enum { SCRIPT_CONTROLLER = 1 };

struct acl;

struct script_call {
    struct script_run *run;
    struct peer peer; /* Each call has a connection of its own, so none waits behind another. */
    struct call call;
    bool is_done;
    void *response; /* NULL: there was none. */
};

struct script_run {
    struct world *world;
    void (*get_well)(struct world *world);
    struct arena arena; /* For requests and responses. */
    VEC(struct script_call *) calls;
};

struct script {
    const char *name; /* NULL ends a list. */
    void (*run)(struct script_run *run);
    void (*adjust)(struct plan *plan, struct prng *prng); /* May be NULL. */
    const char *settings;                                 /* For the brokers' files; may be NULL. */
};

extern const struct script group_scripts[], share_scripts[], schema_scripts[], backup_scripts[],
    move_scripts[], undelete_scripts[], rights_scripts[], guard_scripts[];

/* ---- script.c ---- */

void script_check_forced(void); /* Ends the process with status 2 if SCRIPT names none. */
/* The script number `index` of this seed. NULL: it has no more. */
const struct script *script_draw(struct world *world, size_t index);
void script_plan(const struct script *script, struct world *parent, struct plan *plan);
void script_perform(struct world *world, void (*get_well)(struct world *world));

/* ---- steps.c: time and requests ---- */

void script_pause(struct script_run *run, int64_t ms);
/* The pause in a loop that waits for `what`. It breaks P15 once the script has taken too long. */
void script_retry(struct script_run *run, const char *what);
void script_write(struct script_run *run, int64_t ms); /* The usual clients work for so long. */

struct script_api {
    int16_t key, version;
};

struct script_call *script_send(struct script_run *run, int32_t node, struct script_api api,
                                const void *request);
const void *script_await(struct script_call *call); /* NULL: no response. */
const void *script_ask(struct script_run *run, int32_t node, struct script_api api, const void *request);
/* It asks the leader of the topic's first partition, until there is a response. */
const void *script_ask_leader(struct script_run *run, const char *topic, struct script_api api,
                              const void *request);
/* A copy of a response that lasts as long as the script. */
void *script_keep(struct script_run *run, struct script_api api, const void *response);
void script_end_calls(struct script_run *run);

/* `config` is "NAME=VALUE". */
void script_configure(struct script_run *run, enum resource_type type, const char *name, const char *config);
void script_delete_first(struct script_run *run, const char *topic); /* The record at offset 0. */
void script_create_offsets(struct script_run *run);

/* ---- steps.c: a topic's first partition, and faults ---- */

const struct meta_partition *script_partition(const struct script_run *run, const char *topic); /* Or NULL. */
struct place script_place(const struct script_run *run, const char *topic);
struct machine *script_leader(struct script_run *run, const char *topic); /* It waits for one. */
struct machine *script_follower(struct script_run *run, const char *topic);
void script_elect(struct script_run *run, const char *topic); /* Another leader. */

void script_isolate(struct machine *machine);
void script_desert(struct script_run *run, const char *topic); /* No follower reaches its leader. */
void script_fill(struct machine *machine, const char *path);
void script_fail_reads(struct script_run *run,
                       const char *topic); /* On all brokers, for want of descriptors. */
void script_mend(struct script_run *run);  /* All disks and links. */

/* ---- rights.c ---- */

void script_rights_settings(const struct machine *machine, struct buf *out); /* For the file of any node. */
/* She asks any broker, until there is a response. */
const void *script_ask_as_eve(struct script_run *run, struct script_api api, const void *request);
void script_add_acl(struct script_run *run, const struct acl *acl);
void script_remove_acls(struct script_run *run);

/* ---- backups.c ---- */

void script_plan_backup(struct plan *plan, struct prng *prng);

/* ---- shares.c ---- */

const struct share_group_heartbeat_request *script_share_heartbeat(struct script_run *run, const char *member,
                                                                   int32_t epoch);

#endif
