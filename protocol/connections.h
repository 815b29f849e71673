/* connections.h - the numbers in Cairn's requests DescribeConnections and CloseConnections. */
#ifndef PROTOCOL_CONNECTIONS_H
#define PROTOCOL_CONNECTIONS_H

enum connection_counter {
    COUNTER_REQUESTS,
    COUNTER_PRODUCED_BYTES,
    COUNTER_PRODUCED_BATCHES,
    COUNTER_FETCHED_BYTES,
    COUNTER_THROTTLED_MS,
    CONNECTION_COUNTERS,
};

enum connection_grouping {
    GROUPED_BY_NOTHING,
    GROUPED_BY_USER,
    GROUPED_BY_CLIENT_ID,
    GROUPED_BY_ADDRESS,
    GROUPED_BY_SOFTWARE,
    CONNECTION_GROUPINGS,
};

enum {
    CONNECTION_ROWS_MAX = 1000,
    CONNECTION_LOOP_WAIT_MS = 2000, /* A broker names the event loops that take longer. */
    CONNECTION_CALL_MS = CONNECTION_LOOP_WAIT_MS + 1000,
};

#endif
