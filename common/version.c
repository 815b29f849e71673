/* version.c - see version.h. broker/sources.mk defines CAIRN_COMMIT for this file only. */
#include "common/version.h"

#ifndef CAIRN_COMMIT
#define CAIRN_COMMIT "unknown"
#endif

const char *cairn_commit(void)
{
    return CAIRN_COMMIT;
}
