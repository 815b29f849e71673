/*
 * compress.h - Kafka's four compressions, read through a window that never trusts a size.
 *
 * WHY. Any producer can send a megabyte that unfolds to a gigabyte. Readers pull what they need
 * piece by piece and give up at their own limit; nothing is allocated by what a header claims.
 *
 * FORMATS, read as Kafka's Java readers read them: gzip of any number of members; snappy as any number of
 * snappy-java streams, or raw as librdkafka sends it; one LZ4 frame; any number of zstd frames.
 */
#ifndef COMMON_COMPRESS_H
#define COMMON_COMPRESS_H

#include "common/buf.h"
#include "common/err.h"

enum codec { CODEC_NONE, CODEC_GZIP, CODEC_SNAPPY, CODEC_LZ4, CODEC_ZSTD, CODEC_COUNT };

const char *codec_name(enum codec codec);
bool codec_parse(struct str name, enum codec *codec);

/* Other levels are Kafka's: gzip -1 or 1 to 9, lz4 1 to 17, zstd up to 22. */
enum { CODEC_LEVEL_DEFAULT = 0 };

/* Appends to `out`. */
void codec_pack(enum codec codec, int32_t level, const void *data, size_t size, struct buf *out);

struct unpacker;

/*
 * What one unpacker leaves for the next of the same thread. Each new context of zstd asks the processor what
 * it can do, and in a virtual machine that takes longer than all else that is done with a small batch.
 */
struct codec_spare {
    void *zstd;
};
void codec_spare_free(struct codec_spare *spare);

/* `data` and `spare`, which may be NULL, are borrowed until unpacker_close(). NULL: not a codec. */
struct unpacker *unpacker_open(enum codec codec, const void *data, size_t size, struct codec_spare *spare);
/* *got == 0 at the end. ERR_CORRUPT: damaged or cut short. */
NODISCARD enum err unpacker_read(struct unpacker *unpacker, void *out, size_t cap, size_t *got);
void unpacker_close(struct unpacker *unpacker);

/* All at once, appended to `out`. ERR_LIMIT: more than `limit` bytes. */
NODISCARD enum err codec_unpack(enum codec codec, const void *data, size_t size, size_t limit,
                                struct buf *out);
/*
 * The same for a batch in a log. Older releases validated only the first gzip member, so a log can hold a
 * batch with all its records there and anything after it. If a later member fails, the first is the result.
 */
NODISCARD enum err codec_unpack_stored(enum codec codec, const void *data, size_t size, size_t limit,
                                       struct buf *out);

#endif
