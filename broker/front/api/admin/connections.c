/*
 * connections.c - DescribeConnections and CloseConnections.
 *
 * Both are a walk along the roll (net/roll.h), a step at a time. The connections of a step go by message to
 * the loops that have them, which filter them, and describe or close them. One that has changed loops
 * meanwhile is sent again. So each is met exactly once, no loop is paused, and none works for long.
 *
 *     walking --end of the roll--> waiting for loops --all are back, or the time is up--> responded
 *
 * A walk is freed when it has responded and all its messages are back.
 */
#include "broker/base/net/migration.h"
#include "broker/core/cluster/removed_users.h"
#include "broker/front/api/admin/admin_api.h"
#include "broker/front/api/admin/connection_query.h"
#include "broker/front/api/common/access.h"

enum { STEP_CONNS = 256, WALKS_MAX = 32 };

struct walk {
    /* These are constant, and all loops read them. */
    struct connection_query query;
    struct loops *loops;
    int32_t max_rows;
    bool closes;

    struct list link; /* In api->walks, until it has responded. */
    struct admin_api *api;
    struct request *request; /* NULL: it has responded. */
    struct audit_author author;
    int8_t credentials;

    struct timer step;               /* It is set until the end of the roll. */
    struct conn *last;               /* The latest one that it has met, with a reference. */
    uint64_t last_number;            /* Later connections are left out. */
    int visit_count;                 /* Those that are not back. */
    int missing[DATA_LOOPS_MAX + 1]; /* By loop: its visits that are not back, or were never sent. */

    int32_t matched;
    struct connection_list list;
};

struct visit { /* Some connections on their way to one loop and back. */
    struct job job;
    struct walk *walk;
    int loop, count, matched;
    struct {
        struct conn *conn; /* With a reference. */
        connection_row *row;
        bool has_moved;
    } items[STEP_CONNS];
};

/* ---- on the loop of the connections ---- */

static void look_at(struct visit *visit)
{
    const struct walk *walk = visit->walk;
    int64_t now_ms = env_now(walk->loops->at[visit->loop]->env);

    for (int i = 0; i < visit->count; i++) {
        struct conn *conn = visit->items[i].conn;
        visit->items[i].has_moved = visit->loop != CONTROL_LOOP && conn_loop(conn) != visit->loop;
        if (visit->items[i].has_moved || !connection_query_matches(&walk->query, conn, now_ms))
            continue;

        visit->matched++;
        if (walk->closes)
            conn_close_or_cancel(conn, "closed by an operator");
        else if (walk->max_rows > 0)
            visit->items[i].row = connection_query_describe(&walk->query, conn, now_ms);
    }
}

static void on_back(struct job *job);

static void on_arrived(struct job *job)
{
    struct visit *visit = container_of(job, struct visit, job);
    struct loops *loops = visit->walk->loops;
    if (!loops->closing)
        look_at(visit);

    job->done = on_back;
    loop_post(loops->at[visit->loop], CONTROL_LOOP, job);
}

/* ---- the end ---- */

static void keep_best(struct walk *walk, size_t count)
{
    if (count > 0)
        connection_list_sort(&walk->list);
    while (walk->list.rows.count > count)
        connection_row_free(walk->list.rows.items[--walk->list.rows.count]);
}

static void free_if_unused(struct walk *walk)
{
    if (walk->request || walk->visit_count > 0)
        return;

    connection_query_free(&walk->query);
    mem_free(walk);
}

static void end_walk(struct walk *walk)
{
    walk->request = NULL;
    list_unlink(&walk->link);
    timer_cancel(&walk->api->runtime->timers, &walk->step);
    roll_unref(walk->last);
    keep_best(walk, 0);
    connection_list_free(&walk->list);
    free_if_unused(walk);
}

static void audit_closing(const struct walk *walk)
{
    struct buf filter = {0};
    connection_filter_print(walk->query.filter, &filter);
    audit_by(&walk->api->server->audit, AUDIT_CHANGE, "connections closed", walk->author,
             "count=%d filter=%.*s", walk->matched,
             STR_ARG(audit_text((struct str){(char *)filter.data, (int32_t)filter.size})));
    buf_free(&filter);
}

