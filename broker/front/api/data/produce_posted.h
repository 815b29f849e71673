/*
 * produce_posted.h - a batch for a partition that another event loop owns; see producing.h.
 *
 * The connection's loop posts the batch to the owner, without copying it. The owner verifies its transaction,
 * appends it, waits for the replicas, and posts it back. In between the owner alone uses the struct produced
 * and its result, and reads of the request only what never changes.
 *
 *     posted --> with the owner --appended and replicated, or rejected--> posted back
 *                     ^-- a timeout is posted behind it, and comes back as well
 *
 * Messages between two loops keep their order, and a connection changes loops only when nothing is in flight:
 * so batches are appended in the order in which the client sent them.
 */
#ifndef BROKER_API_DATA_PRODUCE_POSTED_H
#define BROKER_API_DATA_PRODUCE_POSTED_H

#include "broker/front/api/data/producing.h"

/* For the connection's loop. With an `error` the owner only records that the batch was rejected. */
void produced_post(struct produced *produced, struct partition *partition, int16_t error);
void produced_post_timeout(struct produced *produced);

/* For the owner: one thing that it waited for has ended. After the last one it is posted back. */
void posted_batch_end_wait(struct produced *produced);

#endif
