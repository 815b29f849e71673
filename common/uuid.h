/*
 * uuid.h - ids of topics, directories and clusters, written as Kafka writes them: base64url.
 */
#ifndef COMMON_UUID_H
#define COMMON_UUID_H

#include "common/str.h"

enum { UUID_TEXT = 23 }; /* 22 characters and a NUL. */

struct uuid {
    uint8_t bytes[16];
};

#define UUID_ZERO ((struct uuid){{0}})

static inline bool uuid_eq(struct uuid a, struct uuid b)
{
    return memcmp(a.bytes, b.bytes, sizeof a.bytes) == 0;
}

static inline bool uuid_is_zero(struct uuid id)
{
    return uuid_eq(id, UUID_ZERO);
}

static inline bool uuid_is_among(struct uuid id, const struct uuid *ids, int64_t count)
{
    for (int64_t i = 0; i < count; i++)
        if (uuid_eq(ids[i], id))
            return true;
    return false;
}

/* A version 4 id from 16 random bytes; never one that begins with '-', which tools take for an option. */
struct uuid uuid_make(const uint8_t random[16]);
char *uuid_print(struct uuid id, char text[UUID_TEXT]);
bool uuid_parse(struct str text, struct uuid *id); /* false: not an id. */

#endif
