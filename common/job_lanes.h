/*
 * job_lanes.h - values for job.lane whose threads have a low CPU priority, where the OS layer can set one.
 */
#ifndef COMMON_JOB_LANES_H
#define COMMON_JOB_LANES_H

extern const char job_lane_low; /* About a tenth of another thread's share of a busy core. */
/*
 * Gives way at once to any other thread, so on a busy machine it can be suspended for a second. A job here
 * must not hold a lock for long: it opens and maps no file.
 */
extern const char job_lane_idle;

#endif
