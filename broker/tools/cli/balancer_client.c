/* balancer_client.c - see balancer_client.h. */
#include "broker/tools/cli/balancer_client.h"

#include "broker/base/metadata/levels.h"
#include "broker/tools/cli/connect.h"
#include "broker/tools/cli/mirror_view.h"
#include "broker/tools/client/terminal.h"

#include <stdio.h>
#include <stdlib.h>

enum {
    WATCH_PAUSE_MS_MIN = 100,
    WATCH_PAUSE_MS_MAX = 500,
    STALLED_MS_MAX = 15000,
    OUTAGE_MS_MAX = 60000,
};

/* ---- requests ---- */

struct alter_balancer_request balancer_client_request(const struct balancer_change *change)
{
    struct alter_balancer_request request;
    const char *fault = balancer_change_request(change, &request);
    if (!fault)
        return request;

    fprintf(stderr, "cairn: %s\n", fault);
    exit(2);
}

struct client *balancer_client_open(const struct args *args)
{
    struct client *client = client_open(args);
    if (mirror_level(client).supported < CAIRN_BALANCER) {
        fprintf(stderr, "cairn: this cluster has no balancer: it is Kafka, or an older Cairn; upgrade it, or "
                        "move replicas with `cairn rebalance --execute`\n");
        exit(1);
    }

    /* The command goes on with the other brokers if the bootstrap server stops. */
    struct arena arena = {0};
    cluster_brokers(client, false, &arena);
    arena_free(&arena);
    return client;
}

static bool is_failover(int16_t error)
{
    return error == KE_NOT_CONTROLLER || error == KE_REQUEST_TIMED_OUT;
}

const struct alter_balancer_response *
balancer_client_send(struct client *client, const struct alter_balancer_request *request, struct arena *arena)
{
    for (int64_t begin_ms = client_now(client);; cluster_pause(client, BALANCER_RETRY_MS)) {
        struct alter_balancer_response *response =
            client_must_ask(client, ANY_BROKER, API_ALTER_BALANCER, 0, request, arena);
        int64_t waited_ms = client_now(client) - begin_ms;
        if (is_failover(response->error_code) && waited_ms < BALANCER_PENDING_MS_MAX)
            continue;

        enum balancer_outcome outcome = balancer_change_outcome(response, waited_ms);
        if (outcome == BALANCER_TIMED_OUT) {
            response->error_code = KE_REQUEST_TIMED_OUT;
            response->error_message = STR(BALANCER_UNDECIDED);
        }
        if (outcome != BALANCER_ASK_AGAIN)
            return response;
    }
}

bool balancer_client_alter(struct client *client, const struct alter_balancer_request *request,
                           struct str what)
{
    struct arena arena = {0};
    const struct alter_balancer_response *response = balancer_client_send(client, request, &arena);
    if (client_complain("cannot", what, response->error_code, response->error_message))
        exit(1);

    bool has_warning = !str_empty(response->warning);
    if (has_warning)
        fprintf(stderr, "%.*s\n", TERMINAL_ARG(response->warning));
    arena_free(&arena);
    return has_warning;
}

static const balancer_status *describe(struct client *client, int32_t moves_max, struct arena *arena)
{
    const struct describe_balancer_request request = {.moves_max = moves_max};
    for (int64_t end_ms = client_now(client) + CALL_MS;; cluster_pause(client, BALANCER_RETRY_MS)) {
        const balancer_status *status =
            client_must_ask(client, ANY_BROKER, API_DESCRIBE_BALANCER, 0, &request, arena);
        if (!is_failover(status->error_code) || client_now(client) >= end_ms)
            return status;
    }
}

static const balancer_status *checked(const balancer_status *status)
{
    if (client_complain("cannot describe", STR("the balancer"), status->error_code, status->error_message))
        exit(1);
    return status;
}

const balancer_status *balancer_client_describe(struct client *client, int32_t moves_max, struct arena *arena)
{
    return checked(describe(client, moves_max, arena));
}

const balancer_status *balancer_client_describe_if_any(struct client *client, struct arena *arena)
{
    if (mirror_level(client).supported < CAIRN_BALANCER)
        return NULL;

    const balancer_status *status = describe(client, INT32_MAX, arena);
    return status->error_code == KE_UNSUPPORTED_VERSION ? NULL : checked(status);
}

