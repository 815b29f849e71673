/* unpack.c - the reading half of compress.h: one small reader per codec behind one interface. */
#include "common/compress.h"

#include "common/cursor.h"

#include <lz4frame.h>
#include <snappy-c.h>
#include <zlib.h>
#include <zstd.h>
#include <zstd_errors.h>

struct unpacker {
    enum codec codec;
    struct cursor in;
    struct codec_spare *spare;
    bool ended;
    size_t first_member_size; /* Of gzip, decompressed; 0 until that member has ended. */
    union {
        z_stream gzip;
        LZ4F_dctx *lz4;
        ZSTD_DStream *zstd;
        struct {
            struct buf block; /* One block, unpacked. */
            size_t given;     /* Bytes of it that were read. */
            bool framed;
        } snappy;
    };
};

enum { SNAPPY_HEADER = 16 }; /* The magic, a version and the oldest compatible version. */
static const uint8_t snappy_magic[8] = {0x82, 'S', 'N', 'A', 'P', 'P', 'Y', 0};

static bool at_snappy_header(const struct cursor *in)
{
    return cursor_left(in) >= SNAPPY_HEADER && memcmp(in->at, snappy_magic, sizeof snappy_magic) == 0;
}

void codec_spare_free(struct codec_spare *spare)
{
    ZSTD_freeDStream(spare->zstd);
    spare->zstd = NULL;
}

static ZSTD_DStream *take_zstd(struct codec_spare *spare)
{
    ZSTD_DStream *zstd = spare && spare->zstd ? spare->zstd : ZSTD_createDStream();
    mem_require(zstd != NULL);
    if (spare)
        spare->zstd = NULL;
    return zstd;
}

/* It is as large as the window that the last frame has asked for. */
static void leave_zstd(struct codec_spare *spare, ZSTD_DStream *zstd)
{
    enum { KEPT_MOST = 4 << 20 };
    if (spare && !spare->zstd && ZSTD_sizeof_DStream(zstd) <= KEPT_MOST &&
        !ZSTD_isError(ZSTD_DCtx_reset(zstd, ZSTD_reset_session_only)))
        spare->zstd = zstd;
    else
        ZSTD_freeDStream(zstd);
}

struct unpacker *unpacker_open(enum codec codec, const void *data, size_t size, struct codec_spare *spare)
{
    if ((unsigned)codec >= CODEC_COUNT)
        return NULL;
    struct unpacker *unpacker = mem_zalloc(sizeof *unpacker);
    unpacker->codec = codec;
    unpacker->in = cursor_of(data, size);
    unpacker->spare = spare;
    if (codec == CODEC_GZIP) {
        mem_require(inflateInit2(&unpacker->gzip, 15 + 16) == Z_OK);
    } else if (codec == CODEC_LZ4) {
        mem_require(!LZ4F_isError(LZ4F_createDecompressionContext(&unpacker->lz4, LZ4F_VERSION)));
    } else if (codec == CODEC_ZSTD) {
        unpacker->zstd = take_zstd(spare);
    } else if (codec == CODEC_SNAPPY && at_snappy_header(&unpacker->in)) {
        unpacker->snappy.framed = true;
        unpacker->in.at += SNAPPY_HEADER;
    }
    return unpacker;
}

void unpacker_close(struct unpacker *unpacker)
{
    if (!unpacker)
        return;
    if (unpacker->codec == CODEC_GZIP)
        inflateEnd(&unpacker->gzip);
    else if (unpacker->codec == CODEC_LZ4)
        LZ4F_freeDecompressionContext(unpacker->lz4);
    else if (unpacker->codec == CODEC_ZSTD)
        leave_zstd(unpacker->spare, unpacker->zstd);
    else if (unpacker->codec == CODEC_SNAPPY)
        buf_free(&unpacker->snappy.block);
    mem_free(unpacker);
}

/* Like Java's GZIPInputStream, which ignores trailing bytes that are too few for a member or do not begin
 * like one. */
