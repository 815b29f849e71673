/*
 * sync_offsets.h - the task SYNC_OFFSETS: the committed offsets of the source's groups.
 *
 *     Metadata --> ListGroups --> OffsetFetch, in waves -->  (sync_offsets.c)
 *     DescribeShareGroupOffsets and DescribeConfigs of share groups, in waves -->  (sync_shares.c)
 *     our leaders --> lower after truncations --> CommitMirrorOffsets, in waves  (sync_commit.c)
 *
 * The last line also runs when the source does not respond, with what earlier rounds have read. An offset
 * beyond our high watermark is held here, and the group gets the high watermark meanwhile. So if the source
 * and this broker both fail, the group reads some records again, instead of starting by auto.offset.reset.
 *
 * INVARIANTS. `bytes` is what the groups and their offsets take.
 */
#ifndef BROKER_MIRROR_SYNC_OFFSETS_H
#define BROKER_MIRROR_SYNC_OFFSETS_H

#include "broker/services/mirror/sync.h"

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
    int32_t broker_id;  /* The source's broker that listed it. */
    bool share;         /* It is a share group, and its offsets are start offsets. */
    char id[];
};

struct source_groups {
    struct map by_id;
    struct map lowered; /* struct offset_key -> a hash of the notes that offsets were lowered for. */
    int64_t bytes;
};

/* Our topic, if the source's of this name is the one that it copies. */
const struct topic *sync_copied_topic(const struct sync_task *task, struct str name);
void sync_take_offset(struct sync_task *task, struct source_group *group, const struct topic *topic,
                      const struct offset_fetch_response_partition *told);
/* After all offsets of a response. Without an error it forgets those that the source no longer has. */
void sync_end_group(struct sync_task *task, struct source_group *group, int16_t error);

bool sync_carries_shares(const struct sync_task *task); /* Do this cluster's features allow it? */

/* The first steps of the other two files. */
void sync_read_shares(struct sync_task *task);
void sync_commit_offsets(struct sync_task *task);

#endif
