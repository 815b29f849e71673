/* scan.c - stepping through the batches of a file; see segment.h. */
#include "storage/segment.h"

#include "common/crc32c.h"

enum { LARGE_BATCH = 4 * 1024 * 1024 };

void scan_init(struct batch_scan *scan, struct file *file, int64_t pos, int64_t end, bool whole)
{
    *scan = (struct batch_scan){.file = file, .pos = pos, .end = end, .whole = whole};
}

/* Makes `size` bytes from scan->pos on stand in the window, or as many as the file has. */
static enum err fill(struct batch_scan *scan, size_t size, size_t *have)
{
    int64_t left = scan->end - scan->pos;
    if ((int64_t)size > left)
        size = (size_t)left;
    int64_t offset = scan->pos - scan->window_pos;
    if (offset < 0 || offset + (int64_t)size > (int64_t)scan->window.size) {
        size_t wanted = size > SCAN_WINDOW ? size : SCAN_WINDOW;
        if ((int64_t)wanted > left)
            wanted = (size_t)left;
        scan->window.size = 0;
        buf_reserve(&scan->window, wanted + 1);
        enum err err =
            scan->file->ops->read(scan->file, scan->pos, scan->window.data, wanted, &scan->window.size);
        if (err)
            return err;
        scan->window_pos = scan->pos;
        offset = 0;
    }
    *have = scan->window.size - (size_t)offset;
    return OK;
}

typedef uint32_t checksum(uint32_t crc, const void *data, size_t size);

/* Of bytes `from` to `size` of what stands at scan->pos, a window at a time. */
static enum err check_in_pieces(struct batch_scan *scan, int64_t from, int64_t size, checksum *sum,
                                uint32_t wanted)
{
    int64_t start = scan->pos, end = start + size;
    uint32_t crc = 0;
    size_t have;
    enum err err = OK;
    for (scan->pos += from; scan->pos < end && !(err = fill(scan, 1, &have)) && have;
         scan->pos += (int64_t)have) {
        have = (int64_t)have < end - scan->pos ? have : (size_t)(end - scan->pos);
        crc = sum(crc, scan->window.data + (scan->pos - scan->window_pos), have);
    }
    bool good = scan->pos == end && crc == wanted;
    scan->pos = start;
    return err || good ? err : ERR_CORRUPT;
}

enum err scan_next(struct batch_scan *scan, struct record_batch *batch)
{
    size_t have;
    if (scan->pos >= scan->end)
        return ERR_RANGE;
    enum err err = fill(scan, BATCH_HEADER, &have);
    if (err)
        return err;
    err = batch_view(scan->window.data + (scan->pos - scan->window_pos), have, batch);
    if (err == ERR_CORRUPT || err == ERR_UNSUPPORTED || (err && batch->size == 0))
        return err;
    if (batch->size > scan->end - scan->pos)
        return ERR_RANGE;
    if (scan->whole || (batch->attributes & BATCH_CONTROL)) {
        bool needed = batch_next_offset(batch) > scan->needed_from;
        /* With one wrong bit a length can claim half a gigabyte. */
        err = needed && batch->size > LARGE_BATCH
                  ? check_in_pieces(scan, BATCH_ATTRIBUTES_AT, batch->size, crc32c, batch->crc)
                  : OK;
        if (!err)
            err = fill(scan, (size_t)batch->size, &have);
        if (err)
            return err;
        err = batch_view(scan->window.data + (scan->pos - scan->window_pos), have, batch);
        if (err)
            return err;
        if (scan->whole && needed && !batch_crc_ok(batch))
            return ERR_CORRUPT;
    }
    scan->pos += batch->size;
    return OK;
}

bool scan_is_legacy(struct batch_scan *scan)
{
    enum { CRC_AT = BATCH_PREFIX, MAGIC_AT = CRC_AT + 4, LEAST = MAGIC_AT + 10 };
    uint8_t head[LEAST];
    size_t have;
    int64_t start = scan->pos;
    if (scan->end - start < LEAST || scan->file->ops->read(scan->file, start, head, LEAST, &have) ||
        have < LEAST)
        return false;
    int64_t size = BATCH_PREFIX + (int64_t)get_be32(head + 8);
    return head[MAGIC_AT] <= 1 && size >= LEAST && size <= scan->end - start &&
           !check_in_pieces(scan, MAGIC_AT, size, crc32_legacy, get_be32(head + CRC_AT));
}

void scan_free(struct batch_scan *scan)
{
    buf_free(&scan->window);
}
