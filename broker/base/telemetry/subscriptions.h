/*
 * subscriptions.h - which clients are asked for which of their metrics, and how often (KIP-714).
 *
 * Operators make subscriptions with `kafka-client-metrics`, and they stand in the metadata. A client sends
 * what all those want that mean him, at the shortest of their intervals.
 */
#ifndef BROKER_TELEMETRY_SUBSCRIPTIONS_H
#define BROKER_TELEMETRY_SUBSCRIPTIONS_H

#include "broker/base/metadata/image.h"
#include "common/pattern.h"
#include "common/uuid.h"
#include "common/vec.h"

/* By what a client can be known, in the order of client_traits[]. */
enum client_trait {
    TRAIT_INSTANCE,
    TRAIT_CLIENT_ID,
    TRAIT_SOFTWARE,
    TRAIT_VERSION,
    TRAIT_ADDRESS,
    TRAIT_PORT,
    TRAITS
};
extern const char *const client_traits[TRAITS];

struct client_match {
    struct pattern *patterns[TRAITS]; /* All have to fit. NULL: whatever it is. */
};

/* "client_id=PATTERN,client_software_name=PATTERN". false: `why` says what is wrong, and there is nothing to
 * free. */
bool client_match_parse(const char *text, struct client_match *match, struct buf *why);
void client_match_free(struct client_match *match);
/* A null one is not known, and fits no pattern. */
bool client_match_fits(const struct client_match *match, const struct str traits[TRAITS]);

struct subscription {
    char *metrics; /* Beginnings of names, as a list; "*": all. */
    int32_t interval_ms;
    struct client_match match;
};

struct subscriptions {
    VEC(struct subscription) list;
    uint64_t version; /* Rises whenever they may have changed. */
    bool stale;       /* The metadata has changed since. */
};

void subscriptions_update(struct subscriptions *subscriptions, const struct image *image); /* When stale. */
void subscriptions_free(struct subscriptions *subscriptions);

/* What one client is asked for. */
struct wanted {
    VEC(struct str) metrics; /* Each once and sorted; "*" alone: all. They are the subscriptions'. */
    int32_t interval_ms;
    /* Of this client, these metrics and this interval, so that all brokers find the same one. */
    int32_t id;
};

/* `wanted` is all zero at first; free its metrics. */
void subscriptions_match(const struct subscriptions *subscriptions, struct uuid instance,
                         const struct str traits[TRAITS], struct wanted *wanted);

#endif
