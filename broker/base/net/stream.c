/* stream.c - see stream.h. */
#include "broker/base/net/stream.h"

enum { PARTS_AT_ONCE = 64, FIRST_CAP = 64 * 1024, LAST_MOST = 4 * 1024 * 1024 };
/* Of one peer, before the others have their turn. */
enum { READ_AT_ONCE = 128 * 1024, WRITTEN_AT_ONCE = 4 * 1024 * 1024 };
enum { GATHERED_MAX = 16 * 1024 };

void frame_free(struct frame *frame)
{
    if (!frame)
        return;
    mem_free(frame->data);
    mem_free(frame);
}

static size_t room_ahead(const struct stream *stream)
{
    size_t most = stream->vigilant ? sizeof stream->scratch->data : 0;
    return stream->rest.size < most ? most - stream->rest.size : 0;
}

static void update_wants(struct stream *stream)
{
    /* What was read already brings no event of its own; that the peer takes answers is as good a time. */
    bool write = (stream->out_bytes && !stream->held) || (stream_rest_bytes(stream) && !stream->paused);
    int events = (stream->paused && !room_ahead(stream) ? 0 : SOCKET_READ) | (write ? SOCKET_WRITE : 0);
    if (stream->socket)
        stream->socket->ops->want(stream->socket, events & ~stream->queued_events);
}

/* ---- bulk steps ---- */

static void spend(struct stream *stream, size_t bytes)
{
    bulk_spend(&stream->scratch->bulk, &stream->worker, bytes);
}

/* After a step of its own it does not queue: it may be alone, and its socket reports what is left. */
static bool begin_step(struct stream *stream, int event, bool *has_stepped)
{
    if (bulk_may_step(&stream->scratch->bulk, &stream->worker)) {
        *has_stepped = true;
        return true;
    }

    if (!*has_stepped) {
        stream->queued_events |= event;
        bulk_wait(&stream->scratch->bulk, &stream->worker);
        update_wants(stream);
    }
    return false;
}

void stream_leave_queue(struct stream *stream)
{
    if (!stream->queued_events)
        return;

    list_unlink(&stream->worker.link);
    stream->queued_events = 0;
    update_wants(stream);
}

static void on_resume(struct bulk_worker *worker)
{
    struct stream *stream = container_of(worker, struct stream, worker);
    int events = stream->queued_events;
    stream_leave_queue(stream);
    stream->socket->ready(stream->socket, events);
}

/* ---- opening and closing ---- */

void stream_open(struct stream *stream, struct socket *socket, struct scratch *scratch, size_t frame_max)
{
    stream->socket = socket;
    stream->scratch = scratch;
    stream->frame_max = frame_max;
    stream->worker.resume = on_resume;
    update_wants(stream);
}

static int64_t write_some(struct stream *stream, size_t room)
{
    struct out_part *first = &stream->out.items[stream->out_first];
    size_t size = first->size < room ? first->size : room;
    if (!first->data && first->file->ops->bytes) {
        struct iovec part = {(void *)(uintptr_t)(first->file->ops->bytes(first->file) + first->pos), size};
        return stream->socket->ops->write(stream->socket, &part, 1);
    }
    if (!first->data)
        return stream->socket->ops->send_file(stream->socket, first->file, first->pos, size);
    struct iovec parts[PARTS_AT_ONCE];
    int count = 0;
    for (size_t i = stream->out_first; i < stream->out.count && count < PARTS_AT_ONCE && room; i++) {
        struct out_part *part = &stream->out.items[i];
        if (!part->data)
            break;
        size = part->size < room ? part->size : room;
        parts[count++] = (struct iovec){part->data + part->pos, size};
        room -= size;
    }
    return stream->socket->ops->write(stream->socket, parts, count);
}

static void drop_part(struct out_part *part)
{
    mem_free(part->data);
    file_unref(part->file);
}

void stream_close(struct stream *stream)
{
    if (stream->socket && stream->held)
        write_some(stream, GATHERED_MAX); /* An answer that was ready before its successor went wrong. */
    if (stream->socket)
        stream->socket->ops->close(stream->socket);
    stream->held = false;
    stream->socket = NULL;
    stream_leave_queue(stream);
    frame_free(stream->partial);
    frame_free(stream->put_back);
    stream->partial = stream->put_back = NULL;
    stream->head_size = stream->last_size = 0; /* The next connection begins with a frame of its own. */
    for (size_t i = stream->out_first; i < stream->out.count; i++)
        drop_part(&stream->out.items[i]);
    vec_free(&stream->out);
    buf_free(&stream->rest);
    stream->out_first = stream->out_bytes = stream->out_memory = 0;
}

