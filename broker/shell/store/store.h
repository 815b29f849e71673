/*
 * store.h - opens the object store of tiered storage that a node's configs name; see common/store.h.
 *
 *     store.c        what all stores share; common/store_config.h reads the configs
 *     store_dir.c    file:///DIR
 *     store_s3.c     s3://BUCKET/PREFIX, see s3.h
 *     store_azure.c  azure://ACCOUNT/CONTAINER/PREFIX, see azure.h
 *
 * A store is opened by one thread, before other threads start.
 */
#ifndef BROKER_SHELL_STORE_STORE_H
#define BROKER_SHELL_STORE_STORE_H

#include "common/store.h"
#include "common/store_config.h"

/*
 * For a command. It does not look at remote.log.storage.system.enable, and makes no request. ERR_MISSING: the
 * configs name no store. ERR_INVALID: they are wrong.
 */
NODISCARD enum err shell_store_open(const struct config *config, struct store **store, struct buf *why);
/* For a node. *store is NULL unless it is a broker with tiered storage on. Creates a missing directory. */
NODISCARD enum err shell_store_for_node(const struct config *config, struct store **store, struct buf *why);
/* The same for Iceberg tables. *store is NULL unless the node is a broker with iceberg.url. */
NODISCARD enum err shell_store_for_tables(const struct config *config, struct store **store, struct buf *why);
void shell_store_close(struct store *store); /* No call is in flight. NULL is fine. */

/* ---- for the stores ---- */

#define STORE_KEY_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789/._-"

struct shell_store {
    struct store store; /* First. */
    void (*close)(struct shell_store *store);
    bool yields; /* Threads that upload give way to the event loops. */
};

void store_before_upload(const struct shell_store *store); /* On the thread that does it. */

enum { STORE_PIECE_BYTES = 1024 * 1024 };

/*
 * Passes the body to `take` piece by piece; those of a file are aligned for O_DIRECT. ERR_CORRUPT, after the
 * last piece: it does not match its CRC.
 */
NODISCARD enum err store_body_scan(const struct store_body *body,
                                   enum err (*take)(void *context, const void *data, size_t size),
                                   void *context, struct buf *why);

struct store_opening {
    const struct config *config;
    const struct store_location *location;
    bool for_node; /* A node opens the store, and not a command. */
};

struct shell_store *store_dir_open(const char *path, bool create); /* `path` is absolute. */
NODISCARD enum err store_s3_open(const struct store_opening *opening, struct shell_store **store,
                                 struct buf *why);
NODISCARD enum err store_azure_open(const struct store_opening *opening, struct shell_store **store,
                                    struct buf *why);

#endif
