/*
 * dynamic_configs.h - what becomes of a broker config that is set while the cluster runs (KIP-226).
 *
 * WHY. Kafka stores more than it applies: any unknown name, anything under a listener prefix, and TLS and
 * SASL configs of one broker. Tools rely on that, so Cairn stores the same names. It applies those of
 * DYNAMIC_APPLIED at once, and some of DYNAMIC_STATIC_ONLY when it opens a listener
 * (cluster/listener_plan.h). No other stored value has an effect, and the node logs each of them
 * (cluster/stored_configs.c). A guard that would be lost in this way is rejected (config/dynamic_review.h).
 *
 * SPEC: DynamicBrokerConfig.validateConfigs() of Kafka 4.3.
 */
#ifndef BROKER_METADATA_DYNAMIC_CONFIGS_H
#define BROKER_METADATA_DYNAMIC_CONFIGS_H

#include "common/config.h"

enum dynamic_effect {
    DYNAMIC_READ_ONLY, /* Rejected. */
    DYNAMIC_APPLIED,
    DYNAMIC_INERT,       /* Stored. Has no effect, wherever it is set. */
    DYNAMIC_STATIC_ONLY, /* Stored. Has an effect in the static configuration, or when a listener opens. */
    DYNAMIC_UNKNOWN,     /* Stored. Its value may be a secret. */
};

struct dynamic_config {
    enum dynamic_effect effect;
    const struct option *option; /* Under a listener prefix, the general one. NULL: there is none. */
    bool per_broker;             /* Cannot be a default for all brokers. */
};

struct dynamic_config dynamic_config_of(struct str key);

/*
 * A mark is a broker config named DYNAMIC_MARK_PREFIX and the key that it is for. It says that the broker has
 * checked that key's value and applies it. Clients neither set nor see marks.
 */
#define DYNAMIC_MARK_PREFIX "cairn.checked."
/* The mark of a value that was in force before a restore or an import, and is not applied since. */
#define DYNAMIC_MARK_SUSPENDED "suspended"
extern const char *const dynamic_marked_keys[]; /* Ends with NULL. */
bool dynamic_needs_mark(struct str key);
bool dynamic_is_mark(struct str key);
bool dynamic_defines_listeners(struct str key); /* listeners, or listener.security.protocol.map. */
bool dynamic_has_listener_prefix(struct str key);

/* Appends the mark of `value`, without a list of listeners. */
void listener_mark_put(struct buf *mark, const char *value);
/* The stored value of a config that needs a mark. NULL: there is none, or it has no mark. */
const char *listener_marked_value(const struct map *own, const char *key);
/* The same, or a suspended value. It says what protection is expected, not what is in force. */
const char *listener_intended_value(const struct map *own, const char *key);
/* Is `key` a config of a listener that the mark of `listeners` lists as added? */
bool listener_key_is_of_added(const struct map *own, struct str key);
bool listener_key_is_of(const char *listener, struct str key); /* In any case. */
const char *listeners_marked_as_added(const struct map *own);  /* A list of names. NULL: there are none. */
/* In a list of NAME, NAME://HOST:PORT or NAME:PROTOCOL. */
bool listener_is_listed(const char *list, const char *name);

#endif