void stream_pause(struct stream *stream, bool paused)
{
    if (stream->paused == paused)
        return;
    stream->paused = paused;
    update_wants(stream);
}

void stream_keep_vigil(struct stream *stream, bool vigilant)
{
    stream->vigilant = vigilant;
    update_wants(stream);
}

/* ---- reading ---- */

static void end(struct stream *stream, enum err why, int32_t size)
{
    if (stream->socket)
        stream->on_end(stream, why, size);
}

/* false: there is no memory for what this peer sends, and so he has to go. Others may want less. */
static bool grow_frame(struct stream *stream, size_t cap)
{
    struct frame *frame = stream->partial;
    if (cap > frame->wanted)
        cap = frame->wanted;
    uint8_t *data = mem_try_realloc(frame->data, cap);
    if (!data) {
        end(stream, ERR_SCARCE, (int32_t)frame->wanted);
        return false;
    }
    frame->data = data;
    frame->cap = cap;
    return true;
}

size_t stream_partial_bytes(const struct stream *stream)
{
    const struct frame *frame = stream->partial;
    if (!frame)
        return 0;
    return frame->cap > FIRST_CAP && frame->size < frame->cap / 2 ? frame->cap / 2 : frame->size;
}

static bool add_bytes(struct stream *stream, const uint8_t *data, size_t size)
{
    struct frame *frame = stream->partial;
    if (frame->cap - frame->size < size) {
        size_t first = stream->last_size > FIRST_CAP / 2 ? stream->last_size * 2 : FIRST_CAP;
        size_t cap = frame->cap ? frame->cap * 2 : first;
        if (!grow_frame(stream, cap < frame->size + size ? frame->size + size : cap))
            return false;
    }
    if (size)
        memcpy(frame->data + frame->size, data, size);
    frame->size += size;
    return true;
}

/* Hands a complete frame over. The stream may be closed when it returns. */
static void finish_frame(struct stream *stream)
{
    struct frame *frame = stream->partial;
    stream->partial = NULL;
    stream->head_size = 0;
    stream->last_size = frame->size < LAST_MOST ? frame->size : LAST_MOST;
    if (frame->size > BULK_SMALL_BYTES)
        spend(stream, frame->size);
    stream->on_frame(stream, frame);
}

void stream_put_back(struct stream *stream, struct frame *frame)
{
    verify(stream->paused && !stream_rest_bytes(stream));
    stream->put_back = frame;
}

static bool begin_frame(struct stream *stream)
{
    int32_t size = (int32_t)get_be32(stream->head);
    if (size <= 0 || (size_t)size > stream->frame_max) {
        end(stream, ERR_LIMIT, size);
        return false;
    }
    stream->partial = mem_zalloc(sizeof *stream->partial);
    stream->partial->wanted = (size_t)size;
    return true;
}

static void take_bytes(struct stream *stream, const uint8_t *at, size_t size)
{
    while (size > 0 && stream->socket) {
        if (stream->paused) {
            buf_put(&stream->rest, at, size);
            return;
        }
        if (!stream->partial) {
            while (size > 0 && stream->head_size < 4) {
                stream->head[stream->head_size++] = *at++;
                size--;
            }
            if (stream->head_size < 4 || !begin_frame(stream))
                return;
        }
        struct frame *frame = stream->partial;
        size_t part = frame->wanted - frame->size < size ? frame->wanted - frame->size : size;
        if (!add_bytes(stream, at, part))
            return;
        at += part;
        size -= part;
        if (frame->size == frame->wanted)
            finish_frame(stream);
    }
}

/* The rest of a large frame goes straight to its place. */
static int64_t read_into_frame(struct stream *stream, size_t most)
{
    struct frame *frame = stream->partial;
    if (frame->size == frame->cap && !grow_frame(stream, frame->cap * 2))
        return SOCKET_AGAIN;
    size_t room = frame->cap - frame->size;
    int64_t got =
        stream->socket->ops->read(stream->socket, frame->data + frame->size, room < most ? room : most);
    if (got > 0) {
        frame->size += (size_t)got;
        if (frame->size == frame->wanted)
            finish_frame(stream);
    }
    return got;
}

