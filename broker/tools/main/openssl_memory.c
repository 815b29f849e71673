/* openssl_memory.c - see openssl_memory.h. */
#include "broker/tools/main/openssl_memory.h"

#include "common/mem.h"

#include <openssl/crypto.h>

static void *allocate(size_t size, const char *file, int line)
{
    (void)file;
    (void)line;
    return mem_alloc(size);
}

static void *reallocate(void *old, size_t size, const char *file, int line)
{
    (void)file;
    (void)line;
    return mem_realloc(old, size);
}

/* Its own way to free stays, as both use the C library's heap. */
void openssl_memory_install(void)
{
    CRYPTO_set_mem_functions(allocate, reallocate, NULL);
}
