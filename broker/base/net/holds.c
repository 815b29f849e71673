/*
 * holds.c - a connection whose next request has to wait for earlier ones; see conn.h.
 *
 * Kafka does one thing after the other, and clients count on it. Here batches wait for another loop, a helper
 * or other replicas, and a change of metadata for the controller: a request that may be about them is put
 * back until they are answered. If its client hangs up meanwhile it is not done, as he may have gone on
 * elsewhere; that is seen as far as stream.c reads ahead. But the end of a connection waits until its batches
 * are written: who wants no answer need not stay for one.
 */
#include "broker/base/net/conn.h"

#include "common/bugs.h"

static bool is_writing(const struct conn *conn)
{
    return conn->unwritten || conn->holds;
}

static void look_again(struct conn *conn)
{
    struct server *server = conn->server;
    if (conn->closing && !timer_is_set(&conn->pause))
        timer_set(server->timers, &conn->pause, env_now(server->env));
    conn_update_pause(conn);
}

void conn_hold(struct conn *conn)
{
    conn->holds++;
    conn_update_pause(conn);
}

void conn_release(struct conn *conn)
{
    verify(conn->holds > 0);
    if (--conn->holds == 0)
        look_again(conn);
}

void conn_written(struct conn *conn)
{
    verify(conn->unwritten > 0);
    if (--conn->unwritten == 0 && (conn->stream.put_back || conn->closing))
        look_again(conn);
}

bool conn_is_held(const struct conn *conn)
{
    return conn->holds && !has_bug(BUG_HOLD_IGNORED);
}

bool conn_puts_back(struct conn *conn, struct frame *frame)
{
    const struct server *server = conn->server;
    const struct request *last = container_of(conn->requests.prev, struct request, link);
    if (!server->must_wait ||
        (frame->size >= 2 && !server->must_wait(last, wire_key_swap((int16_t)get_be16(frame->data)))))
        return false;
    stream_pause(&conn->stream, true);
    stream_put_back(&conn->stream, frame);
    conn_update_pause(conn);
    return true;
}

void conn_close_behind_writes(struct conn *conn)
{
    if (!is_writing(conn) || conn->stream.out_bytes) {
        conn_close(conn);
        return;
    }
    conn->closing = true;
    conn_update_pause(conn);
}
