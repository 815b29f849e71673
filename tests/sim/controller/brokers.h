/*
 * brokers.h - what the committed metadata says of brokers and topics, and what the nodes make of it.
 *
 * Each batch is replayed here as it is committed, into an image that belongs to no node. So every state that
 * the cluster was ever in is looked at, also one that no node stops at.
 *
 *   M1  a node has whole committed batches, and its replicas have heard of all that is in them
 *   M2  a registration has its own offset for an epoch, and follows the fencing of the one before
 *   M3  who is fenced or leaves gets no part in a partition; who is let in knows that he was out
 *   M5  no topic has the id of an earlier one, and no replica outlives its topic
 */
#ifndef TESTS_SIM_BROKERS_H
#define TESTS_SIM_BROKERS_H

#include "broker/base/metadata/image.h"
#include "messages.h"
#include "tests/sim/truth.h"

void brokers_init(struct world *world);
void brokers_free(struct world *world);
void brokers_note(struct world *world, const struct record_batch *batch); /* It is committed. */
void brokers_watch(struct world *world, const struct machine *machine);   /* After each turn of a node. */
void brokers_restart(struct world *world, const struct machine *machine); /* Its process is gone. */
/* A client has asked this node at `asked_us`, and was told of these brokers. */
void brokers_told(const struct world *world, int32_t node, int64_t asked_us,
                  const struct metadata_response *response);

const struct image *brokers_image(const struct world *world); /* All that is committed. */
/* Of its registration before the latest one; -1: there was none. */
int64_t brokers_former_epoch(const struct world *world, int32_t id);
/* Of a topic, when it was created. NULL: that is not committed as far as is known. */
const char *brokers_first_name(const struct world *world, struct uuid topic_id);

#endif
