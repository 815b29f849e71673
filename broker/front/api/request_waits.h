/* request_waits.h - what a decoded request may have to wait for before its handler runs. */
#ifndef BROKER_API_REQUEST_WAITS_H
#define BROKER_API_REQUEST_WAITS_H

#include "broker/base/net/conn.h"

/* ---- audit_wait.c ---- */

/*
 * For a decoded request, on a node whose audit log is on. false: it can go on. true: `resume` is called when
 * there is room, or else the request ends without effect. A forwarded one goes back to its broker, which
 * retries.
 */
bool request_awaits_audit(struct request *request, void (*resume)(struct request *request));

/* ---- late_loops.c ---- */

/* For a decoded request. true: it waits, and resume() gets it later. */
bool request_awaits_pause(struct request *request, void (*resume)(struct request *request));

#endif
