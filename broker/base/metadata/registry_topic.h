/* registry_topic.h - what the metadata says about the schema registry's topic. PURE. */
#ifndef BROKER_METADATA_REGISTRY_TOPIC_H
#define BROKER_METADATA_REGISTRY_TOPIC_H

#include "broker/base/metadata/image.h"

#define REGISTRY_TOPIC "_schemas"
#define REGISTRY_MANAGED "schema.registry.managed"

/* Is it _schemas, and does the built-in registry write it? */
static inline bool topic_is_registry_managed(const struct image *image, struct str topic)
{
    return str_is(topic, REGISTRY_TOPIC) &&
           str_is(STR("true"), image_config(image, RESOURCE_TOPIC, topic, REGISTRY_MANAGED));
}

#endif
