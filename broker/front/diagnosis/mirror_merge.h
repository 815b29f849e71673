/*
 * mirror_merge.h - the mirrors of a cluster, merged from the responses of all its brokers.
 *
 * WHY. Each broker knows the progress of only the partitions that it leads, and one broker knows whether the
 * source answers. What no response covers is unknown, and is never taken for "no lag".
 *
 * PURE.
 */
#ifndef BROKER_DIAGNOSIS_MIRROR_MERGE_H
#define BROKER_DIAGNOSIS_MIRROR_MERGE_H

#include "broker/base/metadata/mirrors.h"
#include "common/vec.h"
#include "messages.h"

struct viewed_partition {
    const struct describe_mirrors_response_topic *topic;
    const struct describe_mirrors_response_partition *status; /* NULL: no leader has reported it. */
    int32_t index;
    int32_t leader; /* -1 without a status. */
};

struct viewed_mirror {
    const struct describe_mirrors_response_mirror *about; /* From its sync broker, if that has responded. */
    bool from_sync_broker;
    struct viewed_partition *partitions; /* By topic name and index. */
    int32_t partition_count;
};

struct mirror_view {
    struct arena arena;
    VEC(struct viewed_mirror) mirrors; /* By name. */
    int16_t error;                     /* Why a broker refused to describe them. */
    int32_t responses;
    int64_t metadata_offset; /* The changes below it are in effect on all brokers that responded. */
};

struct mirror_totals {
    int64_t lag_records, lag_ms; /* The sum and the maximum over the partitions whose lag is known. */
    int32_t unknown, failed, troubled;
};

struct mirror_response {
    int32_t broker;
    const struct describe_mirrors_response *body; /* Borrowed by the view. */
};

/* `view` has no mirrors yet. false: a response has an impossible number of partitions. */
NODISCARD bool mirror_view_merge(struct mirror_view *view, const struct mirror_response *responses,
                                 size_t count);
void mirror_view_free(struct mirror_view *view);

struct str viewed_setting(const struct viewed_mirror *mirror,
                          const char *name); /* Null: not set, or secret. */
bool viewed_is_promoted(const struct viewed_partition *partition);
bool viewed_has_lag(const struct viewed_partition *partition); /* Is its lag known? */
struct str viewed_state(const struct viewed_partition *partition);
struct str viewed_problem(const struct viewed_partition *partition); /* Null: none. */
struct mirror_totals viewed_totals(const struct viewed_mirror *mirror);
/* A note in plain words. */
struct str mirror_note_explain(const struct describe_mirrors_response_note *note, struct arena *arena);

#endif
