/*
 * records_cursor.h - the parameters `from` and `cursor` of the records routes.
 *
 * A cursor holds all that is needed to continue, so any node accepts it. It grants nothing, and has no
 * signature. It is base64url of:
 *
 *     version (1), flags, topic id, kind and value of `from`, first partition, count, positions
 *
 * Numbers are varints, and each position is the difference from the one before. PURE.
 */
#ifndef BROKER_HTTP_ROUTES_RECORDS_CURSOR_H
#define BROKER_HTTP_ROUTES_RECORDS_CURSOR_H

#include "common/buf.h"
#include "common/uuid.h"

enum { CURSOR_PARTITIONS_MAX = 512, POSITION_UNKNOWN = -1 }; /* With more it would not fit into a URL. */

struct records_from {
    enum from_kind { FROM_EARLIEST, FROM_LATEST, FROM_OFFSET, FROM_TIME, FROM_KINDS } kind;
    int64_t value; /* An offset, or ms since 1970; not negative. */
};

/* earliest, latest, 1234, @1767225600000, -15m (s, m, h, d), 2026-01-31[T12:30[:05[.250]][Z|+01:00]]. */
bool records_from_parse(struct str text, int64_t now_ms, struct records_from *from);

struct records_cursor {
    struct uuid topic_id;
    bool backwards;
    bool whole_topic;         /* The partitions after these are wanted too. */
    struct records_from from; /* For partitions without a position. */
    int32_t first, count;     /* Of the partitions that have an entry here: */
    /* The next offset to search; backwards, the one after it. Or POSITION_UNKNOWN. */
    int64_t positions[CURSOR_PARTITIONS_MAX];
};

void records_cursor_print(const struct records_cursor *cursor, struct buf *out);
bool records_cursor_parse(struct str text, struct records_cursor *cursor);

#endif
