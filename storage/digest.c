/* digest.c - see digest.h. */
#include "storage/digest.h"

#include "common/crc32c.h"
#include "common/cursor.h"

enum { VERSION = 0, CRC_AT = 2, BODY_AT = 6, SIZE = 34 };

uint32_t digest_sum(const struct buf *index, const struct buf *times)
{
    uint32_t crc = index->size ? crc32c(0, index->data, index->size) : 0;
    return times->size ? crc32c(crc, times->data, times->size) : crc;
}

void digest_put(const struct digest *digest, int64_t base, struct buf *out)
{
    buf_put_u16(out, VERSION);
    buf_put_u32(out, 0);
    buf_put_u64(out, (uint64_t)base);
    buf_put_u64(out, (uint64_t)digest->next);
    buf_put_u64(out, (uint64_t)digest->max_timestamp);
    buf_put_u32(out, digest->indexes_crc);
    uint8_t *start = out->data + out->size - SIZE;
    put_be32(start + CRC_AT, crc32c(0, start + BODY_AT, SIZE - BODY_AT));
}

bool digest_read(const struct buf *bytes, int64_t base, struct digest *digest)
{
    if (bytes->size != SIZE)
        return false;
    struct cursor in = cursor_of(bytes->data, bytes->size);
    if (cursor_u16(&in) != VERSION || cursor_u32(&in) != crc32c(0, bytes->data + BODY_AT, SIZE - BODY_AT) ||
        (int64_t)cursor_u64(&in) != base)
        return false;
    digest->next = (int64_t)cursor_u64(&in);
    digest->max_timestamp = (int64_t)cursor_u64(&in);
    digest->indexes_crc = cursor_u32(&in);
    return true;
}
