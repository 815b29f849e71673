/* config_reports.h - what this node reports of its file when it registers; see metadata/rules.h. */
#ifndef BROKER_CLUSTER_CONFIG_REPORTS_H
#define BROKER_CLUSTER_CONFIG_REPORTS_H

#include "broker/core/cluster/view.h"
#include "messages.h"

/* Whether the metadata should have this node's configs, and has none or others. */
bool config_reports_is_due(const struct cluster_view *view);

void config_reports_put_broker(const struct cluster_view *view, struct arena *arena,
                               struct broker_registration_request *request);
void config_reports_put_controller(const struct cluster_view *view, struct arena *arena,
                                   struct controller_registration_request *request);

#endif
