/*
 * wait_reports.h - what waits in this broker's share-partitions, for lag, the metrics and `doctor`.
 *
 * A share-partition whose group has waits gives the control loop a report by one message, keeps its figures
 * up to date, and ends it by another message. The control loop frees it.
 *
 * OWNER: the control loop's struct coordinators.
 */
#ifndef BROKER_SHARE_WAIT_REPORTS_H
#define BROKER_SHARE_WAIT_REPORTS_H

#include "broker/coordinators/share/ledger.h"
#include "broker/coordinators/share/share_waits.h"

enum {
    WAIT_LOSSES_MAX = 100,           /* The share-partitions that are named; the total counts all. */
    WAIT_LOSS_KEPT_MS = 3600 * 1000, /* After its last deletion. */
};

struct wait_report {
    struct share_id id;
    _Atomic int64_t waiting, next_due_ms, due_since_ms, lag_offset; /* See struct share_figures. */
    _Atomic bool is_at_limit;

    struct coordinators *control;
    struct job begin, end;
};

struct wait_loss { /* Waiting records of one share-partition that were deleted from the log. */
    struct share_id id;
    int64_t records;
    int64_t at_ms; /* The last time, by the control loop's monotonic clock. */
};

struct wait_reports {
    struct map by_key; /* The values are struct wait_report. */
    VEC(struct wait_loss) losses;
    int64_t deleted_total;
};

/* ---- on the partition's loop ---- */

struct wait_report *wait_report_begin(struct coordinators *coordinators, struct share_id id);
void wait_report_set(struct wait_report *report, struct share_figures figures);
void wait_report_end(struct coordinators *coordinators, struct wait_report *report);
void wait_report_loss(struct coordinators *coordinators, struct share_id id, int64_t records);

/* ---- on the control loop ---- */

struct share_figures wait_report_figures(const struct wait_report *report);
const struct wait_report *wait_report_find(const struct coordinators *control, struct share_id id);
void wait_reports_free(struct coordinators *control);

#endif
