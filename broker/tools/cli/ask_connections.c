/* ask_connections.c - see ask_connections.h. */
#include "broker/tools/cli/ask_connections.h"

#include "broker/base/metadata/levels.h"
#include "broker/tools/cli/mirror_view.h"
#include "broker/tools/client/cluster.h"
#include "broker/tools/client/terminal.h"
#include "common/minmax.h"
#include "common/version.h"

#include <stdio.h>

enum { REMOVAL_MS = 15000, RETRY_MS = 20, NAMED_MAX = 10, API_VERSIONS_VERSION = 4 };

/* An older broker would close the connection, so each is asked for its level first. */
struct question {
    struct connections *connections;
    const void *request;
    struct peer *peer;
    int *pending;
    bool is_older;
    void *response;
};

static void on_response(void *context, enum err err, void *response, struct arena *arena)
{
    struct question *question = context;
    struct arena *kept = question->connections->arena;
    const struct wire_message *message = wire_apis[connections_key(question->connections)].response;
    struct buf bytes = {0};
    (void)arena;
    --*question->pending;
    if (err)
        return;

    /* The response points into a frame that is freed when this returns. */
    wire_encode(message, 0, response, &bytes, NULL);
    struct cursor in = cursor_of(memcpy(arena_alloc(kept, bytes.size), bytes.data, bytes.size), bytes.size);
    buf_free(&bytes);
    if (wire_decode(message, 0, &in, kept, &question->response))
        question->response = NULL;
}

static void on_versions(void *context, enum err err, void *body, struct arena *arena)
{
    struct question *question = context;
    const struct api_versions_response *response = body;
    (void)arena;

    question->is_older = !err;
    for (int32_t i = 0; !err && i < response->supported_features.count; i++)
        if (str_is(response->supported_features.items[i].name, CAIRN_FEATURE))
            question->is_older = response->supported_features.items[i].max_version < CAIRN_CONNECTIONS;

    if (err || question->is_older) {
        --*question->pending;
        return;
    }
    const struct call call = {on_response, question, connections_key(question->connections), 0,
                              CONNECTION_CALL_MS};
    peer_call(question->peer, &call, question->request);
}

void ask_connections(struct client *client, struct connections *connections)
{
    const struct describe_cluster_response *cluster = cluster_brokers(client, true, connections->arena);
    const struct api_versions_request versions = {STR("cairn"), STR(CAIRN_VERSION), STR_NULL, -1};
    const void *request = connections_request(connections);
    struct question *questions =
        arena_zalloc(connections->arena, ((size_t)cluster->brokers.count + 1) * sizeof *questions);
    int pending = 0;

    for (int32_t i = 0; i < cluster->brokers.count; i++) {
        const struct describe_cluster_response_broker *broker = &cluster->brokers.items[i];
        if (broker->is_fenced || !connections_concern(connections, broker->broker_id))
            continue;

        questions[i] = (struct question){connections, request, client_peer(client, broker->broker_id),
                                         &pending,    false,   NULL};
        pending++;
        const struct call call = {on_versions, &questions[i], API_API_VERSIONS, API_VERSIONS_VERSION,
                                  CONNECTION_CALL_MS};
        peer_call(questions[i].peer, &call, &versions);
    }
    while (pending > 0)
        client_turn(client, INT64_MAX);

    connections_clear(connections);
    for (int32_t i = 0; i < cluster->brokers.count; i++) {
        int32_t id = cluster->brokers.items[i].broker_id;
        if (questions[i].response)
            connections_take(connections, id, questions[i].response);
        else if (questions[i].peer)
            connections_note_absent(connections, id,
                                    questions[i].is_older ? BROKER_IS_OLDER : BROKER_IS_SILENT);
        else if (connections_concern(connections, id))
            connections_note_absent(connections, id, BROKER_IS_FENCED);
    }
    connections_finish(connections);
}

/* ---- deleting topics ---- */

static void name_client(const connection_row *row)
{
    struct str user = row->user.size > 0 ? row->user : STR("several users");
    struct str address = row->address.size > 0 ? row->address : STR("several addresses");

    (void)fprintf(stderr, "  %.*s (%.*s from %.*s)\n",
                  TERMINAL_ARG(row->client_id.size > 0 ? row->client_id : STR("no client id")),
                  TERMINAL_ARG(user), TERMINAL_ARG(address));
}

