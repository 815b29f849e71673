/*
 * buf.h - a growing piece of memory to write into, in network byte order.
 */
#ifndef COMMON_BUF_H
#define COMMON_BUF_H

#include "common/check.h"
#include "common/mem.h"
#include "common/str.h"

struct buf {
    uint8_t *data;
    size_t size, cap;
};

void buf_free(struct buf *buf);
void buf_grow(struct buf *buf, size_t size); /* For buf_reserve(). */
void buf_put(struct buf *buf, const void *data, size_t size);
void buf_put_zero(struct buf *buf, size_t size);
void buf_put_varint(struct buf *buf, int64_t value);   /* Zigzag, as in records. */
void buf_put_uvarint(struct buf *buf, uint64_t value); /* Plain, as in lengths. */
void buf_put_decimal(struct buf *buf, int64_t value);  /* As digits, ten times as quick as buf_printf(). */
void buf_printf(struct buf *buf, const char *format, ...) PRINTF(2, 3);
void buf_put_json(struct buf *buf, struct str text); /* As a string of JSON, or null. */

/* Room for `size` more bytes. */
static inline void buf_reserve(struct buf *buf, size_t size)
{
    if (buf->cap - buf->size < size)
        buf_grow(buf, size);
}

/* What has been written, which is never null. It is valid until the buffer changes. */
static inline struct str buf_text(const struct buf *buf)
{
    return buf->size ? (struct str){(const char *)buf->data, (int32_t)buf->size} : STR("");
}

/* Null adds nothing. */
static inline void buf_put_str(struct buf *buf, struct str text)
{
    if (text.size > 0)
        buf_put(buf, text.data, (size_t)text.size);
}

/* Big-endian numbers at any address. */
static inline void put_be16(void *at, uint16_t value)
{
    value = __builtin_bswap16(value);
    memcpy(at, &value, 2);
}
static inline void put_be32(void *at, uint32_t value)
{
    value = __builtin_bswap32(value);
    memcpy(at, &value, 4);
}
static inline void put_be64(void *at, uint64_t value)
{
    value = __builtin_bswap64(value);
    memcpy(at, &value, 8);
}
static inline uint16_t get_be16(const void *at)
{
    uint16_t value;
    memcpy(&value, at, 2);
    return __builtin_bswap16(value);
}
static inline uint32_t get_be32(const void *at)
{
    uint32_t value;
    memcpy(&value, at, 4);
    return __builtin_bswap32(value);
}
static inline uint64_t get_be64(const void *at)
{
    uint64_t value;
    memcpy(&value, at, 8);
    return __builtin_bswap64(value);
}

static inline void buf_put_u8(struct buf *buf, uint8_t value)
{
    buf_reserve(buf, 1);
    buf->data[buf->size++] = value;
}
static inline void buf_put_u16(struct buf *buf, uint16_t value)
{
    buf_reserve(buf, 2);
    put_be16(buf->data + buf->size, value);
    buf->size += 2;
}
static inline void buf_put_u32(struct buf *buf, uint32_t value)
{
    buf_reserve(buf, 4);
    put_be32(buf->data + buf->size, value);
    buf->size += 4;
}
static inline void buf_put_u64(struct buf *buf, uint64_t value)
{
    buf_reserve(buf, 8);
    put_be64(buf->data + buf->size, value);
    buf->size += 8;
}

#endif