static void take_rest(struct stream *stream)
{
    struct buf rest = stream->rest;
    struct frame *frame = stream->put_back;
    stream->rest = (struct buf){0};
    stream->put_back = NULL;
    if (frame)
        stream->on_frame(stream, frame);
    take_bytes(stream, rest.data, rest.size);
    buf_free(&rest);
    if (!stream_rest_bytes(stream))
        update_wants(stream);
}

static void read_all(struct stream *stream)
{
    size_t total = 0;
    bool has_stepped = false;
    while (stream->socket && !stream->paused) {
        bool large = stream->partial && stream->partial->wanted - stream->partial->size > FIRST_CAP / 2 &&
                     stream->partial->cap;
        size_t limit = large ? BULK_STEP_BYTES : READ_AT_ONCE; /* Within a large frame, it is only a copy. */
        bool is_bulk = stream->partial && stream->partial->wanted > BULK_SMALL_BYTES;
        if (total >= limit || (is_bulk && !begin_step(stream, SOCKET_READ, &has_stepped)))
            return;
        size_t left = limit - total;
        int64_t got;
        if (large) {
            got = read_into_frame(stream, left);
            if (is_bulk && got > 0)
                spend(stream, (size_t)got);
        } else {
            uint8_t *data = stream->scratch->data;
            size_t most = left < sizeof stream->scratch->data ? left : sizeof stream->scratch->data;
            got = stream->socket->ops->read(stream->socket, data, most);
            if (got > 0)
                take_bytes(stream, data, (size_t)got);
            if (got > 0 && (size_t)got < most) {
                stream->moved += (uint64_t)got;
                return; /* That was all. */
            }
        }
        if (got == SOCKET_AGAIN)
            return;
        if (got <= 0) {
            end(stream, ERR_CLOSED, 0);
            return;
        }
        total += (size_t)got;
        stream->moved += (uint64_t)got;
    }
}

void stream_read_some(struct stream *stream, size_t size)
{
    struct scratch *scratch = stream->scratch;
    verify(!stream->paused && !stream_rest_bytes(stream));
    stream->last_size = 0; /* Memory is short, so no room is given in advance. */
    int64_t got = stream->socket->ops->read(stream->socket, scratch->data,
                                            size < sizeof scratch->data ? size : sizeof scratch->data);
    if (got > 0) {
        stream->moved += (uint64_t)got;
        take_bytes(stream, scratch->data, (size_t)got);
    } else if (got != SOCKET_AGAIN) {
        end(stream, ERR_CLOSED, 0);
    }
}

static void read_ahead(struct stream *stream)
{
    int64_t got = stream->socket->ops->read(stream->socket, stream->scratch->data, room_ahead(stream));
    if (got > 0) {
        buf_put(&stream->rest, stream->scratch->data, (size_t)got);
        update_wants(stream);
    } else if (got != SOCKET_AGAIN) {
        end(stream, ERR_CLOSED, 0);
    }
}

/* ---- writing ---- */

static void write_all(struct stream *stream)
{
    stream->held = false;
    int64_t left = WRITTEN_AT_ONCE;
    size_t step_left = 0; /* A step may take several calls: TLS encrypts only so much in one. */
    bool has_stepped = false;
    while (stream->socket && stream->out_bytes && left > 0) {
        bool is_bulk = stream->out_bytes > BULK_SMALL_BYTES;
        if (is_bulk && step_left == 0) {
            if (!begin_step(stream, SOCKET_WRITE, &has_stepped))
                break;
            step_left = BULK_STEP_BYTES;
        }

        int64_t sent = write_some(stream, is_bulk ? step_left : BULK_SMALL_BYTES);
        if (sent == SOCKET_AGAIN)
            break;
        if (sent <= 0) {
            end(stream, ERR_CLOSED, 0);
            return;
        }
        if (is_bulk) {
            spend(stream, (size_t)sent);
            step_left -= (size_t)sent;
        }
        left -= sent;
        stream->moved += (uint64_t)sent;
        stream->out_bytes -= (size_t)sent;
        stream->out_memory -= stream->out.items[stream->out_first].data ? (size_t)sent : 0;
        while (sent > 0) {
            struct out_part *part = &stream->out.items[stream->out_first];
            size_t done = part->size < (size_t)sent ? part->size : (size_t)sent;
            part->pos += (int64_t)done;
            part->size -= done;
            sent -= (int64_t)done;
            if (part->size == 0) {
                drop_part(part);
                stream->out_first++;
            }
        }
    }
    if (stream->out_first == stream->out.count)
        stream->out.count = stream->out_first = 0;
    else
        vec_shed(&stream->out, &stream->out_first);
    update_wants(stream);
}

