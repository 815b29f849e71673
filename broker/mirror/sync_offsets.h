/*
 * sync_offsets.h - the task SYNC_OFFSETS: the committed offsets of the source's groups.
 *
 *     Metadata --> ListGroups --> OffsetFetch, in waves -->  (sync_offsets.c)
 *     our leaders --> lower after truncations --> CommitMirrorOffsets, in waves  (sync_commit.c)
 *
 * The second half also runs when the source does not respond, with what earlier rounds have read. An offset
 * beyond our high watermark is held here, and the group gets the high watermark meanwhile. So if the source
 * and this broker both fail, the group reads some records again, instead of starting by auto.offset.reset.
 *
 * INVARIANTS. `bytes` is what the groups and their offsets take.
 */
#ifndef BROKER_MIRROR_SYNC_OFFSETS_H
#define BROKER_MIRROR_SYNC_OFFSETS_H

#include "broker/mirror/sync.h"

#define OFFSETS_TOPIC STR("__consumer_offsets")

struct offset_key { /* Our topic. */
    struct uuid topic_id;
    int32_t index;
};

struct source_offset {
    struct offset_key key;
    int32_t leader_epoch;
    int64_t offset;
    uint64_t round; /* The last that read it. */
    enum offset_change change;
    bool sent; /* In the request in flight. */
    char metadata[];
};

struct source_group {
    struct map offsets; /* struct offset_key -> struct source_offset */
    uint64_t round;     /* The last that listed it. */
    char id[];
};

struct source_groups {
    struct map by_id;
    struct map lowered; /* struct offset_key -> a hash of the notes that offsets were lowered for. */
    int64_t bytes;
};

void sync_commit_offsets(struct sync_task *task); /* The first step of the second half. */

#endif
