/* voter_removal.c - see voter_removal.h. */
#include "broker/core/quorum/voter_removal.h"

#include "broker/core/controller/policies/owners.h"
#include "broker/core/quorum/quorum.h"
#include "common/minmax.h"

enum { WAIT_MS_MAX = 2000 };

struct voter_removal {
    struct quorum *quorum;
    struct request *request; /* NULL: none is waiting. */
    int64_t deadline_ms;
    struct timer timer;
    size_t fetcher_count;
    int32_t fetchers[QUORUM_SERVERS_MAX]; /* The voters that have fetched since the request arrived. */
};

static bool has_fetched(const struct voter_removal *removal, int32_t id)
{
    for (size_t i = 0; i < removal->fetcher_count; i++)
        if (removal->fetchers[i] == id)
            return true;
    return id == removal->quorum->runtime->id;
}

static bool is_about_to_stop(const struct quorum *quorum, int32_t id)
{
    const struct image *image = quorum->controller ? quorum->controller->image : quorum->view->image;
    const struct meta_broker *broker = image_broker(image, id);
    if (id == quorum->runtime->id && quorum->runtime->state == NODE_LEAVING)
        return true;

    return broker && (broker->in_maintenance || (broker->in_shutdown && !broker->fenced));
}

/* NULL: the voters of `next` that count are a majority of it. */
static const char *find_objection(const struct voter_removal *removal, const struct voter_set *next)
{
    struct buf missing = {0};
    size_t counted = 0;
    for (size_t i = 0; i < next->count; i++) {
        int32_t id = next->voters[i].id;
        const char *separator = missing.size ? ", " : "";
        if (is_about_to_stop(removal->quorum, id))
            buf_printf(&missing, "%snode %d is in maintenance or shutting down", separator, id);
        else if (!has_fetched(removal, id))
            buf_printf(&missing, "%snode %d does not respond", separator, id);
        else
            counted++;
    }

    const char *why = NULL;
    if (counted <= next->count / 2)
        why = arena_printf(&removal->request->arena,
                           "The remaining voters would not have a reachable majority: %.*s. Remove the "
                           "unreachable voters first, or end the maintenance.",
                           (int)missing.size, (const char *)missing.data)
                  .data;
    buf_free(&missing);
    return why;
}

/* An operator's request comes from a client or in an envelope. A node sends its own only for auto-join. */
static bool is_from_auto_join(const struct request *request)
{
    return !request->envelope && request->conn && request->conn->sender.id;
}

static void remove_voter(struct quorum *quorum, struct request *request, const struct voter_set *next)
{
    const struct remove_raft_voter_request *asked = request->body;
    int64_t end;
    if (quorum->controller) {
        quorum_brief_controller(quorum);
        owners_on_voter_removed(quorum->controller, asked->voter_id, asked->voter_directory_id);
        quorum_append_decided(quorum, &end);
    }
    if (!quorum_still_leads(quorum)) { /* The append has failed. */
        request_abort(request);
        return;
    }

    audit_request(request, AUDIT_CHANGE, "voter removed", "voter=%d", asked->voter_id);
    voters_change(quorum, request, next, true);
}

static void on_timer(struct timer *timer)
{
    struct voter_removal *removal = container_of(timer, struct voter_removal, timer);
    struct quorum *quorum = removal->quorum;
    struct request *request = removal->request;
    const struct remove_raft_voter_request *asked = request->body;
    struct voter_set next;
    int16_t error;

    const char *why = voters_without(quorum, request, &next, &error);
    if (!why && is_from_auto_join(request) && has_fetched(removal, asked->voter_id)) {
        error = KE_DUPLICATE_VOTER;
        why = "The voter with this node id is running. Give the new node its own node.id.";
    } else if (!why) {
        error = KE_REQUEST_TIMED_OUT;
        why = find_objection(removal, &next);

        /* With auto-join, the voter itself gets the time to show that it is running. */
        bool is_open = why || is_from_auto_join(request);
        if (is_open && env_now(quorum->runtime->env) < removal->deadline_ms) {
            timer_set(&quorum->runtime->timers, timer, removal->deadline_ms);
            return;
        }
    }

    removal->request = NULL;
    if (why)
        voters_reply(request, error, why);
    else if (!request->conn && !request->envelope) /* Its client has disconnected, and could not be named. */
        request_abort(request);
    else
        remove_voter(quorum, request, &next);
}

static int64_t wait_ms_of(const struct quorum *quorum, const struct request *request)
{
    int64_t wait_ms = min_of(quorum->raft.config.fetch_ms, WAIT_MS_MAX);

    /* Such a request always waits to the end, and the node's heartbeats wait behind it. */
    return is_from_auto_join(request) ? wait_ms / 4 : wait_ms;
}

void quorum_on_remove_voter(struct quorum *quorum, struct request *request)
{
    struct voter_removal *removal = quorum->removal;
    struct voter_set next;
    int16_t error;
    const char *why = voters_without(quorum, request, &next, &error);
    if (why) {
        voters_reply(request, error, why);
        return;
    }
    if (removal->request) {
        voters_reply(request, KE_REQUEST_TIMED_OUT, "Another voter change is still in progress. Try again.");
        return;
    }

    int64_t now_ms = env_now(quorum->runtime->env);
    removal->request = request;
    removal->fetcher_count = 0;
    removal->deadline_ms = now_ms + wait_ms_of(quorum, request);
    timer_set(&quorum->runtime->timers, &removal->timer, now_ms);
    quorum_answer_all(quorum);
}

void voter_removal_on_fetch(struct quorum *quorum, const struct raft_fetch *fetch)
{
    struct voter_removal *removal = quorum->removal;
    if (!removal->request || fetch->epoch != quorum->raft.durable.epoch || has_fetched(removal, fetch->id))
        return;

    const struct raft_voter *voter = raft_voter_of(&quorum->raft, fetch->id);
    if (!voter || !uuid_eq(voter->directory, fetch->directory) ||
        removal->fetcher_count == QUORUM_SERVERS_MAX)
        return;

    removal->fetchers[removal->fetcher_count++] = fetch->id;
    timer_set(&quorum->runtime->timers, &removal->timer, env_now(quorum->runtime->env));
}

void voter_removal_init(struct quorum *quorum)
{
    quorum->removal = mem_zalloc(sizeof *quorum->removal);
    quorum->removal->quorum = quorum;
    quorum->removal->timer.fire = on_timer;
}

void voter_removal_free(struct quorum *quorum)
{
    if (!quorum->removal)
        return;

    timer_cancel(&quorum->runtime->timers, &quorum->removal->timer);
    if (quorum->removal->request)
        request_abort(quorum->removal->request);
    mem_free(quorum->removal);
    quorum->removal = NULL;
}
