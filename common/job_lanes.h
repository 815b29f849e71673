/*
 * job_lanes.h - values for job.lane that tell the OS layer how much CPU their jobs should get.
 */
#ifndef COMMON_JOB_LANES_H
#define COMMON_JOB_LANES_H

extern const char job_lane_cpu; /* Its jobs never block, so one may run on each core. */
extern const char job_lane_low; /* About a tenth of another thread's share of a busy core. */
/*
 * Gives way at once to any other thread, so on a busy machine it can be suspended for a second. A job here
 * must not hold a lock for long: it opens and maps no file.
 */
extern const char job_lane_idle;

#endif
