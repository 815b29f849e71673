/*
 * stream.h - frames over a socket: four bytes of size, then so many bytes of message.
 *
 * MEMORY. A frame's buffer grows with what has arrived, never with what was announced, so a thousand
 * peers that announce 100 MiB each cost what they send. Who has just sent a large frame gets that room again
 * at once, as growing copies. Small frames come out of one shared read. When the stream is paused in the
 * middle of it, the rest is kept for later: no frame comes out of a paused stream.
 *
 * GATHERING. Who sends many small frames would make a system call for each, and wake the other side as often.
 * With `gathers` they wait for stream_flush(), or for a few more.
 *
 * BULK. Large frames are read and written in steps, which all streams of a loop take in turn: see bulk.h.
 *
 * The owner is told of each frame and, once, of the end, which can come out of stream_send(). It may call
 * stream_close() at any time, but must keep the object until the node's turn is over.
 */
#ifndef BROKER_NET_STREAM_H
#define BROKER_NET_STREAM_H

#include "broker/base/net/bulk.h"
#include "common/env.h"
#include "common/vec.h"
#include "protocol/wire.h"

/* One message as it arrived. Requests hold on to it while they point into it. */
struct frame {
    uint8_t *data;
    size_t size; /* Bytes that are there. */
    size_t cap;
    size_t wanted; /* Of the whole message. */
};

void frame_free(struct frame *frame);

struct out_part {
    uint8_t *data; /* Owned; NULL: a piece of `file`. */
    struct file *file;
    int64_t pos;
    size_t size;
};

/* What all streams of an event loop share. */
struct scratch {
    uint8_t data[64 * 1024]; /* Where reads land first. */
    struct bulk bulk;
};

struct stream {
    struct socket *socket; /* NULL: closed. */
    struct scratch *scratch;
    size_t frame_max;
    uint8_t head[4];
    size_t head_size;
    size_t last_size; /* Of the frame before. */
    struct frame *partial;
    struct frame *put_back; /* It comes first when the pause is over, */
    struct buf rest;        /* and then what was read before the pause and not looked at yet. */
    VEC(struct out_part) out;
    size_t out_first;  /* Parts before it are sent. */
    size_t out_bytes;  /* That wait to be sent... */
    size_t out_memory; /* ...and how many of them are no pieces of files. */
    bool paused, vigilant;
    bool gathers;              /* Set by the owner, who calls stream_flush() soon after what he sends... */
    bool held;                 /* ...if this says that something waits for it. */
    uint64_t moved;            /* Bytes in both directions since it was opened. */
    struct bulk_worker worker; /* The owner sets its kind. */
    int queued_events;         /* SOCKET_READ and SOCKET_WRITE, if they wait for a step. */
    void (*on_frame)(struct stream *stream, struct frame *frame); /* Gives its reference away. */
    /* ERR_CLOSED: the peer went. ERR_LIMIT: a frame of `size` bytes, which is not allowed. ERR_SCARCE: there
     * is no memory for it. */
    void (*on_end)(struct stream *stream, enum err why, int32_t size);
};

void stream_open(struct stream *stream, struct socket *socket, struct scratch *scratch, size_t frame_max);
void stream_close(struct stream *stream);
void stream_ready(struct stream *stream, int events); /* For the socket's `ready`. */
/* Takes the buffer's memory and leaves it empty; so with the splices. `data` begins with the size. */
void stream_send(struct stream *stream, struct buf *data, struct wire_splices *splices);
/* For on_frame() of a stream that it has paused: the frame will come again. Takes the reference. */
void stream_put_back(struct stream *stream, struct frame *frame);

static inline size_t stream_rest_bytes(const struct stream *stream) /* Read, and kept over a pause. */
{
    return stream->rest.size + (stream->put_back ? stream->put_back->size : 0);
}
/* What the frame that is coming counts for. It takes twice that at most, or 64 KiB. */
size_t stream_partial_bytes(const struct stream *stream);
void stream_read_some(struct stream *stream, size_t size); /* Reads once, and no more than `size`. */
void stream_leave_queue(struct stream *stream);            /* Before it moves to another loop. */
void stream_flush(struct stream *stream);
void stream_pause(struct stream *stream, bool paused); /* Stops reading: back-pressure. */
/* For one that is paused: it reads some way ahead all the same, to notice when the other side hangs up. */
void stream_keep_vigil(struct stream *stream, bool vigilant);

#endif
