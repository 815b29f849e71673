/*
 * node_backup.h - this broker's facts for broker/front/diagnosis/backup_status.h.
 *
 * THREAD: the control loop. It pauses no other.
 */
#ifndef BROKER_HTTP_NODE_BACKUP_H
#define BROKER_HTTP_NODE_BACKUP_H

#include "broker/front/diagnosis/backup_status.h"
#include "broker/front/http/admin.h"

/* Sets all but `excluded_topics`. */
void node_backup_describe(const struct admin *admin, struct arena *arena,
                          struct describe_node_response_backup *facts);
/* Adds the findings about objects in the store on which an operator has to decide. */
void node_backup_add_findings(const struct admin *admin, struct arena *arena,
                              struct describe_node_response *response);

#endif
