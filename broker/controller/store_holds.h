/*
 * store_holds.h - a cluster that may be a copy of another one's disks keeps the objects that the other needs.
 *
 * A copy that runs while the original is stopped takes over its claim on the remote store. So each topic has
 * an OWNED OFFSET in the metadata log: that at which it began to use the store, or of the operator's last
 * confirmation. If that is below the sole offset (places.h), the topic is UNCONFIRMED.
 *
 * A request that gives up objects of such a topic is carried out, and comes with a hold
 * (metadata/store_holds.h) in the same batch. Brokers delete no held objects, until a confirmation ends all
 * holds. A partition's hold covers what it has uploaded so far, so later segments are deleted as usual.
 *
 * Segments that the original would let expire too need no hold. For that the topic's retention.ms is recorded
 * with its owned offset. While the topic is unconfirmed, the recorded one can only rise.
 *
 * The original may have uploaded a segment after a snapshot of its disks, and crashed before its next claim.
 * So a leader deletes no orphans of earlier leaders from an unconfirmed topic.
 *
 * A new controller has too high a sole offset until the brokers have sent heartbeats. A hold that it makes
 * meanwhile ends by itself.
 *
 * Below the level of these records nothing tells a copy from the original, so brokers delete no objects
 * (remote/fence.h). At the upgrade all topics become unconfirmed, with no retention.ms, and all that has been
 * given up is held. The level is not lowered while a confirmation is needed.
 *
 * The records are of RESOURCE_STORE_HOLDS, so a restore and a lower cairn.version drop them. PURE.
 */
#ifndef BROKER_CONTROLLER_STORE_HOLDS_H
#define BROKER_CONTROLLER_STORE_HOLDS_H

#include "broker/controller/controller.h"
#include "common/tier_state.h"

bool holds_watch_topics(const struct image *image); /* Does a topic have an owned offset? */

/* After the topic's objects or configs have changed. It may be NULL. */
void holds_review_topic(struct controller *controller, const struct topic *topic);
void holds_review(struct controller *controller);  /* The same for all topics. */
void holds_release(struct controller *controller); /* Ends the holds that the sole offset makes needless. */
/* After cairn.version has reached the level of these records, or has left it. */
void holds_on_upgrade(struct controller *controller);
void holds_on_downgrade(struct controller *controller);

struct tier_change {
    const struct topic *topic;
    int32_t index;
    const struct tier_state *before, *after;
    int64_t expired_ms; /* The retention.ms that alone has moved the start; -1: something else may have. */
};

/* Both come before the record that gives the objects up. */
void holds_on_tier_change(struct controller *controller, const struct tier_change *change);
void holds_on_deletion(struct controller *controller, const struct topic *topic);
void holds_forget_topic(struct controller *controller, struct uuid topic_id);

bool holds_need_confirmation(const struct controller *controller);
bool holds_confirm(struct controller *controller); /* false: nothing needs a confirmation. */

#endif
