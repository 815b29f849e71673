/*
 * topology.h - what a Streams application consists of, and which topics it needs (KIP-1071).
 *
 * Its parts, the subtopologies, have nothing but topics between them. One that reads topics of up to N
 * partitions is done in N tasks. What goes from part to part travels through repartition topics, and what a
 * part remembers stands in changelogs: topics that the application does not make itself, and whose sizes
 * follow from those that it reads.
 *
 * PURE. SPEC: KIP-1071, and KIP-221 for sizes that the application chose.
 */
#ifndef BROKER_GROUP_TOPOLOGY_H
#define BROKER_GROUP_TOPOLOGY_H

#include "broker/base/metadata/image.h"

#include "messages.h"

/* More than any application has; what a plan costs is bounded by them. */
enum {
    SUBTOPOLOGIES_MAX = 500,
    SUBTOPOLOGY_ID_MAX = 64, /* Bytes. It stands in the records of each member; Streams just counts. */
    TOPOLOGY_TOPICS_MAX = 5000,
    TOPOLOGY_BYTES_MAX = 1024 * 1024, /* Of its record. */
    TASKS_MAX = 100000
};

/* What a member is told of its group, in the numbers of StreamsGroupHeartbeat. */
enum streams_status {
    STREAMS_FINE = -1,
    STREAMS_STALE_TOPOLOGY,
    STREAMS_MISSING_SOURCE_TOPICS,
    STREAMS_INCORRECTLY_PARTITIONED_TOPICS,
    STREAMS_MISSING_INTERNAL_TOPICS,
    STREAMS_SHUTDOWN_APPLICATION,
    STREAMS_ASSIGNMENT_DELAYED,
    STREAMS_MISSING_CLIENT_TAGS,
};

/* As it stands in the log: its parts sorted by id. Heartbeats have a type of this very layout. */
typedef struct streams_group_topology_value topology_value;
typedef struct streams_group_topology_value_repartition_source_topic topology_topic;

/* Sorts the parts. NULL: a group can have this topology. */
const char *topology_find_fault(topology_value *topology, struct arena *arena);
int32_t topology_find(const topology_value *topology, struct str subtopology_id); /* Its place; -1: none. */
bool topology_part_reads(const topology_value *topology, int32_t part, struct str topic);
/* The topics that a part reads, one after the other: size_t at = 0; while (topology_next_source(...)) ... */
bool topology_next_source(const topology_value *topology, int32_t part, size_t *at, struct str *name);
/* All topics that it names, in the same way. */
bool topology_next_topic(const topology_value *topology, size_t *at, struct str *name);

/* What a topology comes to with the topics that there are. */
struct task_plan {
    enum streams_status status; /* Anything but STREAMS_FINE: nobody can work yet. */
    char *why;                  /* For people. NULL: it is fine. */
    VEC(int32_t) tasks;         /* Of each part. */
    VEC(struct {
        const topology_topic *topic; /* Of the topology. */
        int32_t partitions;
    })
    missing; /* Topics to create. */
};

void plan_make(struct task_plan *plan, const topology_value *topology, const struct image *image);
bool plan_is_same(const struct task_plan *a,
                  const struct task_plan *b); /* The same work in the same tasks? */
void plan_free(struct task_plan *plan);

#endif
