/*
 * guards.h - the configs that restrict who connects and what they may do; see config_review.h.
 *
 * Where a function returns true, `reason` gets the cause and what to do. PURE.
 */
#ifndef BROKER_CONFIG_GUARDS_H
#define BROKER_CONFIG_GUARDS_H

#include "common/config.h"

/* Does the config `name`, without a listener prefix, ask for Java code that Cairn has no equivalent of? */
bool guard_needs_java(const struct config *config, const char *name, const char *value, struct buf *reason);
void guard_explain_java(const char *cure, struct buf *reason); /* Appends that reason, with this advice. */

/* Would a node be less protected with `in_force` (NULL: unset) for the config `name` than with `wanted`? */
bool guard_is_lost(const char *name, const char *wanted, const char *in_force);

/* Is the unknown key `name` a misspelt guard, whose `value` the node would run without? */
bool guard_is_misspelt(const struct config *config, const char *name, const char *value, struct buf *reason);

/* Is the unknown key `name` a misspelt config whose `value` would keep records that the node deletes? */
bool guard_is_misspelt_retention(const struct config *config, const char *name, const char *value,
                                 struct buf *reason);

/* Is the unknown key `name` a check of tokens in the wrong place? It has no listener prefix, and `listener`
 * may be NULL. */
bool guard_is_stray_oauth(const struct config *config, const char *listener, const char *name,
                          const char *value, struct buf *reason);

#endif
