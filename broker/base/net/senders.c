/* senders.c - see senders.h. */
#include "broker/base/net/migration.h"

struct sender_status {
    _Atomic int refs;
    _Atomic bool has_left;
};

struct sender_status *sender_status_ref(struct sender_status *status)
{
    if (status)
        status->refs++;
    return status;
}

void sender_status_unref(struct sender_status *status)
{
    if (status && --status->refs == 0)
        mem_free(status);
}

void sender_status_end(struct sender_status *status)
{
    if (status)
        status->has_left = true;
}

bool sender_has_left(const struct sender_status *status)
{
    return status && status->has_left;
}

bool senders_admit(struct conn *conn, const struct sender *sender)
{
    struct map *senders = &conn->server->senders;
    if (!sender->id || conn->sender.id) /* It need not say it twice. */
        return true;
    verify(conn->server == conn->server->control);
    struct conn *other = map_get_int(senders, (int64_t)sender->id);
    if (other && other->sender.given_up > sender->given_up)
        return false;
    if (other) /* This end tells nothing of its process. */
        conn_close_anywhere(conn->server, other);
    conn->sender = *sender;
    conn->status = sender_status_ref(mem_zalloc(sizeof *conn->status));
    map_put_int(senders, (int64_t)sender->id, conn);
    return true;
}

void senders_leave(struct server *control, struct conn *conn)
{
    sender_status_end(conn->status);
    if (conn->sender.id && map_get_int(&control->senders, (int64_t)conn->sender.id) == conn)
        map_remove_int(&control->senders, (int64_t)conn->sender.id);
}
