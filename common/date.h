/*
 * date.h - dates and times of ISO 8601, for the commands, the HTTP API and responses of other services.
 *
 *   2026-01-31                 midnight; it may end in Z
 *   2026-01-31T12:30           a space may stand for the T, and leading zeros may be left out
 *   2026-01-31T12:30:05.250    with a point or a comma; digits after the milliseconds are dropped
 *   ...Z, UTC, +01:00, +0100, +01    a zone after the time, perhaps after a space
 *
 * A day or an hour that does not exist is an error, never the next one. PURE.
 */
#ifndef COMMON_DATE_H
#define COMMON_DATE_H

#include "common/str.h"

struct date {
    int64_t ms; /* Since 1970. A time without a zone is counted as UTC. */
    bool has_zone;
};

enum date_result { DATE_OK, DATE_MALFORMED, DATE_NO_SUCH_DAY, DATE_NO_SUCH_TIME };

enum date_result date_parse(struct str text, struct date *date);
/* The same for a parameter of a URL, where the plus sign of +01:00 arrives as a space unless it is escaped.
 */
enum date_result date_parse_query(struct str text, struct date *date);

/*
 * Finds when the clocks of a zone show `shown_ms`. `offset_ms_at` tells how far they are ahead of UTC at an
 * instant. Returns how often that happens: 0 if the clocks skip the time, 2 if they repeat it. `first_ms`
 * gets the earlier instant, or for a skipped time the instant at which they would have shown it.
 */
int date_in_zone(int64_t shown_ms, int64_t (*offset_ms_at)(int64_t utc_ms), int64_t *first_ms);

#endif
