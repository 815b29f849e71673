/* client_activity.h - notes in a connection's activity (net/activity.h) what its requests and responses say.
 */
#ifndef BROKER_API_COMMON_CLIENT_ACTIVITY_H
#define BROKER_API_COMMON_CLIENT_ACTIVITY_H

#include "broker/base/net/conn.h"

void client_activity_on_request(const struct request *request); /* It is decoded. */
/* Also for the response to a Produce request that is not sent. The connection may have gone. */
void client_activity_on_response(const struct request *request, const void *response);

#endif
