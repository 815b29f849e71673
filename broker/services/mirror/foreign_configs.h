/*
 * foreign_configs.h - topic config values that other brokers describe and Kafka does not accept.
 *
 * Redpanda describes a limit that is turned off as -1, and some sizes as unsigned 64-bit numbers. No value
 * that stands in for such a one deletes a record earlier than the source does.
 *
 * PURE.
 */
#ifndef BROKER_MIRROR_FOREIGN_CONFIGS_H
#define BROKER_MIRROR_FOREIGN_CONFIGS_H

#include "common/arena.h"
#include "common/config.h"

/* The value with the same meaning here; null: the default. One that is valid or unknown stays as it is. */
struct str foreign_config_value(const struct option *option, struct str value, struct arena *arena);

#endif
