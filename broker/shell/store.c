/* store.c - which object store the configs name; see store.h. */
#include "broker/shell/store.h"

#include "common/crc32c.h"

#define URL "remote.log.storage.url"

enum { PIECE_BYTES = 256 * 1024, DIR_BYTES_MAX = 2048 };

enum err store_body_scan(const struct store_body *body,
                         enum err (*take)(void *context, const void *data, size_t size), void *context,
                         struct buf *why)
{
    uint8_t *piece = body->data ? NULL : mem_alloc(PIECE_BYTES);
    uint32_t crc = 0;
    enum err err = OK;
    for (int64_t done = 0; done < body->size && !err; done += PIECE_BYTES) {
        size_t size = body->size - done < PIECE_BYTES ? (size_t)(body->size - done) : PIECE_BYTES, got = size;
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
    mem_free(piece);
    if (!err && crc != body->crc) {
        buf_printf(why, "the bytes to upload do not match their checksum; check the local disk");
        err = ERR_CORRUPT;
    }
    return err;
}

static enum err open_store(const struct config *config, bool create, struct store **store, struct buf *why)
{
    const char *url = config_text(config, URL);
    if (!url || !*url) {
        buf_printf(why, URL ": is not set; set it to s3://BUCKET/PREFIX or file:///DIR");
        return ERR_MISSING;
    }
    if (strncmp(url, "file:///", 8) != 0 || strlen(url) > DIR_BYTES_MAX) {
        buf_printf(why, URL ": must be file:///DIR, with an absolute path");
        return ERR_INVALID;
    }
    *store = store_dir_open(url + 7, create);
    return OK;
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

void shell_store_close(struct store *store)
{
    struct shell_store *own = (struct shell_store *)(void *)store;
    if (own)
        own->close(own);
}