void connections_warn_of_clients(struct client *client, struct str *topics, int32_t count)
{
    if (mirror_level(client).supported < CAIRN_CONNECTIONS)
        return;

    struct arena arena = {0};
    struct connection_filter *filter = wire_new(&arena, connection_filter);
    struct connections found = {.arena = &arena,
                                .filter = filter,
                                .with_closed = true,
                                .max_rows = CONNECTION_ROWS_MAX,
                                .list.by = GROUPED_BY_CLIENT_ID};
    filter->topics.items = topics;
    filter->topics.count = count;
    filter->only_recent = true;
    ask_connections(client, &found);

    size_t clients = found.list.rows.count;
    if (clients > 0)
        (void)fprintf(stderr, "cairn: warning: clients that have used %s in the last minute:\n",
                      count > 1 ? "these topics" : "this topic");
    for (size_t i = 0; i < min_of(clients, (size_t)NAMED_MAX); i++)
        name_client(found.list.rows.items[i]);
    if (clients > NAMED_MAX)
        (void)fprintf(stderr, "  and %zu more\n", clients - NAMED_MAX);
    for (size_t i = 0; i < found.problems.count; i++)
        (void)fprintf(stderr, "cairn: warning: not all clients are known: %.*s\n",
                      TERMINAL_ARG(found.problems.items[i].message));

    connections_clear(&found);
    arena_free(&arena);
}

/* ---- removing a user ---- */

static void warn_of_tokens(struct client *client, struct str user, struct arena *arena)
{
    struct describe_delegation_token_request_owner owner = {STR("User"), user};
    void *body = NULL;
    if (client_ask(client, ANY_BROKER, API_DESCRIBE_DELEGATION_TOKEN, 3,
                   &(struct describe_delegation_token_request){{&owner, 1}}, arena, &body))
        return;

    const struct describe_delegation_token_response *response = body;
    for (int32_t i = 0; i < response->tokens.count; i++)
        if (str_eq(response->tokens.items[i].principal_name, user))
            (void)fprintf(stderr,
                          "cairn: warning: the user can still log in with the delegation token %.*s; to end "
                          "that, run `cairn token expire %.*s`\n",
                          TERMINAL_ARG(response->tokens.items[i].token_id),
                          TERMINAL_ARG(response->tokens.items[i].token_id));
}

/* A fenced broker may be gone for good. It applies the removal before it is unfenced. */
static bool is_awaited(const struct connections *state, int credentials)
{
    for (size_t i = 0; i < state->problems.count; i++)
        if (state->problems.items[i].absence == BROKER_IS_SILENT)
            return true;
    return state->credentials & credentials;
}

int connections_await_removal(struct client *client, struct str user, int credentials)
{
    if (mirror_level(client).supported < CAIRN_NODE_CHECKS) {
        (void)fputs("cairn: warning: this cluster does not close the user's open connections\n", stderr);
        return 0;
    }

    struct arena arena = {0};
    struct connection_filter *filter = wire_new(&arena, connection_filter);
    struct connections state = {.arena = &arena, .filter = filter};
    int64_t until_ms = client_now(client) + REMOVAL_MS;
    filter->user = user;
    for (ask_connections(client, &state); is_awaited(&state, credentials) && client_now(client) < until_ms;
         ask_connections(client, &state))
        cluster_pause(client, RETRY_MS);

    for (size_t i = 0; i < state.problems.count; i++)
        (void)fprintf(stderr, "cairn: warning: the user may still be connected: %.*s%s\n",
                      TERMINAL_ARG(state.problems.items[i].message),
                      state.problems.items[i].absence == BROKER_IS_FENCED
                          ? ". If it is only paused, it closes the connections a moment after it resumes"
                          : "");
    if (state.credentials & credentials)
        (void)fputs("cairn: the removal is committed, but not all brokers have applied it yet\n", stderr);
    else if (!state.credentials)
        warn_of_tokens(client, user, &arena);

    int status = is_awaited(&state, credentials);
    connections_clear(&state);
    arena_free(&arena);
    return status;
}
