/*
 * export_configs.h - which of Cairn's configs and values Apache Kafka 4.3 does not take.
 *
 * tests/interop/test_export.py checks the names against Kafka's own definitions. PURE.
 */
#ifndef BROKER_CLI_MIGRATE_EXPORT_CONFIGS_H
#define BROKER_CLI_MIGRATE_EXPORT_CONFIGS_H

#include "broker/metadata/image.h"

/*
 * Why Kafka must not get this config of a resource (enum resource_type); NULL: it may. The text never has the
 * value in it. `value` is replaced where Kafka has another spelling for it.
 */
const char *export_config_fault(int32_t type, const char *key, struct str *value);

#endif
