/* job_lanes.c - see job_lanes.h. */
#include "common/job_lanes.h"

const char job_lane_low = 'l', job_lane_idle = 'i', job_lane_cpu = 'c';
