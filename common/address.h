/*
 * address.h - addresses of IPv4 and IPv6, as text and as bytes.
 */
#ifndef COMMON_ADDRESS_H
#define COMMON_ADDRESS_H

#include "common/str.h"

struct address {
    uint8_t bytes[16];
    int size; /* 4 or 16; 0: it is none. */
};

enum { ADDRESS_TEXT = 40 };

struct address address_parse(struct str text);
/* "" for none. Of IPv6 all eight groups, as Java writes them. */
struct str address_print(const struct address *address, char text[ADDRESS_TEXT]);
/* One of the many ways to write it, as address_print() has it; empty: it is no address. */
struct str address_spell(struct str text, char out[ADDRESS_TEXT]);
/* Can a host be called so? Digits and dots alone are an address, perhaps with a mistake in it. */
bool address_is_name(struct str name);

#endif
