/* err.c - texts of operating errors, and the end of the process after a bug. */
#include "common/err.h"

#include <stdio.h>
#include <stdlib.h>

const char *err_text(enum err err)
{
    switch (err) {
    case OK: return "no error";
    case ERR_IO: return "I/O error";
    case ERR_FULL: return "no space left on device";
    case ERR_SCARCE: return "too many open files, or out of memory";
    case ERR_CORRUPT: return "the data is corrupt";
    case ERR_INVALID: return "invalid value";
    case ERR_RANGE: return "out of range";
    case ERR_EXISTS: return "already exists";
    case ERR_MISSING: return "not found";
    case ERR_LIMIT: return "limit exceeded";
    case ERR_UNSUPPORTED: return "not supported";
    case ERR_CLOSED: return "the connection was closed";
    case ERR_TIMEOUT: return "timed out";
    case ERR_RECORD_SIZE: return "a record is larger than max.decompressed.message.bytes";
    }
    return "unknown error";
}

void check_failed(const char *condition, const char *file, int line)
{
    fprintf(stderr, "%s:%d: assertion failed: %s\n", file, line, condition);
    abort();
}
