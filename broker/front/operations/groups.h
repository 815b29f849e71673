/*
 * groups.h - a group of any type, with its members, assignments, offsets and lag.
 *
 * The caller sends the requests to the group's coordinator, and works in this order:
 *
 *   groups_describe_request, groups_offsets_request  ->  groups_take  ->  group_sort_partitions
 *       ->  groups_end_lookups  ->  ListOffsets (offsets.h)  ->  group_take_starts  ->  group_take_ends
 *
 * Each type has a describe request of its own, to which a group of another type does not exist. An offset,
 * epoch, lag or age that is not known is -1.
 *
 * PURE. A group borrows its text from the responses, unless the reader copies it.
 */
#ifndef BROKER_OPERATIONS_GROUPS_H
#define BROKER_OPERATIONS_GROUPS_H

#include "broker/front/operations/offsets.h"
#include "common/minmax.h"
#include "common/vec.h"

enum { GROUPS_AT_ONCE = 100 }; /* The most groups that one request should name. */

enum group_type {
    GROUP_TYPE_CLASSIC,
    GROUP_TYPE_CONSUMER,
    GROUP_TYPE_SHARE,
    GROUP_TYPE_STREAMS,
    GROUP_TYPES
};
extern const char *const group_type_names[GROUP_TYPES];

struct described_partition {
    struct topic_partition_id id;
    int64_t committed; /* In a share group, this is the start offset. */
    int32_t leader_epoch;
    int64_t end, lag;
    int64_t age_ms; /* The caller may put the age of the first unconsumed record here. */

    /* In a share group with a back-off or a delay; otherwise all are 0. */
    int64_t waiting, next_due_ms;
    int64_t lag_offset; /* The first record that is neither finished nor waiting. */

    int64_t log_start; /* It is 0 unless it is known. */
};

/* The offset of the record whose age is the time lag. */
static inline int64_t first_lagging_offset(const struct described_partition *partition)
{
    return max_of(partition->lag_offset, partition->committed);
}

struct member_partitions { /* It is a VEC, in the order of the response. */
    struct topic_partition_id *items;
    size_t count, cap;
};

struct described_member {
    struct str id, instance_id, client_id, host;
    int32_t epoch;
    int8_t type; /* In a consumer group, 0 is the classic protocol and 1 that of KIP-848. Otherwise -1. */
    struct member_partitions assigned, target;
};

struct group_assignment {
    struct topic_partition_id id;
    int32_t member; /* The index in `members`. */
};

struct described_group {
    struct str id, state, protocol_type;
    enum group_type type;
    int32_t coordinator;

    bool is_described; /* A describe response has set the fields from here to `members`. */
    struct str assignor;
    struct str rebalances; /* See group_next_rebalance(). */
    int32_t epoch, assignment_epoch;
    VEC(struct described_member) members;

    /* The offsets of a share group set these. */
    struct str dead_letter_fault; /* Why its dead-letter topic does not work; empty: no cause is known. */
    bool starts_at_end;           /* It skips the records that precede its first fetch of a partition. */

    VEC(struct group_assignment) assignments;   /* They are sorted by partition, then by member. */
    VEC(struct described_partition) partitions; /* Each is assigned or has an offset. They are sorted. */
};

void described_group_free(struct described_group *group);

/* ---- requests and responses ---- */

struct groups_request {
    int16_t key, version;
    const void *body; /* It lives in the arena, and borrows `ids`. */
};

struct groups_request groups_describe_request(enum group_type type, struct str *ids, int32_t count,
                                              struct arena *arena);
struct groups_request groups_offsets_request(enum group_type type, const struct str *ids, int32_t count,
                                             struct arena *arena);

struct groups_reader {
    struct arena *arena;
    bool copies_text;           /* Text is copied into the arena, so that the groups outlive the response. */
    bool only_counts_members;   /* Members get no text and no partitions. */
    bool keeps_unknown_offsets; /* A partition that is listed without an offset is added too. */

    struct described_group *only; /* The request named only this group. With NULL, `find` is called. */
    struct described_group *(*find)(void *context, struct str id); /* It returns NULL to skip a group. */