static void respond_with_rows(struct walk *walk, int32_t *stalled, int32_t stalled_count)
{
    struct arena *arena = &walk->request->arena;
    struct describe_connections_response *response = wire_new(arena, describe_connections_response);
    response->matched = walk->matched;
    response->credentials = walk->credentials;
    response->stalled_loops.items = stalled;
    response->stalled_loops.count = stalled_count;

    keep_best(walk, (size_t)walk->max_rows);
    wire_array(arena, &response->connections, describe_connections_response_connection,
               (int32_t)walk->list.rows.count);
    for (size_t i = 0; i < walk->list.rows.count; i++)
        response->connections.items[i] = *walk->list.rows.items[i];
    request_reply(walk->request, response);
}

static void respond(struct walk *walk)
{
    int32_t stalled[DATA_LOOPS_MAX + 1];
    int32_t count = 0;
    walk->missing[CONTROL_LOOP] += timer_is_set(&walk->step);
    for (int loop = 0; loop <= DATA_LOOPS_MAX; loop++)
        if (walk->missing[loop] > 0)
            stalled[count++] = loop;

    if (walk->closes)
        audit_closing(walk);
    if (walk->request->key == API_DESCRIBE_CONNECTIONS)
        respond_with_rows(walk, stalled, count);
    else
        request_reply(walk->request, &(struct close_connections_response){.error_message = STR_NULL,
                                                                          .matched = walk->matched,
                                                                          .stalled_loops = {stalled, count}});
    end_walk(walk);
}

static void respond_if_complete(struct walk *walk)
{
    if (walk->visit_count == 0 && !timer_is_set(&walk->step))
        respond(walk);
}

static void on_timeout(struct timer *timer)
{
    respond(container_of(timer, struct request, timer)->context);
}

void connection_walks_abort(struct admin_api *api)
{
    list_each_safe(&api->walks, link) {
        struct walk *walk = container_of(link, struct walk, link);
        request_abort(walk->request);
        end_walk(walk);
    }
}

/* ---- steps ---- */

static void take_visit(struct visit *visit)
{
    struct walk *walk = visit->walk;
    walk->matched += visit->matched;

    for (int i = 0; i < visit->count; i++) {
        connection_row *row = visit->items[i].row;
        if (row && !(walk->request && connection_list_add(&walk->list, row)))
            connection_row_free(row);
        roll_unref(visit->items[i].conn);
    }
    mem_free(visit);

    if (!walk->query.is_grouped && walk->list.rows.count > 2 * (size_t)walk->max_rows)
        keep_best(walk, (size_t)walk->max_rows);
}

static struct visit *new_visit(struct walk *walk, int loop)
{
    struct visit *visit = mem_zalloc(sizeof *visit);
    visit->job.done = on_arrived;
    visit->walk = walk;
    visit->loop = loop;
    return visit;
}

static void send_visit(struct visit *visit)
{
    struct walk *walk = visit->walk;
    if (visit->loop == CONTROL_LOOP) {
        look_at(visit);
        take_visit(visit);
        return;
    }

    walk->missing[visit->loop]++;
    if (loop_hangs(walk->loops->at[visit->loop])) {
        take_visit(visit);
        return;
    }
    walk->visit_count++;
    loop_post(&walk->loops->control, visit->loop, &visit->job);
}

/*
 * With `to_all`, loops without any of them are visited too. Then the response also tells that each loop has
 * handled the batches that it got before, such as the last ones of a removed user.
 */
static void distribute(struct walk *walk, struct conn *const *conns, int count, bool to_all)
{
    struct visit *visits[DATA_LOOPS_MAX + 1] = {0};
    verify(count <= STEP_CONNS);

    for (int i = 0; i < count; i++) {
        int loop = conns[i]->entry.is_reaped ? CONTROL_LOOP : conn_loop(conns[i]);
        if (!visits[loop])
            visits[loop] = new_visit(walk, loop);
        visits[loop]->items[visits[loop]->count++].conn = roll_ref(conns[i]);
    }

    for (int loop = walk->loops->started; loop >= CONTROL_LOOP; loop--)
        if (visits[loop] || to_all)
            send_visit(visits[loop] ? visits[loop] : new_visit(walk, loop));
}

