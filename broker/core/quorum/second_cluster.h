/*
 * second_cluster.h - a cluster that has formed in the place of an older one stops when that one contacts it.
 *
 * Each metadata fetch says which voter of the sender's metadata log it is addressed to. A controller belongs
 * to a second cluster if that voter has its node id and address but another directory, and the sender's
 * cluster is older. That is so in two cases:
 *
 *   - This process has founded its cluster. It has had the address ever since, so no clock is needed.
 *   - The sender's metadata log began earlier than this one.
 *
 * A node that only has a wrong address in its config proves nothing, because its log names another address.
 * Neither does a node of a second cluster that calls the first one after its return.
 *
 * A majority that has a cluster.id forms without the other voters, whose directories it does not know. One of
 * those may be a quorum of one with the same id, since its file lacks the list. It takes no part in the
 * callers' elections, and decides which cluster is the second: its own if that has no topic, else the newer.
 *
 * The controller tells its leader, and the leader tells every node that fetches from it. They all exit. The
 * controllers leave the file `second-cluster`, which founding_open() finds.
 *
 * OWNER: struct quorum. THREAD: the control loop.
 */
#ifndef BROKER_QUORUM_SECOND_CLUSTER_H
#define BROKER_QUORUM_SECOND_CLUSTER_H

#include "messages.h"
#include "protocol/kafka_error.h"
#include "storage/plog.h"

struct quorum;
struct quorum_peer;
struct request;

/* The error of a Fetch response by which a controller stops the other nodes of its cluster. */
enum { SECOND_CLUSTER_ERROR = KE_INVALID_REGISTRATION };

void second_cluster_init(struct quorum *quorum);
void second_cluster_free(struct quorum *quorum);
void second_cluster_marker_path(const struct quorum *quorum, char path[SEGMENT_PATH_MAX]);

/* After the voters of a control batch are noted. `offset` is -1 for a batch of a snapshot. */
void second_cluster_on_voters(struct quorum *quorum, int64_t offset, int64_t timestamp_ms);
/* On the active controller: records when the cluster was founded, so that it outlives the first batch. */
void second_cluster_record_founding(struct quorum *quorum);

/* Fills in the fields of an outgoing fetch that concern the sender's cluster. `to` may be NULL. */
void second_cluster_describe(const struct quorum *quorum, const struct quorum_peer *to,
                             struct fetch_request_caller *caller, struct arena *arena);
/* Whether the request may be another cluster's. Its sender answers the rejection with a fetch. */
bool second_cluster_rejects_vote(const struct quorum *quorum, const struct vote_request *request);
bool second_cluster_rejects_begin(const struct quorum *quorum,
                                  const struct begin_quorum_epoch_request *request);
/* Sees each metadata fetch first. Returns the error with which it has to be rejected, or KE_NONE. */
int16_t second_cluster_on_fetch(struct quorum *quorum, const struct request *request);
/* This process has stopped a newer cluster, and is still the only voter. */
bool second_cluster_has_stopped_other(const struct quorum *quorum);
void second_cluster_on_told(struct quorum *quorum); /* A response had SECOND_CLUSTER_ERROR. */
/* The error for fetches that are waiting for records, or KE_NONE. */
int16_t second_cluster_error(const struct quorum *quorum, const struct fetch_request *request);

#endif
