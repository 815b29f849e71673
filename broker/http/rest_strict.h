/*
 * rest_strict.h - a route that changes something rejects the parameters that it does not read.
 *
 * WHY. A `dryRun` or a filter in the wrong place would be ignored, and the change would do more than was
 * meant.
 */
#ifndef BROKER_HTTP_REST_STRICT_H
#define BROKER_HTTP_REST_STRICT_H

#include "broker/http/rest.h"

static inline void rest_reject_query(struct rest_call *call)
{
    if (!str_empty(call->query))
        rest_fail(call, 400, "INVALID_REQUEST",
                  "this route takes no parameters in the URL; nothing was changed");
}

#endif
