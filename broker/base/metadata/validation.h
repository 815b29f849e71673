/*
 * validation.h - the topic configs that make brokers validate the schema ids of produced records.
 *
 * PURE.
 */
#ifndef BROKER_METADATA_VALIDATION_H
#define BROKER_METADATA_VALIDATION_H

#include "broker/base/metadata/settings.h"

/* Under which subject an id must be registered. */
enum subject_strategy {
    STRATEGY_NONE,         /* It is not validated. */
    STRATEGY_TOPIC,        /* TOPIC-key or TOPIC-value. */
    STRATEGY_RECORD,       /* The schema's record name. */
    STRATEGY_TOPIC_RECORD, /* TOPIC-NAME, with the record name. */
};

enum { STRATEGY_BITS = 2 };

/* The strategies for keys and for values in one number, which is 0 if neither is validated. */
uint8_t topic_validation(const struct settings *settings, struct str topic);

static inline enum subject_strategy validation_strategy(uint8_t validation, bool of_value)
{
    return (enum subject_strategy)(of_value ? validation >> STRATEGY_BITS
                                            : validation & ((1 << STRATEGY_BITS) - 1));
}

enum { VALIDATION_CONFIGS = 4 };
extern const char *const validation_configs[VALIDATION_CONFIGS];

bool is_validation_config(struct str key);
/* Is it one of them, with a value other than null and its default? That needs CAIRN_SCHEMAS. */
bool validation_config_is_used(struct str key, struct str value);
bool image_has_validation_configs(const struct image *image); /* Is any of them used? */

#endif
