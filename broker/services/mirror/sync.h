/*
 * sync.h - everything of a mirror but its records: topics, configs, group offsets, ACLs and promotions.
 *
 * It runs on the broker that mirror_sync_broker() names, and keeps nothing that another broker needs to take
 * over. Each of these jobs is a TASK that works in ROUNDS. A round is a chain of STEPS; a step makes calls
 * and names the next step, which runs when all calls have ended and this broker has the metadata that they
 * caused.
 *
 *     IDLE    --it is wanted, and the metadata is fresh-->  RUNNING
 *     RUNNING --a step names no next one-->                 WAITING  its problems replace the last round's
 *     RUNNING --pause, new settings, a forced promotion-->  WAITING  responses to its calls are dropped
 *     WAITING --its interval, a retry, sync_hurry()-->      RUNNING, or IDLE if it is not wanted
 *
 * The metadata changes between steps, so a round remembers topics by name or id.
 *
 * INVARIANTS (sync_check). Only a running task has calls, and one without calls has its timer set. Calls to
 * the source need a source. good_round <= stored_round <= round. OWNER: struct mirror. THREAD: the control
 * loop.
 */
#ifndef BROKER_MIRROR_SYNC_H
#define BROKER_MIRROR_SYNC_H

#include "broker/services/mirror/mirrors.h"
#include "broker/services/mirror/selection.h"

enum sync_job { SYNC_TOPICS, SYNC_CONFIGS, SYNC_OFFSETS, SYNC_ACLS, SYNC_PLANNED, SYNC_FORCED, SYNC_JOBS };

enum { SYNC_PROBLEMS_MAX = 20 }; /* Of one task. */
/* How long a forced promotion waits for the source at a time, and for the last sync in all. */
enum { FORCED_SOURCE_MS = 1500, FORCED_SYNC_MS = 5000 };

struct sync_task;
typedef void sync_step(struct sync_task *task);
/* Only for a call that got a response. `item` is the caller's. */
typedef void sync_reply(struct sync_task *task, void *item, const void *response);

struct sync_kind {
    const char *enable, *interval; /* Names of settings. NULL: always; a promotion's pace. */
    sync_step *begin;
    sync_step *free_state; /* May be NULL. */
    void (*check)(const struct sync_task *task);
};

extern const struct sync_kind sync_topics_kind, sync_configs_kind, sync_offsets_kind, sync_acls_kind,
    sync_promote_kind;

struct source_topic {
    struct str name;
    struct uuid id;
    int16_t error;
    bool internal;
    int32_t partition_count, replicas;
    int32_t *leaders; /* By partition; -1: none. */
};

struct sync_task {
    struct sync *sync;
    const struct sync_kind *kind;
    enum sync_job job;
    void *state; /* The kind's, from round to round. */
    struct timer timer;
    bool running, again;
    uint64_t round;        /* The last that began. */
    uint64_t stored_round; /* The last that failed at most for want of the source. */
    uint64_t good_round;   /* The last that did not fail, since the settings changed. */
    int64_t failing_ms;    /* Since when rounds fail; -1: the last one did not. */
    int64_t forced_ms;     /* Until then a forced promotion waits for it. */
    struct map problems;   /* Texts, of the last round. */
    /* Of the round: */
    sync_step *next;
    struct list calls;
    struct arena arena;
    void *work; /* The kind's, in the arena. */
    bool source_failed, incomplete;
    int64_t source_deadline_ms; /* Calls to the source are given up then. */
    int64_t metadata_offset;    /* That the next step waits for. */
    struct map found;           /* Problems... */
    int64_t unlisted;           /* ...and how many more there are. */
    struct str cluster_id;      /* The source's. Null: its Metadata has not come, or it is the wrong one. */
    struct map source_topics;   /* Name -> struct source_topic. */
    struct map source_brokers;  /* Ids. */
    struct map asked_leaders;   /* Ids of our brokers... */
    struct map statuses;        /* ...and what they say; see sync_status(). */
};

