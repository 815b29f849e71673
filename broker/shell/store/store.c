/* store.c - opening the object store, and what all kinds share; see store.h. */
#define _GNU_SOURCE
#include "broker/shell/store/store.h"

#include "common/crc32c.h"

#include <limits.h>
#include <pthread.h>
#include <sched.h>
#include <stdlib.h>
#include <sys/resource.h>

enum { PIECE_ALIGNMENT = 4096, UPLOAD_NICENESS = 5 };

enum err store_body_scan(const struct store_body *body,
                         enum err (*take)(void *context, const void *data, size_t size), void *context,
                         struct buf *why)
{
    uint8_t *room = body->data ? NULL : mem_alloc(STORE_PIECE_BYTES + PIECE_ALIGNMENT);
    uint8_t *piece = room ? room + PIECE_ALIGNMENT - (uintptr_t)room % PIECE_ALIGNMENT : NULL;
    uint32_t crc = 0;
    enum err err = OK;
    for (int64_t done = 0; done < body->size && !err; done += STORE_PIECE_BYTES) {
        size_t size = body->size - done < STORE_PIECE_BYTES ? (size_t)(body->size - done) : STORE_PIECE_BYTES,
               got = size;
        const uint8_t *data = piece ? piece : (const uint8_t *)body->data + done;
        if (piece)
            err = body->file->ops->read(body->file, body->pos + done, piece, size, &got);
        if (err || got < size) {
            buf_printf(why, "cannot read the local segment: %s", err ? err_text(err) : "it was truncated");
            err = err ? err : ERR_RANGE;
            break;
        }
        crc = crc32c(crc, data, size);
        err = take(context, data, size);
    }
    mem_free(room);
    if (!err && crc != body->crc) {
        buf_printf(why, "the bytes to upload do not match their checksum; check the local disk");
        err = ERR_CORRUPT;
    }
    return err;
}

/*
 * An upload hashes and copies for many milliseconds on end. With SCHED_BATCH its thread does not preempt an
 * event loop when it wakes. It keeps a third of a loop's share, so uploads go on while all cores are busy.
 * On Linux these calls apply to the calling thread, and they may fail without harm.
 */
void store_before_upload(const struct shell_store *store)
{
    static _Thread_local bool is_lowered;
    if (!store->yields || is_lowered)
        return;
    is_lowered = true;
    if (sched_getscheduler(0) != SCHED_IDLE)
        pthread_setschedparam(pthread_self(), SCHED_BATCH, &(struct sched_param){0});
    setpriority(PRIO_PROCESS, 0, getpriority(PRIO_PROCESS, 0) + UPLOAD_NICENESS);
}

static enum err open_location(const struct store_opening *opening, struct store **store, struct buf *why)
{
    struct shell_store *opened = NULL;
    enum err err = OK;
    if (*opening->location->dir)
        opened = store_dir_open(opening->location->dir, opening->for_node);
    else if (opening->location->is_azure)
        err = store_azure_open(opening, &opened, why);
    else
        err = store_s3_open(opening, &opened, why);
    if (err)
        return err;
    opened->yields = opening->for_node;
    *store = &opened->store;
    return OK;
}

static enum err open_store(const struct config *config, bool for_node, struct store **store, struct buf *why)
{
    struct store_location location;
    enum err err = store_config_locate(config, &location, why);
    return err ? err : open_location(&(struct store_opening){config, &location, for_node}, store, why);
}

enum err shell_store_open(const struct config *config, struct store **store, struct buf *why)
{
    return open_store(config, false, store, why);
}

static bool is_broker(const struct config *config)
{
    struct str role;
    for (const char *at = config_text(config, "process.roles"); list_next(&at, &role);)
        if (str_is(role, "broker"))
            return true;
    return false;
}

enum err shell_store_for_node(const struct config *config, struct store **store, struct buf *why)
{
    *store = NULL;
    if (!config_bool(config, "remote.log.storage.system.enable") || !is_broker(config))
        return OK;
    enum err err = open_store(config, true, store, why);
    if (err == ERR_MISSING)
        buf_printf(why, ", or set remote.log.storage.system.enable=false");
    return err;
}

/* Follows the symbolic links in as much of the directory's path as exists. */
static void resolve_links(struct store_location *location)
{
    char known[STORE_DIR_MAX], resolved[PATH_MAX];

    for (size_t size = strlen(location->dir); size > 0; size--) {
        text_join(known, sizeof known, (struct str){location->dir, (int32_t)size}, "");
        if ((location->dir[size] && location->dir[size] != '/') || !realpath(known, resolved))
            continue;

        text_join(known, sizeof known, str_of(resolved), location->dir + size);
        text_join(location->dir, sizeof location->dir, str_of(known), "");
        return;
    }
}

static enum err check_real_paths(const struct config *config, struct store_location tables, struct buf *why)
{
    struct store_location remote;
    struct buf ignored = {0};
    bool has_remote = !store_config_locate(config, &remote, &ignored);
    buf_free(&ignored);
    if (!has_remote)
        return OK;

    resolve_links(&remote);
    resolve_links(&tables);
    return store_config_check_apart(&remote, &tables, why);
}

enum err shell_store_for_tables(const struct config *config, struct store **store, struct buf *why)
{
    struct store_location location;
    *store = NULL;
    if (!config_text(config, TABLE_URL) || !is_broker(config))
        return OK;

    enum err err = store_config_locate_tables(config, &location, why);
    if (!err)
        err = check_real_paths(config, location, why);
    return err ? err : open_location(&(struct store_opening){config, &location, true}, store, why);
}

void shell_store_close(struct store *store)
{
    struct shell_store *own = (struct shell_store *)(void *)store;
    if (own)
        own->close(own);
}
