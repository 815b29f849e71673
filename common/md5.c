/* md5.c - see md5.h. EVP is not used, because it refuses MD5 where OpenSSL is configured for FIPS. */
#include "common/md5.h"

#define OPENSSL_SUPPRESS_DEPRECATED
#include <openssl/md5.h>

void md5_of(const struct str *parts, size_t count, uint8_t digest[MD5_SIZE])
{
    MD5_CTX context;
    MD5_Init(&context);
    for (size_t i = 0; i < count; i++)
        if (parts[i].size > 0)
            MD5_Update(&context, parts[i].data, (size_t)parts[i].size);
    MD5_Final(digest, &context);
}
