/* rest_deleted_topics.h - the routes of deleted topics; see openapi/deleted_topics.json. */
#ifndef BROKER_HTTP_ROUTES_REST_DELETED_TOPICS_H
#define BROKER_HTTP_ROUTES_REST_DELETED_TOPICS_H

#include "broker/front/http/rest.h"

/* Returns zero for a null `text`, and fails the call for one that is no id. */
struct uuid rest_read_topic_id(struct rest_call *call, struct str text);

/* Goes on with DELETE /v1/topics/{topic}?permanent=true. */
rest_step rest_delete_permanently;

#endif
