/* tables.h - the controller's decisions about Iceberg tables; metadata/tables.h has the records. PURE. */
#ifndef BROKER_CONTROLLER_POLICIES_TABLES_H
#define BROKER_CONTROLLER_POLICIES_TABLES_H

#include "broker/base/metadata/tables.h"
#include "broker/core/controller/policies/policies.h"

/* After holds have begun or ended (store_holds.h). */
void controller_review_held_tables(struct controller *controller);

/* A commit is taken only from the table's writer, and only with the next sequence number. */
int16_t controller_update_table(struct controller *controller, const struct update_table_request *request);

void controller_drop_table(struct controller *controller, const struct drop_table_request *request,
                           struct arena *arena, struct drop_table_response *response);

/*
 * For a topic that a user deletes permanently. Its current table is dropped, and those from before a restore
 * stay. Returns what the user should know of that, or an empty text. It needs Delete on the topic.
 */
struct str controller_drop_topic_table(struct controller *controller, const struct topic *topic,
                                       struct arena *arena);

#endif
