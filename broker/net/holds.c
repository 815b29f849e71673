/*
 * holds.c - a connection whose writes are not done yet; see conn.h.
 *
 * Kafka does one thing after the other, and clients count on it: no answer is older than the one before it.
 * Here batches wait for the shards, a helper or other replicas, and a change of metadata for the controller.
 * So only more of their kind may join them; any other request waits, as it may be about what they do. The end
 * of the connection waits until batches are written, as who wants no answer need not stay for one.
 */
#include "broker/net/conn.h"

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
    if (--conn->unwritten == 0 && conn->closing)
        look_again(conn);
}

void conn_begin_change(struct conn *conn, int16_t key)
{
    conn->changing = true;
    conn->change_key = key;
}

bool conn_is_held(const struct conn *conn)
{
    return (conn->changing && conn->stream.put_back) || (conn->holds && !has_bug(BUG_HOLD_IGNORED));
}

bool conn_puts_back(struct conn *conn, struct frame *frame)
{
    if (!conn->changing || (frame->size >= 2 && get_be16(frame->data) == conn->change_key))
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
