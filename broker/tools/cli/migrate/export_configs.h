/*
 * export_configs.h - which of Cairn's configs and values Apache Kafka does not take.
 *
 * An export is for the oldest release that can start on it: Kafka 4.3, or 4.4 if the cluster has one of that
 * release's levels of metadata.version.
 *
 * tests/interop/test_export.py checks the names against Kafka's own definitions. PURE.
 */
#ifndef BROKER_CLI_MIGRATE_EXPORT_CONFIGS_H
#define BROKER_CLI_MIGRATE_EXPORT_CONFIGS_H

#include "broker/base/metadata/image.h"

bool export_is_for_4_4(const struct image *image);
const char *export_release(const struct image *image); /* "4.3" or "4.4" */

/*
 * Why Kafka must not get this config of a resource (enum resource_type); NULL: it may. The text never has the
 * value in it. `value` is replaced where Kafka has another spelling for it.
 */
const char *export_config_fault(const struct image *image, int32_t type, const char *key, struct str *value);

#endif
