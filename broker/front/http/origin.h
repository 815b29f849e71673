/*
 * origin.h - the origins of consoles, and the host in a Host header (RFC 6454, RFC 9110). PURE.
 */
#ifndef BROKER_HTTP_ORIGIN_H
#define BROKER_HTTP_ORIGIN_H

#include "common/str.h"

enum { ORIGIN_MAX = 288, ORIGIN_PATH_MAX = 128, ORIGIN_URL_MAX = ORIGIN_MAX + ORIGIN_PATH_MAX };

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
/*
 * Reads an origin and a path, such as that of a console behind a proxy. The path's segments have only
 * letters, digits and ".-_~", and begin with no dot. `path` gets no final slash, so it may be empty.
 */
bool origin_parse_url(struct str text, struct origin *origin, struct str *path);
bool origin_eq(const struct origin *a, const struct origin *b);
/* In lower case, and without the scheme's default port. It is safe in any header. */
void origin_print(const struct origin *origin, char text[ORIGIN_MAX]);

bool origin_is_loopback(const char *host); /* localhost, 127.0.0.0/8 or ::1. */

#endif
