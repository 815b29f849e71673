/* net.c - how messages are cut out of a stream of bytes, and taken in by a follower; see fuzz.h. */
#include "broker/base/net/header.h"
#include "broker/base/net/stream.h"
#include "broker/core/replica/replicas.h"
#include "common/crc32c.h"
#include "common/prng.h"
#include "tests/fuzz/fuzz.h"
#include "tests/unit/disk.h"

enum { FRAME_MAX = 1 << 20 };

struct source {
    struct socket socket; /* First. */
    struct stream stream;
    struct cursor in;
    struct prng prng;
    bool cut; /* The socket yields a few bytes at a time, and the owner pauses now and then. */
    uint32_t sum;
    int frames;
    enum err end;
    int32_t refused; /* This size. */
};

static int64_t source_read(struct socket *socket, void *data, size_t size)
{
    struct source *source = (struct source *)(void *)socket;
    size_t left = cursor_left(&source->in), most = source->cut ? 1 + prng_below(&source->prng, 40) : size;
    if (source->cut && prng_below(&source->prng, 4) == 0)
        return SOCKET_AGAIN;
    size = size < most ? size : most;
    size = size < left ? size : left;
    if (size)
        memcpy(data, cursor_take(&source->in, size), size);
    return (int64_t)size;
}

static void source_want(struct socket *socket, int events)
{
    (void)socket;
    (void)events;
}

static void source_close(struct socket *socket)
{
    (void)socket;
}

/* What a header says, it says again when it is written anew. */
static void check_header(const struct frame *frame)
{
    struct cursor in = cursor_of(frame->data, frame->size), back;
    struct request_header header, again;
    struct buf out = {0};
    if (!header_take(&in, &header))
        return;
    header_put(&out, &header);
    back = cursor_of(out.data, out.size);
    verify(header_take(&back, &again) && back.at == back.end);
    verify(again.key == header.key && again.version == header.version &&
           again.correlation_id == header.correlation_id && str_eq(again.client_id, header.client_id) &&
           again.sender.id == header.sender.id);
    buf_free(&out);
}

static void on_frame(struct stream *stream, struct frame *frame)
{
    struct source *source = container_of(stream, struct source, stream);
    verify(!stream->paused && frame->size == frame->wanted && frame->size <= FRAME_MAX);
    source->sum = crc32c(source->sum, frame->data, frame->size);
    source->frames++;
    check_header(frame);
    frame_free(frame);
    if (source->cut)
        stream_pause(stream, prng_below(&source->prng, 2));
}

static void on_end(struct stream *stream, enum err why, int32_t size)
{
    struct source *source = container_of(stream, struct source, stream);
    source->end = why;
    source->refused = size;
    stream_close(stream);
}

static void read_all(struct source *source, const uint8_t *data, size_t size, bool cut)
{
    static const struct socket_ops ops = {.read = source_read, .want = source_want, .close = source_close};
    static struct scratch scratch;
    *source =
        (struct source){.socket = {.ops = &ops}, .in = cursor_of(data, size), .prng = {size}, .cut = cut};
    source->stream.on_frame = on_frame;
    source->stream.on_end = on_end;
    stream_open(&source->stream, &source->socket, &scratch, FRAME_MAX);
    while (!source->end) {
        stream_pause(&source->stream, false);
        stream_ready(&source->stream, SOCKET_READ);
    }
}

/* However the network cuts them, the same messages arrive, and the same one is refused. */
void fuzz_frames(const uint8_t *data, size_t size)
{
    struct source whole, parts;
    read_all(&whole, data, size, false);
    read_all(&parts, data, size, true);
    verify(whole.sum == parts.sum && whole.frames == parts.frames);
    verify(whole.end == parts.end && whole.refused == parts.refused);
}

/* ---- a follower ---- */

static const struct logger quiet;

/* Whatever a leader sends, the log stays one that can be opened again. */
void fuzz_follow(const uint8_t *data, size_t size)
{
    static const struct plog_config config = {.segment_bytes = 1000,
                                              .segment_ms = INT64_MAX,
                                              .index_interval_bytes = 100,
                                              .segment_index_bytes = 1 << 20,
                                              .retention_ms = -1,
                                              .retention_bytes = -1};
    struct disk *disk = disk_begin(1);
    struct plog_how how = {.disk = disk, .logger = &quiet, .dir = "/t-0", .config = &config};
    struct log_dir dir = {.disk = disk, .logger = &quiet, .room = INT64_MAX};
    struct topic_traffic traffic = {0};
    struct replicas replicas = {0};
    struct partition partition = {
        .replicas = &replicas, .dir = &dir, .traffic = &traffic, .state.leader_epoch = INT32_MAX};
    struct cursor in = cursor_of(data, size);
    list_init(&replicas.touched);
    verify(plog_open(&how, &partition.log) == OK);
    while (cursor_left(&in) > 0) {
        uint8_t flags = cursor_u8(&in);
        int64_t watermark = cursor_u8(&in), start = cursor_u8(&in), end = partition.log->end_offset;
        size_t part = cursor_u16(&in), left = cursor_left(&in);
        part = part < left ? part : left;
        const uint8_t *at = cursor_take(&in, part);
        if (!at)
            break;
        uint8_t *batch = mem_copy(at, part);
        if (part >= BATCH_HEADER && !(flags & 1)) {
            put_be64(batch, (uint64_t)(end + (flags >> 4)));
            fuzz_sign(batch, part);
        }
        struct intake intake = {
            .data = batch, .size = part, .leader_watermark = watermark, .leader_start = start};
        enum err err = partition_copy(&partition, &intake, 0);
        if (!err)
            partition_follow(&partition, &intake);
        verify(err || partition.isr.high_watermark <= partition.log->end_offset);
        verify(partition.log->start_offset <= partition.log->end_offset);
        plog_check(partition.log);
        mem_free(batch);
    }
    int64_t end = partition.log->end_offset;
    how.start_offset = partition.log->start_offset;
    plog_close(partition.log);
    verify(plog_open(&how, &partition.log) == OK && partition.log->end_offset == end);
    plog_close(partition.log);
    disk_end();
}
