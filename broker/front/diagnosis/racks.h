/*
 * racks.h - what the loss of each rack would cost: partitions, and the metadata quorum.
 *
 * Add the brokers, then the voters, then the partitions. The cost goes by the ISRs and the voters as they are
 * now, and leaves out what is offline or under min ISR already. A broker without a rack is lost with none.
 *
 * PURE. A partition takes time by its replicas, not by the number of racks.
 */
#ifndef BROKER_DIAGNOSIS_RACKS_H
#define BROKER_DIAGNOSIS_RACKS_H

#include "common/map.h"
#include "common/str.h"
#include "common/vec.h"

struct rack {
    struct str name; /* Borrowed. Null for the nodes that have no known rack. */
    VEC(int32_t) brokers, voters;
    int32_t live_voters;
    bool takes_replicas; /* One of its brokers can be given a replica. */
    int64_t leaders, replicas;
    int64_t offline, under_min_isr; /* Partitions that its loss would make so. None counts as both. */
};

struct racks {              /* All zero at first. */
    VEC(struct rack *) all; /* By name; the one without a name is last. */
    struct map by_broker;
    int32_t named, with_brokers, taking_replicas; /* Counts of the racks that have a name. */
    int32_t voters, live_voters;
};

struct racked_partition {
    int32_t leader, min_isr;
    const int32_t *replicas, *isr;
    int32_t replica_count, isr_count;
};

struct rack_spread {
    bool shares_needlessly; /* Two replicas are in one rack, and a rack that takes replicas has none. */
    bool has_isr_in_one;    /* The whole ISR is in one rack, and a replica is in another. */
};

enum quorum_fate { QUORUM_FATE_UNKNOWN, QUORUM_FATE_SURVIVES, QUORUM_FATE_STOPS };

void racks_add_broker(struct racks *racks, int32_t id, struct str name, bool takes_replicas);
/* `name` counts only for a voter that is not a broker. */
void racks_add_voter(struct racks *racks, int32_t id, struct str name, bool is_live);
struct rack_spread racks_add_partition(struct racks *racks, const struct racked_partition *partition);
void racks_free(struct racks *racks);

const struct rack *racks_unnamed(const struct racks *racks); /* NULL: every node has a rack. */
/* It is unknown without voters, and if it depends on voters whose rack is not known. */
enum quorum_fate racks_quorum_without(const struct racks *racks, const struct rack *lost);

#endif
