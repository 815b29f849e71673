/* tier_stuck.h - the kinds of `stuck_tiers` in a DescribeLogDirs response. The numbers are on the wire. */
#ifndef PROTOCOL_TIER_STUCK_H
#define PROTOCOL_TIER_STUCK_H

enum tier_stuck { STUCK_UPLOAD, STUCK_RETENTION, STUCK_RESUME, STUCK_LOST, STUCK_KINDS };

#endif
