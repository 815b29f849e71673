/* audit_changes.h - changes of the metadata as events of the audit log (net/audit.h). */
#ifndef BROKER_API_ADMIN_AUDIT_CHANGES_H
#define BROKER_API_ADMIN_AUDIT_CHANGES_H

#include "broker/base/metadata/meta_record.h"

struct drop_table_response;
struct request;

/*
 * The controller has decided `record` for a request. The event is written before the record is committed,
 * so that no change takes effect without one. The values of secrets are left out.
 */
void audit_change(const void *request, const struct meta_record *record);

/* The same for an AlterMirror request as a whole, with the error code of its response. */
void audit_mirror_change(const struct request *request, int16_t error);
void audit_table_dropped(const struct request *request, const struct drop_table_response *response);
/* An AlterDeletedTopic request may have lacked a right of the time of the deletion. */
void audit_former_denial(const struct request *request, bool was_denied);
void audit_controller_unregistered(const struct request *request, int16_t error);

#endif
