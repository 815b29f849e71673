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
#ifndef BROKER_CLI_MIGRATE_IMPORT_PLAN_H
#define BROKER_CLI_MIGRATE_IMPORT_PLAN_H

#include "broker/cli/migrate/import_metadata.h"
#include "broker/net/listeners.h"
#include "messages.h"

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