    /*
     * Returns how many partitions the topic has, or 0 if it may not be shown. With NULL, all are shown. Only
     * assignments are filtered, since the coordinator filters the offsets.
     */
    int32_t (*shown_partitions)(void *context, struct str topic);
    void *context;
};

struct groups_outcome {
    int32_t count;      /* The number of groups in the response. */
    int16_t error;      /* The last error of a group. Such a group stays unchanged. */
    struct str message; /* It belongs to the error, and is borrowed from the response. */
};

/* Reads the response to one of the two requests above. */
struct groups_outcome groups_take(const struct groups_reader *reader, int16_t key, const void *response);

/* Whether the error only says that there is no such group of the type asked for, or that it is disabled. */
bool group_may_have_other_type(int16_t error);

struct described_group group_from_listing(const struct list_groups_response_group *listed,
                                          int32_t coordinator);

/* Call it after all responses. It fills `assignments`, and completes and sorts `partitions`. */
void group_sort_partitions(struct described_group *group);

/* Returns NULL if the partition is not assigned and has no offset. */
struct described_partition *group_find_partition(const struct described_group *group,
                                                 struct topic_partition_id id);
int64_t group_committed_offset(const struct described_group *group, struct str topic, int32_t index);

/* Returns NULL if no member has the partition. Its assignments to other members follow this one. */
const struct group_assignment *group_first_assignment(const struct described_group *group,
                                                      struct topic_partition_id id);

struct group_rebalance {
    int64_t at_ms;
    struct str reason;
};

/* Takes the latest rebalance off a copy of `rebalances`. Returns false if none is left. */
bool group_next_rebalance(struct str *lines, struct group_rebalance *rebalance);

/* ---- lag ---- */

/* Returns a query for the end of each partition of the groups, sorted. The caller fills in the leaders. */
struct offset_query groups_end_lookups(const struct described_group *groups, size_t count,
                                       struct arena *arena);
/* The same lookups, for OFFSET_EARLIEST. Without this step, the lag also counts deleted records. */
void group_take_starts(struct described_group *group, const struct offset_lookup *starts, size_t count);
void group_take_ends(struct described_group *group, const struct offset_lookup *ends, size_t count);

/* Sets the end offset and the lag. Without a committed offset, the lag is not known. */
void group_set_end(const struct described_group *group, struct described_partition *partition, int64_t end);

/* Returns the request that reads the timestamp of the partition's first lagging record. */
struct search_records_request *group_age_request(const struct described_partition *partition,
                                                 struct uuid topic_id, struct arena *arena);
/* Sets the partition's age. The response may be NULL. */
void group_take_age(struct described_partition *partition, const struct search_records_response *response,
                    int64_t now_ms);

/* Sums the lag in one topic, or in all (null). Returns -1 without offsets, or if the lag of one is unknown.
 */
int64_t group_lag(const struct described_group *group, struct str topic);

/* What is known of a lag even where group_lag() is not. */
struct lag_bounds {
    int64_t least;  /* -1: nothing is known of any partition. */
    int64_t most;   /* It adds all records of partitions without an offset. -1: a leader has not responded. */
    int64_t missed; /* These were deleted before the group had consumed them, and are no lag. */
};

/* Sums these partitions of a group, in one topic or in all (null). */
struct lag_bounds group_lag_bounds(const struct described_partition *partitions, size_t count,
                                   struct str topic);

struct waiting_sum {
    int64_t records;     /* -1: it is no share group, or a leader has not responded. */
    int64_t next_due_ms; /* -1: no record is known to wait. */
};

/* What waits for a back-off or a delay in these partitions of the group. */
struct waiting_sum group_waiting(const struct described_group *group,
                                 const struct described_partition *partitions, size_t count);

/* Whether `doctor` examines the lag of this group. */
bool group_is_diagnosed(const struct described_group *group);

/* Adds two numbers that are not negative. A client may commit any offset. */
static inline int64_t sum_capped(int64_t one, int64_t other)
{
    return one > INT64_MAX - other ? INT64_MAX : one + other;
}

#endif