static bool gzip_member_follows(const struct cursor *in)
{
    enum { HEADER_AND_TRAILER = 18 };
    return cursor_left(in) > HEADER_AND_TRAILER && memcmp(in->at, "\x1f\x8b\x08", 3) == 0;
}

static enum err read_gzip(struct unpacker *unpacker, void *out, size_t cap, size_t *got)
{
    z_stream *stream = &unpacker->gzip;
    while (*got == 0 && !unpacker->ended) {
        size_t left = cursor_left(&unpacker->in);
        stream->next_in = (Bytef *)(uintptr_t)unpacker->in.at;
        stream->avail_in = left > UINT32_MAX ? UINT32_MAX : (uInt)left;
        stream->next_out = out;
        stream->avail_out = cap > UINT32_MAX ? UINT32_MAX : (uInt)cap;
        uInt room = stream->avail_out;
        int status = inflate(stream, Z_NO_FLUSH);
        mem_require(status != Z_MEM_ERROR); /* It would be taken for damage. */
        unpacker->in.at = stream->next_in;
        *got = room - stream->avail_out;
        if (status != Z_STREAM_END)
            return status == Z_OK && *got > 0 ? OK : ERR_CORRUPT;
        if (unpacker->first_member_size == 0)
            unpacker->first_member_size = stream->total_out;
        unpacker->ended = !gzip_member_follows(&unpacker->in);
        status = inflateReset(stream);
        verify(status == Z_OK);
    }
    return OK;
}

/* One frame, as Kafka's Lz4BlockInputStream reads it: whatever follows the end mark is ignored. */
static enum err read_lz4(struct unpacker *unpacker, void *out, size_t cap, size_t *got)
{
    *got = 0;
    while (*got == 0) {
        size_t taken = cursor_left(&unpacker->in), given = cap;
        size_t hint = LZ4F_decompress(unpacker->lz4, out, &given, unpacker->in.at, &taken, NULL);
        mem_require(!LZ4F_isError(hint) || strcmp(LZ4F_getErrorName(hint), "ERROR_allocation_failed") != 0);
        if (LZ4F_isError(hint) || (taken == 0 && given == 0))
            return ERR_CORRUPT;
        unpacker->in.at += taken;
        *got = given;
        if (hint == 0) {
            unpacker->ended = true;
            return OK;
        }
    }
    return OK;
}

/* Does the frame ask for more than the 8 MiB that every reader has (RFC 8878)? Then the lack is its own
 * fault. */
static bool is_greedy(const ZSTD_inBuffer *frame)
{
    enum { SINGLE_SEGMENT = 0x20, USUAL_LOG = 23 };
    const uint8_t *head = frame->src;
    if (frame->size < 6)
        return true;
    return head[4] & SINGLE_SEGMENT ? ZSTD_getFrameContentSize(head, frame->size) > 1u << USUAL_LOG
                                    : 10 + (head[5] >> 3) > USUAL_LOG;
}

static enum err read_zstd(struct unpacker *unpacker, void *out, size_t cap, size_t *got)
{
    *got = 0;
    while (*got == 0) {
        ZSTD_inBuffer from = {unpacker->in.at, cursor_left(&unpacker->in), 0};
        ZSTD_outBuffer to = {out, cap, 0};
        size_t hint = ZSTD_decompressStream(unpacker->zstd, &to, &from);
        mem_require(ZSTD_getErrorCode(hint) != ZSTD_error_memory_allocation || is_greedy(&from));
        if (ZSTD_isError(hint) || (from.pos == 0 && to.pos == 0))
            return ERR_CORRUPT;
        unpacker->in.at += from.pos;
        *got = to.pos;
        if (hint == 0 && cursor_left(&unpacker->in) == 0) {
            unpacker->ended = true;
            return OK;
        }
    }
    return OK;
}

