/* list_offsets.h - the timestamps with a special meaning in ListOffsets. */
#ifndef PROTOCOL_LIST_OFFSETS_H
#define PROTOCOL_LIST_OFFSETS_H

enum {
    OFFSET_LATEST = -1,
    OFFSET_EARLIEST = -2,
    OFFSET_MAX_TIMESTAMP = -3,
    OFFSET_LOCAL = -4,
    OFFSET_TIERED = -5,
    OFFSET_PENDING = -6
};

#endif
