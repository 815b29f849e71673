/*
 * import_plan.h - one state of the metadata for all nodes of an imported cluster.
 *
 * WHY. Each node has a copy of the metadata log, and the copies end at different offsets. Cairn starts from a
 * snapshot, which counts as committed, so all nodes need the same one.
 *
 * THE RULE. Each controller translates its own log into a plan file. Of the voters' files, every node takes
 * that with the highest (epoch, offset), as an election would: it has everything that was committed, and
 * Kafka would have committed the rest. The files of all voters are required, so that every node takes the
 * same. Voters that the operator declares lost are left out, as long as a majority remains.
 *
 * OLD FILES, from before Kafka ran again. A controller refuses its own if it does not match its log, and does
 * not replace it while others lie beside it. Every node refuses files of which no majority has seen the
 * election of the newest leader. One old file among new ones cannot be told from that of a controller that
 * was down.
 *
 * A FILE is record batches. The first has the numbers of `struct import_plan` and then the differences, one a
 * record. The others are the snapshot, which goes to each node byte for byte.
 *
 * PURE.
 */
#ifndef BROKER_CLUSTER_IMPORT_PLAN_H
#define BROKER_CLUSTER_IMPORT_PLAN_H

#include "broker/base/metadata/image.h"
#include "broker/base/net/listeners.h"
#include "broker/core/cluster/import_findings.h"
#include "messages.h"

struct kafka_metadata {
    struct image *image;   /* next_offset and epoch are those of the end of Kafka's log. */
    int64_t timestamp;     /* Of the last batch. */
    int32_t quorum_epoch;  /* The highest that this node has seen or voted in. */
    int16_t kraft_version; /* 0: the voters are those of controller.quorum.voters. */
    struct buf voters;     /* The value of the last VotersRecord; empty: there is none. */
    int64_t torn_bytes;    /* At the end of the log. */

    struct map acls;    /* Id -> struct acl. They enter the image in the review. */
    struct map early;   /* Topic id, index -> struct meta_partition that came before a lower index. */
    struct map dropped; /* What Cairn has no form for: its kind and name -> char *, the reason. */
    bool migrating;     /* From ZooKeeper. */
    bool in_transaction;
    struct buf pending; /* The open transaction's values, each after its size. */
};

struct import_plan { /* Of one controller. All zero: an empty one. */
    int32_t node_id;
    int64_t offset; /* The end of its log, and the epoch of the last record. */
    int32_t epoch;
    int32_t quorum_epoch;
    int32_t voters[QUORUM_SERVERS_MAX];
    int32_t voter_count;
    struct image *image;
    struct findings findings; /* Only differences. */
    struct buf snapshot;
};

/* After import_review(). Takes the image and the differences. `voters`: 1 to QUORUM_SERVERS_MAX. */
void import_plan_make(struct import_plan *plan, int32_t node_id, struct kafka_metadata *metadata,
                      const struct voters_record *voters, struct findings *findings);
void import_plan_free(struct import_plan *plan);

void import_plan_encode(const struct import_plan *plan, struct buf *out);
/* ERR_CORRUPT; ERR_UNSUPPORTED: a newer Cairn wrote it. Free the plan in any case. */
NODISCARD enum err import_plan_decode(struct import_plan *plan, const struct buf *file);

bool import_plan_has_voter(const struct import_plan *plan, int32_t id);
bool import_plan_is_newer(const struct import_plan *plan, const struct import_plan *other);

#endif