/* ---- following ---- */

const balancer_status *balancer_watch_next(struct balancer_watch *watch)
{
    struct client *client = watch->client;
    const struct describe_balancer_request request = {.moves_max = BALANCER_LISTED_MOVES};

    for (int64_t end_ms = client_now(client) + OUTAGE_MS_MAX;; client->next_peer++) {
        cluster_pause(client, watch->pause_ms);
        if (watch->pause_ms < WATCH_PAUSE_MS_MAX)
            watch->pause_ms += WATCH_PAUSE_MS_MIN;

        void *response;
        arena_free(&watch->arena);
        enum err err =
            client_ask(client, ANY_BROKER, API_DESCRIBE_BALANCER, 0, &request, &watch->arena, &response);
        const balancer_status *status = err ? NULL : response;
        if (status && !status->error_code)
            return status;
        if ((!status || is_failover(status->error_code)) && client_now(client) < end_ms)
            continue;

        progress_clear(&watch->progress);
        if (status)
            client_complain("cannot describe", STR("the balancer"), status->error_code,
                            status->error_message);
        else
            fprintf(stderr, "cairn: cannot follow the progress: %s\n", client_silence(client));
        fprintf(stderr, "cairn: %s\n", watch->aftermath);
        exit(1);
    }
}

static bool is_stalled_too_long(struct balancer_watch *watch,
                                const struct describe_balancer_response_stall *stall)
{
    int64_t now_ms = client_now(watch->client);
    if (!stall || stall->is_temporary)
        watch->stalled_until_ms = 0;
    else if (!watch->stalled_until_ms)
        watch->stalled_until_ms = now_ms + STALLED_MS_MAX;

    return watch->stalled_until_ms && now_ms >= watch->stalled_until_ms;
}

bool balancer_watch_show(struct balancer_watch *watch, const struct work_left *left)
{
    const struct describe_balancer_response_stall *stall = left->stall;
    if (is_stalled_too_long(watch, stall)) {
        progress_clear(&watch->progress);
        fprintf(stderr, "cairn: stalled with %lld %s left: %.*s\n", (long long)left->count, left->unit,
                TERMINAL_ARG(stall->message));
        if (!str_empty(stall->remedy))
            fprintf(stderr, "cairn: %.*s\n", TERMINAL_ARG(stall->remedy));
        fprintf(stderr, "cairn: %s\n", watch->aftermath);
        return false;
    }

    char size[SIZE_TEXT];
    struct str bytes = STR(""), why = STR("");
    if (left->bytes >= 0)
        bytes = arena_printf(&watch->arena, ", %s to copy", size_print(left->bytes, size));
    if (stall)
        why = arena_printf(&watch->arena, "; %s: %.*s", stall->is_temporary ? "waiting" : "stalled",
                           TERMINAL_ARG(stall->message));

    progress_show(&watch->progress, client_now(watch->client), left->count, "%lld %s left%.*s%.*s",
                  (long long)left->count, left->unit, STR_ARG(bytes), STR_ARG(why));
    return true;
}

/* ---- printing ---- */

void table_size_if_known(struct table *table, int64_t bytes)
{
    if (bytes < 0)
        table_text(table, STR_NULL);
    else
        table_size(table, bytes);
}

void table_stall(struct table *table, const struct describe_balancer_response_stall *stall)
{
    table_text(table, stall ? stall->cause : STR_NULL);
    table_text(table, stall ? stall->message : STR_NULL);
    table_text(table, stall ? stall->remedy : STR_NULL);
}

const char *span_print(int64_t ms, char text[SPAN_TEXT])
{
    static const struct {
        int64_t seconds;
        char letter;
    } units[] = {{86400, 'd'}, {3600, 'h'}, {60, 'm'}, {1, 's'}};

    int64_t seconds = ms / 1000 + (ms % 1000 > 0);
    int size = 0;
    snprintf(text, SPAN_TEXT, "0s");
    for (size_t i = 0; i < countof(units); seconds %= units[i++].seconds)
        if (seconds >= units[i].seconds)
            size += snprintf(text + size, (size_t)(SPAN_TEXT - size), "%lld%c",
                             (long long)(seconds / units[i].seconds), units[i].letter);
    return text;
}
