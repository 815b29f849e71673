/* roll.c - see roll.h. */
#include "broker/base/net/roll.h"

#include "broker/base/net/conn.h"
#include "broker/base/sasl/sasl.h"

void roll_init(struct roll *roll)
{
    list_init(&roll->all);
    list_init(&roll->clients.conns);
    list_init(&roll->probes.conns);
}

static void keep_at_most(struct kept_conns *kept, int most)
{
    for (; kept->count > most; kept->count--) {
        struct conn *oldest = container_of(kept->conns.next, struct conn, link);
        list_unlink(&oldest->link);
        roll_unref(oldest);
    }
}

void roll_free(struct roll *roll)
{
    keep_at_most(&roll->clients, 0);
    keep_at_most(&roll->probes, 0);
}

void roll_add(struct roll *roll, struct conn *conn)
{
    list_push(&roll->all, &conn->entry.link);
    conn->entry.refs = 1;
}

void roll_keep(struct roll *roll, struct conn *conn)
{
    verify(!conn->stream.socket);
    verify(!conn->entry.is_reaped);
    conn->entry.is_reaped = true;
    sasl_free(conn->sasl);
    conn->sasl = NULL;
    sender_status_unref(conn->status);
    conn->status = NULL;

    bool is_probe = conn->activity.awaits_login || !activity_total(&conn->activity, COUNTER_REQUESTS);
    struct kept_conns *kept = is_probe ? &roll->probes : &roll->clients;
    list_push(&kept->conns, &conn->link);
    kept->count++;
    keep_at_most(kept, is_probe ? ROLL_PROBES_MAX : ROLL_CLIENTS_MAX);
}

struct conn *roll_next(const struct roll *roll, const struct conn *conn)
{
    struct list *next = conn ? conn->entry.link.next : roll->all.next;
    return next == &roll->all ? NULL : container_of(next, struct conn, entry.link);
}

struct conn *roll_ref(struct conn *conn)
{
    if (conn)
        conn->entry.refs++;
    return conn;
}

void roll_unref(struct conn *conn)
{
    if (!conn || --conn->entry.refs > 0)
        return;

    verify(conn->entry.is_reaped);
    list_unlink(&conn->entry.link);
    activity_free(&conn->activity);
    mem_free(conn->peer);
    mem_free(conn->local);
    mem_free(conn->user);
    mem_free(conn->acts_as);
    mem_free(conn->acts_from);
    mem_free(conn->acts_via);
    user_groups_free(&conn->groups);
    mem_free(conn->software);
    mem_free(conn->software_version);
    mem_free(conn);
}
