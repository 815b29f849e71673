/*
 * search_records.h - the meaning and the limits of Cairn's own request SearchRecords.
 *
 * It searches the offsets from `begin_offset` to before `end_offset` of one partition, as far as a consumer
 * of that isolation level could read them; record_filter.h has the filters. A `topic_id` of zero is any.
 *
 * It ends at `max_records`, after the record that reaches `max_bytes`, or soon after `max_scan_bytes` or
 * `max_time_ms`. Longer fields than `max_field_bytes` are truncated. Larger limits than those below count as
 * those.
 *
 * The response has the partition's own `begin_offset` and `end_offset`. `next_offset` is the `begin_offset`
 * of the request that continues it, or with `backwards` its `end_offset`. An error comes only without
 * progress.
 */
#ifndef PROTOCOL_SEARCH_RECORDS_H
#define PROTOCOL_SEARCH_RECORDS_H

enum {
    SEARCH_RECORDS_MAX = 100000,
    SEARCH_BYTES_MAX = 8 * 1024 * 1024, /* Of a response, and of a field. */
    SEARCH_FILTER_MAX = 64 * 1024,      /* A longer filter is INVALID_REQUEST. */
    SEARCH_TIME_MAX_MS = 10000,
    SEARCH_GRACE_MS =
        3000, /* After its time, a search that waits for a disk or a download responds anyway. */
};

#endif
