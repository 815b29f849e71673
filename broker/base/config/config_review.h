/*
 * config_review.h - which keys of a node's static configs stop its start, and which are only logged.
 *
 * WHY. What Kafka starts with, Cairn starts with: a key that it does not read gets a warning. The exception
 * is a guard, a key that restricts who connects or what they may do. A node never runs less protected than
 * its configs say, so a guard that it cannot honour, or that is misspelt, stops the start.
 *
 * No finding contains the value of an unknown key: it may be a secret. PURE. See
 * docs/reference/configuration.md.
 */
#ifndef BROKER_CONFIG_CONFIG_REVIEW_H
#define BROKER_CONFIG_CONFIG_REVIEW_H

#include "common/arena.h"
#include "common/config.h"
#include "common/vec.h"

enum config_verdict {
    CONFIG_IN_FORCE,  /* Never in a finding. */
    CONFIG_NO_EFFECT, /* Kafka reads it; Cairn has no use for it. */
    CONFIG_ADJUSTED,  /* It is in force, but not as written. */
    CONFIG_IGNORED,   /* Unknown, retired or misplaced. */
    CONFIG_REJECTED,  /* The node must not start. */
};

struct config_finding {
    enum config_verdict verdict;
    const char *name;   /* Safe to print. */
    const char *origin; /* See config_origin(). */
    const char *reason; /* With what to do. Empty for CONFIG_NO_EFFECT. */
};

struct config_review {
    struct arena arena;
    VEC(struct config_finding) findings;
};

void config_review_init(struct config_review *review, const struct config *config);
void config_review_deinit(struct config_review *review);

/* Would this line stop the start of a node with `config`? Then `why` gets the key and the reason. */
bool config_review_rejects(const struct config *config, struct str key, struct str value, struct buf *why);

/* A line of a PEM key or a password whose previous line lacks its backslash is parsed as a key. */
bool config_key_may_be_secret(const char *name, const char *value);

#endif
