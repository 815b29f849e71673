/* owner_health.h - the findings of `cairn doctor` about node ids: see controller/owners.h. */
#ifndef BROKER_HTTP_OWNER_HEALTH_H
#define BROKER_HTTP_OWNER_HEALTH_H

#include "broker/front/http/admin.h"

void owner_health_describe(const struct admin *admin, struct arena *arena,
                           struct describe_node_response *response);

#endif
