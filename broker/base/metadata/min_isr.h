/*
 * min_isr.h - how many replicas of a partition must be in sync for a write with acks=all.
 *
 * That is the topic's min.insync.replicas. Where nothing sets it, a partition with three or more replicas
 * needs two, so that one lost disk loses no record. One with fewer needs one, so that a broker can be down.
 * Replicas that a reassignment is still adding do not count, and so a partition takes writes while it grows.
 *
 * An older release always takes 1. So does this one below CAIRN_JOURNAL, where it may run beside one.
 *
 * PURE.
 */
#ifndef BROKER_METADATA_MIN_ISR_H
#define BROKER_METADATA_MIN_ISR_H

#include "broker/base/metadata/settings.h"

#define MIN_ISR_CONFIG "min.insync.replicas"

/* Nothing sets the config. The text is what the cluster's rules store for that: see rules.h. */
enum { MIN_ISR_UNSET = -1 };
#define MIN_ISR_UNSET_TEXT "unset"

enum { MIN_ISR_DEFAULT = 2 }; /* Of a partition with more replicas than this. */

/* `config` is a topic's min.insync.replicas, or MIN_ISR_UNSET. The result may exceed `replicas`. */
static inline int32_t min_isr_for(int32_t config, int32_t replicas)
{
    if (config != MIN_ISR_UNSET)
        return config;
    return replicas > MIN_ISR_DEFAULT ? MIN_ISR_DEFAULT : 1;
}

static inline int32_t min_isr_of(int32_t config, const struct meta_partition *partition)
{
    return min_isr_for(config, partition->replicas.count - partition->adding.count);
}

/* The topic's config or MIN_ISR_UNSET. The empty name has the default of all topics. */
int32_t min_isr_config(const struct settings *settings, struct str topic);
int32_t min_isr_needed(const struct settings *settings, const struct topic *topic,
                       const struct meta_partition *partition);

/* What holds where nothing sets the config: MIN_ISR_UNSET_TEXT, or "1". `image` may be NULL. */
const char *min_isr_fallback(const struct image *image);
/* `value` for people and clients. In place of MIN_ISR_UNSET_TEXT, the most that a partition needs. */
const char *min_isr_shown(const struct image *image, struct str topic, const char *value);

#endif
