/*
 * config_names.h - whether a config exists for a type of resource, and whether setting it has an effect.
 *
 * As in Kafka, the cluster stores a broker config under any name. So a front end checks what it sets, and
 * lets any stored name be removed.
 *
 * PURE. The texts live in the arena.
 */
#ifndef BROKER_OPERATIONS_CONFIG_NAMES_H
#define BROKER_OPERATIONS_CONFIG_NAMES_H

#include "common/arena.h"
#include "common/config.h"

/* Finds config number `i` of this type, or returns false. `owned` is NULL for a broker's. */
bool config_names_at(int8_t type, size_t i, const struct topic_option **owned, const struct option **option);

/* Returns "unknown config ...; did you mean ...?", or NULL for a known one. */
const char *config_names_check(int8_t type, const char *name, struct arena *arena);
const char *config_names_unknown(const char *name, const char *of, const struct guess *guess,
                                 struct arena *arena);

/* Returns why setting it has no effect, or none yet; otherwise NULL. */
const char *config_names_note(int8_t type, const char *name, struct arena *arena);
/* The same for a broker config that is read only at a start, as the words that follow its name. */
const char *config_names_static_effect(const char *name);

/* The NAME of listener.name.NAME.CONFIG, or NULL for another config. */
const char *config_names_listener(const char *name, struct arena *arena);
/* The note for such a config if its listener is not in `listeners`, a list of NAME or NAME://HOST:PORT. */
const char *config_names_listener_note(const char *name, const char *listeners, struct arena *arena);

#endif
