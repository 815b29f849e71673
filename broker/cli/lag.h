/*
 * lag.h - how far behind readers are, in time: the age of the first record that they have not read.
 *
 * It is exact, and does not jump when a topic is written in bursts, as a number of records does.
 */
#ifndef BROKER_CLI_LAG_H
#define BROKER_CLI_LAG_H

#include "broker/client/routes.h"
#include "broker/diagnosis/findings.h"

/* When the record at this offset was written, or the next one; -1: there is none, or nobody can tell. */
int64_t lag_time_at(struct routes *routes, const struct routed_topic *topic, int32_t partition,
                    int64_t offset);

/*
 * Yields those with members, but no share groups, in `lags`, allocated in `arena`. Only `topics` count, by
 * their names: each needs a leader for all of its partitions.
 */
int32_t lag_of_groups(struct client *client, const struct map *topics, struct arena *arena,
                      struct lag **lags);

#endif
