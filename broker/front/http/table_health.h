/* table_health.h - the lag, the failures and the gaps of the tables that this broker writes. */
#ifndef BROKER_HTTP_TABLE_HEALTH_H
#define BROKER_HTTP_TABLE_HEALTH_H

#include "broker/front/http/node_health.h"

void table_health_describe(const struct admin *admin, struct arena *arena,
                           struct describe_node_response *response);
void table_health_put_metrics(const struct admin *admin, struct buf *out);

#endif
