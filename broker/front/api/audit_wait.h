/* audit_wait.h - holds back audited changes while the audit log's buffer is full, so that none loses its
 * line. */
#ifndef BROKER_API_AUDIT_WAIT_H
#define BROKER_API_AUDIT_WAIT_H

#include "broker/base/net/conn.h"

/*
 * For a decoded request, on a node whose audit log is on. false: it can go on. true: `resume` is called when
 * there is room, or else the request ends without effect. A forwarded one goes back to its broker, which
 * retries.
 */
bool request_awaits_audit(struct request *request, void (*resume)(struct request *request));

#endif