static void add_part(struct stream *stream, struct out_part part)
{
    if (part.size == 0) {
        drop_part(&part);
        return;
    }
    if (!stream->out.cap) { /* Most connections never need more, and there may be tens of thousands. */
        stream->out.items = mem_alloc(sizeof part);
        stream->out.cap = 1;
    }
    vec_push(&stream->out, part);
    stream->out_bytes += part.size;
    stream->out_memory += part.data ? part.size : 0;
}

/*
 * A few records that were written a moment ago travel with the text around them. Apart from it they would
 * cost more calls, and would wake the other side twice. true: there are no pieces of files any more.
 */
static bool take_in(struct buf *all, struct wire_splices *splices)
{
    enum { FEW = 16 * 1024 };
    struct buf whole = {0};
    size_t at = 0;
    if (splices->bytes > FEW)
        return false;
    buf_reserve(&whole, all->size + splices->bytes);
    for (size_t i = 0; i < splices->count; i++) {
        const struct wire_splice *splice = &splices->items[i];
        const struct file_ops *ops = splice->file->ops;
        buf_put(&whole, all->data + at, splice->at - at);
        at = splice->at;
        if (!ops->peek || !ops->peek(splice->file, splice->pos, whole.data + whole.size, splice->size)) {
            buf_free(&whole);
            return false;
        }
        whole.size += splice->size;
    }
    buf_put(&whole, all->data + at, all->size - at);
    for (size_t i = 0; i < splices->count; i++)
        file_unref(splices->items[i].file);
    splices->count = 0;
    buf_free(all);
    *all = whole;
    return true;
}

void stream_send(struct stream *stream, struct buf *data, struct wire_splices *splices)
{
    struct buf all = *data;
    *data = (struct buf){0};
    bool idle = stream->out_bytes == 0 || stream->held;
    if (!stream->socket) {
        buf_free(&all);
        for (size_t i = 0; splices && i < splices->count; i++)
            file_unref(splices->items[i].file);
    } else if (!splices || splices->count == 0 || take_in(&all, splices)) {
        add_part(stream, (struct out_part){.data = all.data, .size = all.size});
    } else {
        /* Text before the first piece of a file, that piece, text up to the next, and so on. */
        size_t at = 0;
        for (size_t i = 0; i < splices->count; i++) {
            struct wire_splice *splice = &splices->items[i];
            size_t size = splice->at - at;
            add_part(stream, (struct out_part){.data = mem_copy(all.data + at, size), .size = size});
            add_part(stream,
                     (struct out_part){.file = splice->file, .pos = splice->pos, .size = splice->size});
            at = splice->at;
        }
        add_part(stream,
                 (struct out_part){.data = mem_copy(all.data + at, all.size - at), .size = all.size - at});
        buf_free(&all);
    }
    if (splices) {
        mem_free(splices->items);
        *splices = (struct wire_splices){0};
    }
    if (!idle || !stream->socket)
        return;
    stream->held = stream->gathers && stream->out_bytes == stream->out_memory &&
                   stream->out_bytes < GATHERED_MAX && stream->out.count - stream->out_first < PARTS_AT_ONCE;
    if (!stream->held)
        write_all(stream);
}

void stream_flush(struct stream *stream)
{
    if (stream->held)
        write_all(stream);
}

void stream_ready(struct stream *stream, int events)
{
    if ((events & SOCKET_WRITE) && stream->socket)
        write_all(stream);
    if (stream_rest_bytes(stream) && stream->socket && !stream->paused)
        take_rest(stream);
    if ((events & SOCKET_READ) && stream->socket && !stream->paused)
        read_all(stream);
    else if ((events & SOCKET_READ) && stream->socket && room_ahead(stream))
        read_ahead(stream);
}
