/* md5.h - MD5 (RFC 1321), for formats that name things by it. It is no protection against forgery. PURE. */
#ifndef COMMON_MD5_H
#define COMMON_MD5_H

#include "common/str.h"

#include <stddef.h>

enum { MD5_SIZE = 16 };

/* The digest of all parts, one after the other. */
void md5_of(const struct str *parts, size_t count, uint8_t digest[MD5_SIZE]);

#endif
