/*
 * node_acks.h - a successful response to another node means that its records are committed.
 *
 * WHY. An acknowledgement that comes too early loses something only if its sender dies right afterwards. The
 * missing record is visible at once.
 *
 *   R2  Vote
 *   K6  WriteTxnMarkers and AddPartitionsToTxn
 *   K7  Initialize-, Write- and DeleteShareGroupState, and Produce to a dead-letter topic
 *   K8  requests to the controller
 */
#ifndef TESTS_SIM_NODE_ACKS_H
#define TESTS_SIM_NODE_ACKS_H

#include "protocol/record_iter.h"
#include "tests/sim/calls.h"

/* The batch is committed. */
void node_acks_note(struct world *world, const struct history *history, const struct record_batch *batch);
bool node_acks_cover(int16_t key);
void node_acks_check(const struct seen_call *call, const void *response);
int32_t node_acks_leader(const struct history *history, int32_t epoch); /* -1: it is not known. */

/* ---- controller_acks.c ---- */

typedef void ack_check(const struct seen_call *call, const void *body, struct arena *arena);

void controller_acks_note(struct world *world, int32_t leader, const struct record *record,
                          struct arena *arena);
/* The record is committed in this epoch, and brokers_image() does not have it yet. */
void controller_acks_note_configs(struct world *world, int32_t epoch, const struct meta_record *record);
ack_check *controller_acks_find(int16_t key); /* NULL: that request is not checked. */

#endif
