/*
 * group_world.h - groups without a broker around them: requests go in, replies come out at once, and the
 * records stand in a list, from which the same groups can be made again.
 */
#ifndef TESTS_UNIT_GROUP_WORLD_H
#define TESTS_UNIT_GROUP_WORLD_H

#include "broker/coordinators/group/group.h"
#include "common/prng.h"

struct group_world {
    struct env env; /* First. */
    const struct coordinator_kind *kind;
    uint64_t seed;
    struct prng prng;
    bool calm; /* Nothing gets lost any more. */
    int64_t now_ms;
    struct timers timers;
    struct logger logger;
    struct config config;
    struct image *image;
    struct settings settings;
    struct coordinators coordinators;
    struct budget budget; /* Of requests, by which groups are measured: without limit. */
    struct job *jobs;     /* For helpers, the last one first. */
    bool helping;
    int64_t steps;   /* Of matching patterns, as common/pattern.h counts them, but those of helpers. */
    struct plog log; /* Only its end. */
    struct partition partition;
    struct shard shard;
    struct groups *groups;   /* Unless it is another kind. */
    VEC(struct buf) batches; /* All that was written. */
    bool stuck;              /* Too few replicas are in sync: nothing can be written. */
    bool commits_late;       /* The test ends waits itself, such as... */
    struct shard_wait *late; /* ...the last one. */
    const void *reply;       /* The last one; NULL: none yet. It lives as long as its request. */
    void (*on_reply)(struct request *request, const void *response); /* NULL: `reply` is enough. */
};

extern struct group_world group_world; /* Criterion runs each test in a process of its own. */

void group_world_begin(uint64_t seed);
void group_world_begin_as(const struct coordinator_kind *kind, uint64_t seed); /* txn_kind, say. */
void group_world_end(void);
void group_world_set(const char *name, const char *value);    /* A setting of the broker. */
void group_world_topic(const char *name, int32_t partitions); /* New, or with more partitions than before. */
void group_world_pass(int64_t ms);                            /* Timers fire on the way. */
bool group_world_help(void);      /* In another turn a helper does one job. false: there is none. */
void group_world_fail_over(void); /* Another coordinator replays the records. */

#endif
