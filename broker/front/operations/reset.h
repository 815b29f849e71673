/*
 * reset.h - where a reset puts a group's offsets, and the request that commits them.
 *
 * The caller adds all partitions, checks reset_find_unshiftable(), stores in `found` what reset_needs()
 * names, and calls reset_plan(). One request then commits the whole plan, so a partition that cannot be
 * planned leaves all others unchanged, and a retry does not apply a shift twice.
 *
 * PURE. The caller authorizes, sends, retries and prints.
 */
#ifndef BROKER_OPERATIONS_RESET_H
#define BROKER_OPERATIONS_RESET_H

#include "broker/front/operations/offsets.h"
#include "common/vec.h"

enum reset_target {
    RESET_EARLIEST,
    RESET_LATEST,
    RESET_OFFSET,
    RESET_TIMESTAMP,
    RESET_SHIFT,
    RESET_LAST,    /* The value counts back from the end. It is not negative. */
    RESET_CURRENT, /* A committed offset stays, even out of range. Other partitions go to the end. */
};

/* Ask in this order. A record that arrives after a search by time has found none is then not skipped. */
enum reset_lookup { RESET_START, RESET_END, RESET_BY_TIME, RESET_LOOKUPS };

enum reset_outcome { RESET_AS_ASKED, RESET_BEFORE_START, RESET_AFTER_END, RESET_NO_LATER_RECORD };

struct reset_partition {
    struct topic_partition_id id;
    int64_t committed; /* It is -1 if the group has no offset here. */
    int64_t value;     /* It is the reset's, unless the caller has an offset for each partition. */
    int64_t found[RESET_LOOKUPS];

    int64_t wanted, offset; /* The new offset, before and after it is moved into range. */
    enum reset_outcome outcome;
};

struct reset {
    enum reset_target target;
    int64_t value;
    VEC(struct reset_partition) partitions; /* The caller frees them. */
};

struct reset_commit {
    int16_t key, version;
    const void *request;
};

struct reset_partition *reset_add(struct reset *reset, struct topic_partition_id id, int64_t committed);
/* Returns a partition in which a shift has no committed offset to start from, or NULL. */
const struct reset_partition *reset_find_unshiftable(const struct reset *reset);
/* Returns whether the plan depends on this lookup. It always sets the timestamp for ListOffsets. */
bool reset_needs(const struct reset *reset, enum reset_lookup lookup, int64_t *timestamp);
void reset_plan(struct reset *reset);

/* What a planned reset does to the records that the log holds. */
struct reset_effect {
    int64_t repeated; /* They were consumed, and will be again. */
    int64_t skipped;  /* They were not consumed, and will not be. */
    bool is_exact;    /* Otherwise both are upper bounds. */
};

/*
 * It needs RESET_START and RESET_END. A share group may have finished records after its start offset, so it
 * gives the number of those that are `unfinished`, or -1 if that is not known. Other groups give INT64_MAX.
 */
struct reset_effect reset_effect_of(const struct reset_partition *partition, int64_t unfinished);

/* A reset creates a missing group. It is a share group if this holds for a config that is set for it. */
bool reset_config_means_share(struct str name);

struct reset_commit reset_commit(const struct reset *reset, struct str group, bool is_share,
                                 struct arena *arena);
/* Returns the first error in the response to that request. Its message may be null. */
int16_t reset_commit_error(bool is_share, const void *response, struct str *message);
bool reset_error_means_members(int16_t error);

#endif
