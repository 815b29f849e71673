/*
 * config_request.h - the checks of AlterConfigs and IncrementalAlterConfigs that need only the request.
 *
 * They come before authorization and before any value is looked at. A broker makes them before it forwards a
 * request, and the controller again, since clients can reach it directly.
 *
 * SPEC: ConfigAdminManager.preprocess() of Kafka 4.3.
 */
#ifndef BROKER_CONTROLLER_CONFIG_REQUEST_H
#define BROKER_CONTROLLER_CONFIG_REQUEST_H

#include "messages.h"

enum { OP_SET, OP_DELETE, OP_APPEND, OP_SUBTRACT };

/* Gives `response` a result for each resource, with the first of these errors that applies: the resource is
 * named twice, a key is named twice, a value is null. */
void config_request_check(const struct incremental_alter_configs_request *request, struct arena *arena,
                          struct incremental_alter_configs_response *response);

/* AlterConfigs is handled in the form of IncrementalAlterConfigs, with OP_SET for each key. */
struct incremental_alter_configs_request
config_request_from_legacy(const struct alter_configs_request *legacy, struct arena *arena);
void config_response_to_legacy(const struct incremental_alter_configs_response *response, struct arena *arena,
                               struct alter_configs_response *legacy);

/* In configs.c: controller_change_configs() for a mirror, whose groups may name any dead-letter topic. */
struct controller;
void controller_copy_configs(struct controller *controller,
                             const struct incremental_alter_configs_request *request, struct arena *arena,
                             struct incremental_alter_configs_response *response);

#endif
