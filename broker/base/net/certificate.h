/* certificate.h - when a TLS certificate is valid. */
#ifndef BROKER_NET_CERTIFICATE_H
#define BROKER_NET_CERTIFICATE_H

#include "common/env.h"

/* A certificate that a node shows, with all that lead from it to one that others trust. */
struct certificate {
    const char *listener;
    int64_t begin_ms, end_ms; /* When it holds, since 1970. */
};

/* How long it still does. */
static inline double certificate_days(const struct certificate *certificate, struct env *env)
{
    return (double)(certificate->end_ms - env_wall(env)) / 86400000;
}

/* It ends soon, or has ended. Whoever renews them does so earlier, be it after days or after months. */
static inline bool certificate_is_due(const struct certificate *certificate, struct env *env)
{
    return certificate->end_ms - env_wall(env) < (certificate->end_ms - certificate->begin_ms) / 10;
}

#endif