/* A block cannot unfold more than some 21 times: a larger claim is a lie. */
static enum err next_snappy_block(struct unpacker *unpacker)
{
    struct buf *block = &unpacker->snappy.block;
    size_t packed = cursor_left(&unpacker->in), size = 0;
    if (unpacker->snappy.framed)
        packed = cursor_u32(&unpacker->in);
    const char *at = (const char *)cursor_take(&unpacker->in, packed);
    if (!at || snappy_uncompressed_length(at, packed, &size) != SNAPPY_OK || size > packed * 64 + 64)
        return ERR_CORRUPT;
    block->size = 0;
    unpacker->snappy.given = 0;
    buf_reserve(block, size + 1);
    if (snappy_uncompress(at, packed, (char *)block->data, &size) != SNAPPY_OK)
        return ERR_CORRUPT;
    block->size = size;
    return OK;
}

static enum err read_snappy(struct unpacker *unpacker, void *out, size_t cap, size_t *got)
{
    struct buf *block = &unpacker->snappy.block;
    while (unpacker->snappy.given == block->size) {
        /* For snappy-java the input ends where no block size fits any more. */
        if (cursor_left(&unpacker->in) < (unpacker->snappy.framed ? sizeof(uint32_t) : 1)) {
            unpacker->ended = true;
            return OK;
        }
        if (unpacker->snappy.framed && at_snappy_header(&unpacker->in)) { /* The next stream. */
            if ((int32_t)get_be32(unpacker->in.at + sizeof snappy_magic) < 1)
                return ERR_CORRUPT;
            unpacker->in.at += SNAPPY_HEADER;
            continue;
        }
        enum err err = next_snappy_block(unpacker);
        if (err)
            return err;
    }
    size_t left = block->size - unpacker->snappy.given;
    *got = left < cap ? left : cap;
    memcpy(out, block->data + unpacker->snappy.given, *got);
    unpacker->snappy.given += *got;
    return OK;
}

enum err unpacker_read(struct unpacker *unpacker, void *out, size_t cap, size_t *got)
{
    *got = 0;
    if (unpacker->ended || cap == 0)
        return OK;
    switch (unpacker->codec) {
    case CODEC_GZIP: return read_gzip(unpacker, out, cap, got);
    case CODEC_SNAPPY: return read_snappy(unpacker, out, cap, got);
    case CODEC_LZ4: return read_lz4(unpacker, out, cap, got);
    case CODEC_ZSTD: return read_zstd(unpacker, out, cap, got);
    default: break;
    }
    size_t left = cursor_left(&unpacker->in);
    *got = left < cap ? left : cap;
    if (*got)
        memcpy(out, unpacker->in.at, *got);
    unpacker->in.at += *got;
    return OK;
}

static enum err unpack_all(enum codec codec, struct cursor in, size_t limit, bool stored, struct buf *out)
{
    struct unpacker *unpacker = unpacker_open(codec, in.at, cursor_left(&in), NULL);
    if (!unpacker)
        return ERR_UNSUPPORTED;
    size_t start = out->size, got = 1;
    enum err err = OK;
    while (!err && got) {
        buf_reserve(out, 16 * 1024);
        err = unpacker_read(unpacker, out->data + out->size, out->cap - out->size, &got);
        out->size += got;
        if (!err && out->size - start > limit)
            err = ERR_LIMIT;
    }
    if (err && stored && unpacker->first_member_size > 0 && unpacker->first_member_size <= limit) {
        out->size = start + unpacker->first_member_size;
        err = OK;
    }
    unpacker_close(unpacker);
    return err;
}

enum err codec_unpack(enum codec codec, const void *data, size_t size, size_t limit, struct buf *out)
{
    return unpack_all(codec, cursor_of(data, size), limit, false, out);
}

enum err codec_unpack_stored(enum codec codec, const void *data, size_t size, size_t limit, struct buf *out)
{
    return unpack_all(codec, cursor_of(data, size), limit, true, out);
}
