/*
 * rule_findings.h - what `cairn doctor` says of configs in which nodes differ, and of wrong addresses.
 *
 * All of it comes from the metadata, so every broker words it alike, also for nodes that are stopped.
 */
#ifndef BROKER_HTTP_RULE_FINDINGS_H
#define BROKER_HTTP_RULE_FINDINGS_H

#include "broker/core/cluster/view.h"
#include "messages.h"

void rule_findings_describe(const struct cluster_view *view, struct arena *arena,
                            struct describe_node_response *response);

#endif
