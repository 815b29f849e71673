/*
 * kept.h - a message that stays when the request or the record that brought it has gone.
 */
#ifndef BROKER_GROUP_KEPT_H
#define BROKER_GROUP_KEPT_H

#include "common/arena.h"
#include "common/buf.h"
#include "protocol/wire.h"

struct kept {
    struct buf bytes; /* As it is sent, in version 0. Texts of `value` stand there. */
    struct arena arena;
    void *value; /* NULL: there is none. */
};

bool kept_is(const struct kept *kept, const struct wire_message *type, const void *value);
/* Keeps a copy of `value`, which may have parts in common with what it replaces. true: it is another one. */
bool kept_set(struct kept *kept, const struct wire_message *type, const void *value);
void kept_free(struct kept *kept);

static inline size_t kept_room(const struct kept *kept) /* The memory that it takes. */
{
    return kept->bytes.cap + kept->arena.total;
}

#endif
