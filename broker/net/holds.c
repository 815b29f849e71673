/*
 * holds.c - a connection whose writes are not done yet; see conn.h.
 *
 * Batches wait for the shards, or for a helper. Kafka does one thing after the other, and clients count on
 * it. So only more batches may join them: a request of another kind waits, as it may be about those records,
 * and so does the end of the connection, as who wants no answer need not stay for one.
 */
#include "broker/net/conn.h"

#include "common/bugs.h"
#include "messages.h"

static bool is_writing(const struct conn *conn)
{
    return conn->unwritten || conn->holds;
}

static void look_again(struct conn *conn)
{
    struct server *server = conn->server;
    conn->put_back &= is_writing(conn);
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
    if (--conn->unwritten == 0 && (conn->put_back || conn->closing))
        look_again(conn);
}

bool conn_is_held(const struct conn *conn)
{
    return conn->put_back || (conn->holds && !has_bug(BUG_HOLD_IGNORED));
}

bool conn_puts_back(struct conn *conn, struct frame *frame)
{
    if (!conn->unwritten || (frame->size >= 2 && get_be16(frame->data) == API_PRODUCE))
        return false;
    conn->put_back = true;
    conn_update_pause(conn);
    stream_put_back(&conn->stream, frame);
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
