/*
 * source.h - a model of the Kafka cluster that a mirror copies from.
 *
 * Its brokers are machines of the world and speak Kafka's protocol in the versions of one release. They share
 * one log for each partition, which outlives them.
 *
 * The model keeps every batch that was ever committed. An unclean election or a recreated topic begins a new
 * history of the partition. Each history has one bit, and a batch has the bits of all histories that have it.
 *
 * The releases are Kafka 2.1 to 4.1, with up to three brokers and no ACLs, SASL or TLS. Producers are plain,
 * idempotent or transactional, and use the ids that this cluster gives out. Topics may be compacted, have
 * gaps of more than 2^31 offsets, and get new partitions. The faults are elections, stale metadata, a high
 * watermark that falls back, unclean truncation, a start offset that moves, a recreated topic and outages.
 */
#ifndef TESTS_SIM_SOURCE_H
#define TESTS_SIM_SOURCE_H

#include "tests/sim/client.h"

enum { SOURCE_TOPICS = 2, SOURCE_PARTITIONS = 3, SOURCE_PORT = 9094 };
enum { SOURCE_PRODUCERS = 3, SOURCE_RECORDS = 6, SOURCE_KEYS = 12 };

struct source_release {
    const char *name;
    int16_t metadata, list_offsets, epoch_end, fetch, describe_configs; /* The highest versions. */
    bool has_ids, tells_epoch_ends;
};

struct source_batch {
    int64_t base, next;
    int32_t epoch;
    uint32_t histories;
    int serial;   /* It is in the value of each record. */
    int producer; /* Index; -1: none. */
    int16_t producer_epoch;
    int32_t next_sequence;
    bool transactional, marker, commit;
    uint8_t keys[SOURCE_RECORDS];
    unsigned tombstones, kept; /* One bit for each record. */
    bool removed;
    int64_t cleaned_us;       /* Since when delete.retention.ms counts; 0: it does not yet. */
    VEC(struct buf) versions; /* As it was written, and after each compaction that changed it. */
};
typedef VEC(struct source_batch *) source_batch_list;

struct source_commit { /* Of the group of mirror_offsets.h. */
    int64_t offset;
    int32_t epoch;
    bool here, acknowledged;
};

struct source_partition {
    struct source_topic *topic;
    int32_t index;
    source_batch_list all; /* Of all histories. */
    source_batch_list log; /* Of the present one, including those that were removed. */
    uint32_t history;      /* The present one's bit. */
    int64_t start, end, cleaned_end;
    int64_t highest_start, highest_cleaned;
    int64_t final_gap; /* Compaction has removed all batches from this offset to the end; 0: it has not. */
    VEC(struct epoch_start) epochs;
    int32_t leader, epoch, former_leader, former_epoch; /* Leaders are machine numbers. */
    int64_t stale_until_us;                             /* Metadata may still name the former one... */
    int64_t behind_until_us, behind_watermark;          /* ...and the new one has an old high watermark. */

    VEC(struct source_commit) commits;
    size_t commit_in_flight; /* The index of the last one that was sent to this cluster. */
    bool group_stopped;      /* The group commits no more at the source. */
};

enum source_policy { SOURCE_DELETES, SOURCE_COMPACTS, SOURCE_ONCE_COMPACTED };

struct source_topic {
    const char *name;
    struct uuid id;
    enum source_policy policy;
    int32_t partition_count;
    struct source_partition partitions[SOURCE_PARTITIONS];
    int64_t absent_until_us;
    bool recreated;
    bool stopped; /* Its producers only end their transactions. */
    bool forced;  /* The admin client has asked for a forced promotion. */
    bool tiered;  /* It has asked for tiered storage of the copy. */
};

struct source_cluster {
    struct world *world;
    const struct source_release *release;
    struct source_topic topics[SOURCE_TOPICS];
    int topic_count, serial;
    int64_t producer_ids[SOURCE_PRODUCERS]; /* -1: that one does not write yet. */
    bool truncates, recreates, trims, jumps, has_outages;
    int64_t pause_us, delete_retention_ms;
    struct timer step;
};

static inline int source_last_machine(const struct world *world)
{
    return world->plan.nodes + world->plan.clients;
}

/* ---- source_log.c ---- */

void source_begin(struct world *world);
void source_end(struct world *world);
/* Its producers have these ids too, and begin to write. */
void source_share_ids(struct source_cluster *source, int64_t first, int64_t second);
void source_stop_writers(struct world *world, struct source_topic *topic);

struct source_topic *source_topic(const struct world *world, struct str name); /* NULL: there is none. */
bool source_has_gaps(const struct world *world, const char *topic);
size_t source_batch_at(const struct source_partition *partition, int64_t offset); /* Index in its log. */
enum fate source_fate(const struct source_partition *partition, size_t index);
/* The marker that ends this batch's transaction in one history; NULL: it has none. */
const struct source_batch *source_marker(const struct source_partition *partition,
                                         const struct source_batch *batch, uint32_t history);
/* The first offset of the transactions open at `end`, if there are several and compaction has removed a
 * later batch; or INT64_MAX. */
int64_t source_compacted_txns(const struct source_partition *partition, int64_t end);
struct source_partition *source_any_partition(struct world *world);
bool source_is_open(const struct source_partition *partition, int producer);
/* Was the transaction that a mirror's marker ends open there, with all of its records deleted? */
bool source_has_deleted_open_txn(const struct source_cluster *source,
                                 const struct source_partition *partition, const struct record_batch *marker);
/* Only markers of such transactions may follow: the last stable offset has not shown that they were open. */
bool source_ends_at(const struct source_partition *partition, int64_t offset);
/* The mirror's log cleaner may have removed some of its records. */
bool source_is_part_of(const struct record_batch *batch, const struct source_batch *of);
int64_t source_stable_offset(const struct source_partition *partition);
struct epoch_start source_end_of_epoch(const struct source_partition *partition, int32_t epoch);

/* ---- final_gap.c ---- */

void final_gap_add(struct world *world, struct source_partition *partition);

/* ---- source_broker.c ---- */

extern const struct role source_broker_role;

#endif
