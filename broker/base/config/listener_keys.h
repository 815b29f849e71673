/*
 * listener_keys.h - what becomes of a key listener.name.NAME.[MECHANISM.]CONFIG; see config_review.h.
 *
 *   NAME is                          CONFIG is                        verdict
 *   a listener of this node          read per listener                in force
 *                                    another config of Kafka's        a warning; rejected if it is a guard
 *                                    of clients or of a plug-in       a warning
 *                                    unknown                          rejected
 *   only in the protocol map         anything                         no effect: it is for other nodes
 *   a misspelt listener              a guard that would be lost       rejected
 *   anything else                    a guard that needs Java          rejected
 *                                    anything else                    a warning
 *
 * PURE. SPEC: KIP-103, AbstractConfig.valuesWithPrefixOverride().
 */
#ifndef BROKER_CONFIG_LISTENER_KEYS_H
#define BROKER_CONFIG_LISTENER_KEYS_H

#include "broker/base/config/config_review.h"

enum config_verdict listener_key_review(const struct config *config, const char *key, const char *value,
                                        struct buf *reason);

struct listener_key_meaning {
    bool has_listener;           /* NAME is one of this node's listeners, or a misspelling of one. */
    size_t distance;             /* How far NAME is from the closest of them. */
    const struct option *option; /* CONFIG. NULL: it is unknown, or there is no listener. */
};

void listener_key_interpret(const struct config *config, const char *key,
                            struct listener_key_meaning *meaning);
/* Is no other listener closer to NAME than this one? A typo may be equally close to several. */
bool listener_key_resembles(const char *key, const char *listener,
                            const struct listener_key_meaning *meaning);

#endif
