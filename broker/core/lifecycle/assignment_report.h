/*
 * assignment_report.h - sends the controller what replica/assignment.h has queued, by AssignReplicasToDirs.
 *
 * One request is in flight at a time, so the controller gets a replica's reports in order.
 *
 * OWNER: struct registration, by value. THREAD: the control loop.
 */
#ifndef BROKER_LIFECYCLE_ASSIGNMENT_REPORT_H
#define BROKER_LIFECYCLE_ASSIGNMENT_REPORT_H

#include "common/timers.h"

struct registration;

struct assignment_reporter {
    struct timer timer;
    bool is_reporting;
};

void assignment_report_soon(struct registration *registration);

#endif
