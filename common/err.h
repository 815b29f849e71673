/*
 * err.h - operating errors: what the machine or the data did to us.
 *
 * A bug is a verify(); what a client did wrong is a Kafka error code (protocol/kafka_error.h).
 */
#ifndef COMMON_ERR_H
#define COMMON_ERR_H

#include "common/check.h"

enum err {
    OK = 0,
    ERR_IO,          /* The device failed. */
    ERR_FULL,        /* No space left on the device. */
    ERR_SCARCE,      /* Too many open files, or no memory: it may go later. */
    ERR_CORRUPT,     /* Bytes that cannot be what we or a correct peer wrote. */
    ERR_INVALID,     /* An argument or a setting that makes no sense. */
    ERR_RANGE,       /* An offset or a position outside of what is there. */
    ERR_EXISTS,      /* It is there already. */
    ERR_MISSING,     /* It is not there. */
    ERR_LIMIT,       /* Larger than a configured limit. */
    ERR_UNSUPPORTED, /* A version or a codec that we do not have. */
    ERR_CLOSED,      /* The other side went away. */
    ERR_TIMEOUT,     /* It took too long. */
    ERR_RECORD_SIZE, /* A sound record is larger than max.decompressed.message.bytes. */
};

/* Nothing is broken: there is no room, or no descriptor, and some time there may be. */
static inline bool err_may_pass(enum err err)
{
    return err == ERR_FULL || err == ERR_SCARCE;
}

/* Which of two counts for both? A device that failed does, and otherwise the first one. */
static inline enum err err_worse(enum err first, enum err second)
{
    return !first || second == ERR_IO ? second : first;
}

/* A short text for people: "no space left on the device". */
const char *err_text(enum err err);

#endif
