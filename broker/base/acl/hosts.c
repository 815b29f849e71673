/* hosts.c - addresses and nets in bindings; see acl.h. */
#include "broker/base/acl/acl.h"

#include "common/address.h"

/* "10.1.2.3", "10.1.0.0/16", "2001:db8::/32". Yields how many bits count; -1: it is none of these. */
static int parse(struct str text, struct address *address)
{
    const char *slash = str_has_char(text, '/') ? memchr(text.data, '/', (size_t)text.size) : NULL;
    int32_t size = slash ? (int32_t)(slash - text.data) : text.size;
    int bits = 0, digits = 0;
    *address = address_parse((struct str){text.data, size});
    for (int32_t i = size + 1; i < text.size; i++, digits++) {
        if (text.data[i] < '0' || text.data[i] > '9' || digits == 3)
            return -1;
        bits = bits * 10 + (text.data[i] - '0');
    }
    if (!slash)
        bits = address->size * 8;
    return address->size == 0 || (slash && digits == 0) || bits > address->size * 8 ? -1 : bits;
}

bool acl_host_fits(struct str pattern, struct str host)
{
    struct address net, one;
    if (str_eq(pattern, host) || str_is(pattern, "*"))
        return true;
    /* An address of IPv4 is written in one way. */
    if (!str_has_char(pattern, '/') && !str_has_char(pattern, ':'))
        return false;
    int bits = parse(pattern, &net);
    if (bits < 0 || parse(host, &one) < 0 || net.size != one.size)
        return false;
    for (int i = 0; i < bits; i++)
        if ((net.bytes[i / 8] ^ one.bytes[i / 8]) & (0x80 >> i % 8))
            return false;
    return true;
}

bool acl_host_good(struct str pattern)
{
    struct address net;
    return !str_has_char(pattern, '/') || parse(pattern, &net) >= 0;
}