static void on_back(struct job *job)
{
    struct visit *visit = container_of(job, struct visit, job);
    struct walk *walk = visit->walk;
    struct conn *moved[STEP_CONNS];
    int count = 0;

    for (int i = 0; i < visit->count; i++)
        if (visit->items[i].has_moved)
            moved[count++] = visit->items[i].conn;
    if (walk->request && !walk->loops->closing && count > 0)
        distribute(walk, moved, count, false);

    walk->visit_count--;
    walk->missing[visit->loop]--;
    take_visit(visit);
    if (!walk->request)
        free_if_unused(walk);
    else if (!walk->loops->closing)
        respond_if_complete(walk);
}

static void on_step(struct timer *timer)
{
    struct walk *walk = container_of(timer, struct walk, step);
    struct runtime *runtime = walk->api->runtime;
    struct conn *conns[STEP_CONNS];
    struct conn *former = walk->last;
    int count = 0;

    for (struct conn *conn = former; count < STEP_CONNS; conns[count++] = conn) {
        conn = roll_next(&walk->api->server->roll, conn);
        if (!conn || conn->number > walk->last_number)
            break;
    }

    bool goes_on = count == STEP_CONNS;
    walk->last = goes_on ? roll_ref(conns[count - 1]) : NULL;
    roll_unref(former);
    if (goes_on)
        timer_set(&runtime->timers, timer, env_now(runtime->env) + 1);

    distribute(walk, conns, count, !goes_on);
    respond_if_complete(walk);
}

/* ---- the requests ---- */

/* NULL: the request is refused. */
static struct walk *new_walk(struct admin_api *api, struct request *request, struct bytes filter)
{
    int others = 0;
    list_each(&api->walks, link)
        others++;
    if (others >= WALKS_MAX) {
        request_refuse(request, KE_THROTTLING_QUOTA_EXCEEDED,
                       STR("too many listings are under way; try again"));
        return NULL;
    }

    struct walk *walk = mem_zalloc(sizeof *walk);
    const char *fault = connection_query_init(&walk->query, request, filter);
    if (fault) {
        free_if_unused(walk);
        request_refuse(request, KE_INVALID_REQUEST, str_of(fault));
        return NULL;
    }

    walk->api = api;
    walk->loops = api->server->loop->loops;
    walk->request = request;
    walk->last_number = api->server->accepted;
    walk->step.fire = on_step;
    list_push(&api->walks, &walk->link);

    request->context = walk;
    request->timer.fire = on_timeout;
    timer_set(&api->runtime->timers, &request->timer, env_now(api->runtime->env) + CONNECTION_LOOP_WAIT_MS);
    timer_set(&api->runtime->timers, &walk->step, env_now(api->runtime->env));
    return walk;
}

void handle_describe_connections(struct admin_api *api, struct request *request)
{
    const struct describe_connections_request *asked = request->body;
    if (asked->group_by < 0 || asked->group_by >= CONNECTION_GROUPINGS || asked->max_rows < 0) {
        request_refuse(request, KE_INVALID_REQUEST, STR("the grouping or the number of rows is invalid"));
        return;
    }

    struct walk *walk = new_walk(api, request, asked->filter);
    if (!walk)
        return;

    walk->max_rows = min_of(asked->max_rows, CONNECTION_ROWS_MAX);
    walk->list.by = (enum connection_grouping)asked->group_by;
    walk->query.is_grouped = asked->group_by != GROUPED_BY_NOTHING;
    walk->query.with_closed = asked->with_closed;
    walk->query.with_nodes = asked->with_nodes;
    walk->credentials = user_credentials(api->view->image, walk->query.filter->user);
}

void handle_close_connections(struct admin_api *api, struct request *request)
{
    const struct close_connections_request *asked = request->body;
    struct walk *walk = new_walk(api, request, asked->filter);
    if (!walk)
        return;

    walk->closes = !asked->dry_run;
    walk->author = audit_author_copy(request);
}
