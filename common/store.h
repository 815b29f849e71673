/*
 * store.h - the object store of tiered storage: S3, a directory, or the simulator's.
 *
 * Every call may block for seconds, so it is made from a job, or by a command. Any number of threads may call
 * at once. Keys are relative to the store's own prefix, and have only letters, digits and "/._-".
 *
 * A call retries what may pass, for a bounded time. On an error `why` says what failed and what to check,
 * without secrets. A put or remove that failed may still take effect later.
 */
#ifndef COMMON_STORE_H
#define COMMON_STORE_H

#include "common/buf.h"
#include "common/env.h"

enum { STORE_KEY_MAX = 512, STORE_REMOVE_MAX = 1000 };

#define STORE_PROBE_PART "/probe/" /* In the keys of a broker's check of the store, and in no others. */

struct store_body {
    const void *data; /* NULL: the bytes are in `file`, from `pos` on. */
    struct file *file;
    int64_t pos, size;
    uint32_t crc; /* CRC-32C. No object with other bytes is stored: the put ends with ERR_CORRUPT. */
};

struct store_object {
    const char *key;
    int64_t size;
};

struct store;

struct store_ops {
    /* The object appears whole or not at all, and is durable when this returns. */
    enum err (*put)(struct store *store, const char *key, const struct store_body *body, struct buf *why);
    /* Fills all parts, from `pos` on. ERR_MISSING: no such object. ERR_RANGE: it is too short. */
    enum err (*get)(struct store *store, const char *key, int64_t pos, const struct iovec *parts, int count,
                    struct buf *why);
    /* The keys that begin with `prefix` and sort after `after` (may be ""), ascending, while `each` says so.
     */
    enum err (*list)(struct store *store, const char *prefix, const char *after,
                     bool (*each)(void *context, const struct store_object *object), void *context,
                     struct buf *why);
    /* Up to STORE_REMOVE_MAX. A key that is not there is fine. */
    enum err (*remove)(struct store *store, const char *const *keys, size_t count, struct buf *why);
    /* May be NULL, and does not block. The cluster has segments here: a store that looks unused is an error.
     */
    void (*expect_used)(struct store *store);
};

struct store {
    const struct store_ops *ops;
    const char *url; /* For messages. */
};

/* A job that makes a series of calls to a store, and none after one has failed. */
struct store_visit {
    struct job job;
    struct store *store;
    int64_t begun_ms; /* Monotonic. */
    enum err err;
    struct buf why;
};

static inline void store_visit_list(struct store_visit *visit, const char *prefix, const char *after,
                                    bool (*each)(void *, const struct store_object *), void *context)
{
    if (!visit->err)
        visit->err = visit->store->ops->list(visit->store, prefix, after, each, context, &visit->why);
}

#endif
