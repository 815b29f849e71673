/*
 * origin.h - the origins of consoles, and the host in a Host header (RFC 6454, RFC 9110). PURE.
 */
#ifndef BROKER_HTTP_ORIGIN_H
#define BROKER_HTTP_ORIGIN_H

#include "common/str.h"

enum { ORIGIN_MAX = 288 };

struct authority {
    struct str host; /* A name or an IP address, without brackets. */
    int port;        /* 0: it is not given. */
};

struct origin {
    bool tls;
    struct authority authority; /* With a port. */
};

/* "host", "host:port" or "[address]:port". A name has only letters, digits and ".-_". */
bool authority_parse(struct str text, struct authority *authority);
bool origin_parse(struct str text, struct origin *origin); /* "http[s]://authority", and at most a slash. */
bool origin_eq(const struct origin *a, const struct origin *b);
/* In lower case, and without the scheme's default port. It is safe in any header. */
void origin_print(const struct origin *origin, char text[ORIGIN_MAX]);

bool origin_is_loopback(const char *host); /* localhost, 127.0.0.0/8 or ::1. */

#endif
