/*
 * dynamic_review.h - the review of config_review.h, for broker configs that are set while the cluster runs.
 *
 * WHY. A key that stops the start in server.properties must not be accepted by a request, and a guard that no
 * listener would ever read must not be stored as if it protected something.
 *
 * Three places ask. A broker checks the requests for its own configs. The controller checks every request,
 * as some never pass that broker. A broker checks again when it opens an added listener, as an older version
 * may have stored the key.
 *
 * PURE. Sets of dynamic configs map a name to its text; NULL is an empty set.
 */
#ifndef BROKER_CONFIG_DYNAMIC_REVIEW_H
#define BROKER_CONFIG_DYNAMIC_REVIEW_H

#include "broker/base/metadata/meta_record.h"
#include "broker/base/net/listeners.h"

struct dynamic_change {
    const struct config *file;
    /* For a broker whose file is not at hand, its registered listeners, in the place of those of `file`. */
    const struct meta_broker *registered;
    const struct map *before, *after; /* One broker's dynamic configs with their marks, or the defaults. */
};

/* ERR_INVALID: `why` names the key. What was wrong before is no obstacle, so a key can always be deleted. */
NODISCARD enum err dynamic_review_change(const struct dynamic_change *change, struct buf *why);

struct dynamic_state {
    const struct config *file;
    const struct map *defaults, *own;
};

/* ERR_INVALID: a stored key that may be meant for `listener` would stop the start in server.properties. */
NODISCARD enum err dynamic_review_listener(const struct dynamic_state *state, const struct listener *listener,
                                           struct buf *why);

#endif
