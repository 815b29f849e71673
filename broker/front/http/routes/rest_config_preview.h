/* rest_config_preview.h - the records that a change of configs would delete; see openapi/configs.json. */
#ifndef BROKER_HTTP_ROUTES_REST_CONFIG_PREVIEW_H
#define BROKER_HTTP_ROUTES_REST_CONFIG_PREVIEW_H

#include "broker/front/http/rest.h"
#include "broker/front/operations/retention.h"

/* It responds to the call. What `changes` points to lives in the call's arena. */
void rest_preview_deletion(struct rest_call *call, config_changes changes);

#endif
