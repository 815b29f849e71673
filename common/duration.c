/* duration.c - see duration.h. */
#include "common/duration.h"

#include "common/check.h"

#include <stdlib.h>
#include <string.h>

bool duration_parse(const char *text, int64_t *ms)
{
    static const char units[] = "DHMS";
    static const double sizes[] = {86400000, 3600000, 60000, 1000}, most = 3.2e14;
    const char *at = text + strspn(text, "+-");
    double sum = 0;
    bool good = *at == 'P' || *at == 'p', any = false, in_time = false;
    for (at += good; good && *at;) {
        if (!in_time && (*at == 'T' || *at == 't')) {
            in_time = true;
            at++;
            continue;
        }
        size_t digits = strspn(at, "+-.0123456789"); /* Not all that strtod() would read. */
        const char *unit = memchr(units, at[digits] & ~32, countof(sizes));
        good = unit && digits > 0 && in_time == (*unit != 'D'); /* P1M would be a month. */
        if (good)
            sum += strtod(at, NULL) * sizes[unit - units];
        any |= good;
        at += digits + good;
    }
    good = good && any && sum < most && sum > -most;
    if (good)
        *ms = (int64_t)(*text == '-' ? -sum : sum);
    return good;
}
