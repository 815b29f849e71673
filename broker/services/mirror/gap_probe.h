/*
 * gap_probe.h - tells a source whose log ends in a gap from one that only sends nothing.
 *
 * WHY. Compaction can remove the last batches of a log (KAFKA-17076). A Fetch below the high watermark then
 * has no records and no error, and so has one to a slow source. No number of such responses tells which it
 * is.
 *
 * So a reader alternates. A control read asks for the last batch before the gap, and the source has to send
 * that batch and none after it. The next read asks at the gap again. Only an unbroken run of such pairs
 * counts. If the source has no batch before the gap, the reader waits for a later one.
 *
 * PURE, and it trusts no response.
 */
#ifndef BROKER_MIRROR_GAP_PROBE_H
#define BROKER_MIRROR_GAP_PROBE_H

#include "broker/services/mirror/source_read.h"

struct gap_probe { /* Zeroed: no response was empty. */
    enum { PROBE_IDLE, PROBE_CONTROL_DUE, PROBE_CONTROL_SERVED } state;
    int64_t gap;   /* The offset at which the source sends nothing. */
    int64_t start; /* The source's log start offset. */
    int64_t back;  /* How far before the gap the next control read begins. */
    struct empty_responses pairs;
};

/* Is the next request of a reader at `offset` a control read? Its response goes to gap_probe_take_control().
 */
bool gap_probe_is_due(const struct gap_probe *probe, int64_t offset);
int64_t gap_probe_offset(const struct gap_probe *probe, int64_t offset); /* Where that request begins. */
void gap_probe_take_control(struct gap_probe *probe, const struct fetch_response_partition *answer);

/* Takes a response for `offset` that had room for records and has none. true: the log ends in a gap. */
bool gap_probe_take_empty(struct gap_probe *probe, int64_t offset,
                          const struct fetch_response_partition *answer, int64_t now_ms);

#endif