struct sync {
    struct mirror *mirror;
    struct source *source; /* NULL: it has no connections. */
    struct buf settings;   /* That the selection was made from. */
    struct selection selection;
    struct map guarded; /* Names of topics that are not created yet and have their ACLs here. */
    bool paused, finished, synced;
    struct map logged; /* Text of a problem -> when it was last found. */
    struct sync_task tasks[SYNC_JOBS];
};

/* ---- sync.c. These four are for mirrors.c. ---- */

void sync_review(struct mirror *mirror, const struct config_set *set); /* The metadata has changed. */
void sync_disconnect(struct mirror *mirror);                           /* Before mirror->access goes. */
void sync_free(struct mirror *mirror);
void sync_check(const struct mirror *mirror);

const struct image *sync_image(const struct sync_task *task);
const struct config_set *sync_settings(const struct sync_task *task); /* Not NULL during a step. */
int64_t sync_now(const struct sync_task *task);
bool sync_is_enabled(const struct sync_task *task);
/* A topic of this mirror that is not promoted; NULL: there is none of this name. */
const struct topic *sync_topic(const struct sync_task *task, struct str name,
                               struct mirrored_topic *mirrored);
/* Has a round begin as soon as possible, and yields its number. */
uint64_t sync_hurry(struct sync_task *task, bool forced);
void sync_wake(struct sync_task *task); /* After one of its calls has ended. */

/* Lists a problem. The round still counts as a success... */
void sync_problem(struct sync_task *task, const char *format, ...) PRINTF(2, 3);
/* ...or not, because of the source... */
void sync_fail(struct sync_task *task, const char *format, ...) PRINTF(2, 3);
/* ...or not, for a reason that usually passes: it is listed only after some seconds of failures. */
void sync_retry(struct sync_task *task, const char *format, ...) PRINTF(2, 3);

/* ---- sync_acls.c ---- */

/* Would a new topic of this name be open to users before the source's ACLs for it are here? */
bool sync_awaits_acls(const struct sync *sync, struct str topic);

/* ---- sync_calls.c. Requests are in task->arena. A call that fails makes the round fail. ---- */

struct sync_call {
    int32_t broker_id;
    int16_t key, min_version, max_version;
    sync_reply *on_reply;
    void *item;
};

/* It takes `arena`, which holds the request and all that it points to. */
void sync_call_source(struct sync_task *task, const struct sync_call *call, struct arena *arena,
                      const void *request);
/* The same for an API that a source may lack. Then `on_unsupported` is called, and the round does not fail.
 */
typedef void sync_unsupported(struct sync_task *task, void *item);
void sync_call_optional(struct sync_task *task, const struct sync_call *call,
                        sync_unsupported *on_unsupported, struct arena *arena, const void *request);
void sync_call_broker(struct sync_task *task, const struct sync_call *call, const void *request);
struct update_mirror_request *sync_new_update(struct sync_task *task);
void sync_send_update(struct sync_task *task, const struct update_mirror_request *request);
/* Their responses will be dropped. Yields how many there were. */
int sync_drop_calls(struct sync_task *task, bool only_source);
void sync_check_calls(const struct sync_task *task);

/* Fills cluster_id, source_topics and source_brokers. A count of -1: all topics. */
void sync_ask_metadata(struct sync_task *task, const struct str *topics, int32_t count);
/* The source's topic that ours copies. NULL: it has none, or another one of this name. */
const struct source_topic *sync_source_of(const struct sync_task *task, struct str name,
                                          const struct mirrored_topic *mirrored);

static inline int32_t sync_broker_id(struct str key) /* Of a key of source_brokers. */
{
    int64_t id;
    memcpy(&id, key.data, sizeof id);
    return (int32_t)id;
}

typedef struct describe_mirrors_response_partition leader_status;
void sync_ask_leaders(struct sync_task *task, const struct topic *topic); /* Each broker once a round. */
/* NULL: the leader that the metadata names has not told it in its present epoch. */
const leader_status *sync_status(const struct sync_task *task, const struct topic *topic, int32_t index);

/* ---- foreign_configs.c ---- */

/* The value with the same meaning here; null: the default. One that is valid or unknown stays as it is. */
struct str foreign_config_value(const struct option *option, struct str value, struct arena *arena);

#endif
