/* rest_deleted_topics.h - the routes of deleted topics; see openapi/deleted_topics.json. */
#ifndef BROKER_HTTP_ROUTES_REST_DELETED_TOPICS_H
#define BROKER_HTTP_ROUTES_REST_DELETED_TOPICS_H

#include "broker/front/http/rest.h"

/* Goes on with DELETE /v1/topics/{topic}?permanent=true. */
rest_step rest_delete_permanently;

#endif
