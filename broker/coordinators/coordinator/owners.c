/* owners.c - see owners.h. */
#include "broker/coordinators/coordinator/owners.h"

#include "broker/core/replica/ownership.h"

static const struct topic *topic_of(const struct coordinators *coordinators, enum coordinator_type type)
{
    return image_topic(coordinators->settings->image, str_of(coordinators->kinds[type]->topic));
}

static int leading_loop(const struct coordinators *coordinators, const struct topic *topic, int32_t index)
{
    const struct partition *partition = replicas_peek(coordinators->replicas, topic->id, index);
    return partition && partition->role == PARTITION_LEADER ? partition->loop : NO_COORDINATOR;
}

int coordinator_loop(const struct coordinators *coordinators, enum coordinator_type type, struct str key)
{
    const struct topic *topic = topic_of(coordinators, type);
    if (!topic || topic->partition_count == 0)
        return NO_COORDINATOR;
    return leading_loop(coordinators, topic, coordinator_partition(key, topic->partition_count));
}

int coordinator_loop_at(const struct coordinators *coordinators, enum coordinator_type type, int32_t index)
{
    const struct topic *topic = topic_of(coordinators, type);
    return topic ? leading_loop(coordinators, topic, index) : NO_COORDINATOR;
}

void coordinator_loops(const struct coordinators *coordinators, enum coordinator_type type,
                       bool loops[DATA_LOOPS_MAX + 1])
{
    const struct topic *topic = topic_of(coordinators, type);
    for (int32_t index = 0; topic && index < topic->partition_count; index++) {
        int loop = leading_loop(coordinators, topic, index);
        if (loop != NO_COORDINATOR)
            loops[loop] = true;
    }
}

int coordinators_loading(const struct coordinators *coordinators)
{
    const struct loops *loops = coordinators->loop->loops;
    int count = 0;
    for (int number = 0; number <= loops->started; number++)
        count += __atomic_load_n(&loops->at[number]->coordinators->loading, __ATOMIC_RELAXED);
    return count;
}

/* ---- memory ---- */

static int64_t *total_of(const struct coordinators *coordinators, int kind)
{
    return &coordinators->loop->loops->control.coordinators->total_bytes[kind];
}

int64_t coordinators_used_elsewhere(const struct coordinators *coordinators, int kind)
{
    if (!coordinators->loop)
        return 0;
    return __atomic_load_n(total_of(coordinators, kind), __ATOMIC_RELAXED) -
           coordinators->published_bytes[kind];
}

void coordinators_publish(struct coordinators *coordinators)
{
    for (int kind = 0; kind < MEMORY_KINDS; kind++) {
        int64_t used = kind == MEMBER_MEMORY ? coordinators->told_bytes : coordinators->lasting_bytes[kind];
        int64_t added = used - coordinators->published_bytes[kind];
        if (added)
            __atomic_add_fetch(total_of(coordinators, kind), added, __ATOMIC_RELAXED);
        coordinators->published_bytes[kind] = used;
    }
}

/* ---- the control loop ---- */

bool coordinators_try_pause(const struct coordinators *control, enum coordinator_type type)
{
    struct loops *loops = control->loop->loops;
    bool needed[DATA_LOOPS_MAX + 1] = {false};
    coordinator_loops(control, type, needed);

    /* Only a pause of all loops holds those that are late for each other. */
    for (int number = 1; number <= loops->started; number++)
        if (needed[number])
            return loops_try_pause(loops, ALL_LOOPS);
    return true;
}

struct shard *coordinators_next(const struct coordinators *control, enum coordinator_type type,
                                struct shard_cursor *cursor)
{
    const struct loops *loops = control->loop->loops;
    struct shard *shard;
    for (; cursor->loop <= loops->started; *cursor = (struct shard_cursor){cursor->loop + 1, 0})
        if (loops_may_use(loops, cursor->loop) &&
            map_next(&loops->at[cursor->loop]->coordinators->shards[type], &cursor->at, &shard))
            return shard;
    return NULL;
}
