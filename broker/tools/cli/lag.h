/*
 * lag.h - how far behind readers are, in time: the age of the first record that they have not read.
 *
 * It is exact, and does not jump when a topic is written in bursts, as a number of records does.
 */
#ifndef BROKER_CLI_LAG_H
#define BROKER_CLI_LAG_H

#include "broker/front/diagnosis/findings.h"
#include "broker/tools/client/routes.h"

/* When the record at this offset was written, or the next one; negative if that is not known. */
enum { LAG_NO_RECORD = -1, LAG_UNREADABLE = -2 };
int64_t lag_time_at(struct routes *routes, const struct routed_topic *topic, int32_t partition,
                    int64_t offset);

/*
 * Checks the groups with members that these brokers coordinate, but no share groups. Only `topics` can be
 * read, by their names: each needs a reachable leader for all of its partitions.
 */
void lag_diagnose(struct client *client, const struct map *brokers, const struct map *topics,
                  struct diagnosis *diagnosis);

#endif
