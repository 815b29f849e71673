/*
 * store_holds.h - when all brokers have moved, what the cluster has in its stores stays there for a day.
 *
 * WHY. A copy of the disks that runs while the original is stopped takes over its claims, and looks like the
 * original after a move (places.h). The wait leaves time to notice the mistake. No request is rejected for
 * it.
 *
 * At a move each tiered partition, each topic in the remote store and each table gets a HOLD
 * (metadata/store_holds.h), and brokers delete nothing that it names. What is written later is not held.
 *
 * BOUNDED. Each move adds a state with an end of its own, and that leaves out what had been given up before.
 * So no further move keeps an object for longer than HOLD_DELAY after it was given up. The ends are times of
 * the cluster's clock: a downtime leaves people as much time as running does.
 *
 * The records need CAIRN_NODE_CHECKS. A restore and a lower level drop them. PURE.
 */
#ifndef BROKER_CONTROLLER_POLICIES_STORE_HOLDS_H
#define BROKER_CONTROLLER_POLICIES_STORE_HOLDS_H

#include "broker/base/metadata/tables.h"
#include "broker/core/controller/policies/policies.h"

void holds_on_move(struct controller *controller);
void holds_take_back_move(struct controller *controller); /* That of this controller: a broker has stayed. */

/* Both come before the record that gives the objects up. The second says whether the files have to wait. */
void holds_on_deletion(struct controller *controller, struct uuid topic_id);
bool holds_on_drop(struct controller *controller, const struct table_record *table);

/* Ends those of topics: the old generation is only read, and no other copy has objects in the new one. */
void holds_on_new_generation(struct controller *controller);
void holds_review(struct controller *controller, int64_t now_ms); /* Ends those that are over. */
int64_t holds_deadline(const struct controller *controller);      /* INT64_MAX: none. */
bool holds_end_all(struct controller *controller);                /* false: there were none. */

#endif
