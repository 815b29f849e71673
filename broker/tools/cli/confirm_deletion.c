/* confirm_deletion.c - see confirm_deletion.h. */
#include "broker/tools/cli/confirm_deletion.h"

#include "broker/front/operations/deletion_preview.h"
#include "broker/tools/client/terminal.h"

#include <stdio.h>
#include <unistd.h>

/* For all requests together. The change may be the way out of an outage, so it does not wait for long. */
enum { PREVIEW_MS = 5000, ANSWER_TEXT = 16 };

static void learn_brokers(struct client *client, const struct metadata_response *metadata)
{
    for (int32_t i = 0; metadata && i < metadata->brokers.count; i++) {
        const struct metadata_response_broker *broker = &metadata->brokers.items[i];
        if (!client_peer(client, broker->node_id))
            client_learn(client, broker->node_id, broker->host, broker->port);
    }
}

/* client_ask() looks at its patience only after an event, and a broker that hangs causes none. */
static void on_deadline(struct timer *timer)
{
    (void)timer;
}

static void run_preview(struct client *client, struct deletion_preview *preview)
{
    static const bool never = false;
    const struct patience patience = {&never, client_now(client) + PREVIEW_MS};
    struct timer deadline = {.fire = on_deadline};
    struct preview_request *request;

    timer_set(&client->timers, &deadline, patience.until_ms);
    client->patience = &patience;
    while ((request = deletion_preview_next(preview)))
        for (; request && client_now(client) < patience.until_ms; request = request->next) {
            int32_t broker = request->broker == PREVIEW_ANY_BROKER ? ANY_BROKER : request->broker;
            void *response = NULL;

            if (broker != ANY_BROKER)
                learn_brokers(client, preview->metadata);
            if (!client_ask(client, broker, request->key, request->version, request->request, preview->arena,
                            &response))
                request->response = response;
        }

    client->patience = NULL;
    timer_cancel(&client->timers, &deadline);
}

static bool user_agrees(void)
{
    char line[ANSWER_TEXT];
    fprintf(stderr, "Apply it? [y/N] ");
    (void)fflush(stderr);

    if (!fgets(line, sizeof line, stdin)) {
        fprintf(stderr, "\n");
        return false;
    }

    struct str answer = {line, (int32_t)strcspn(line, "\r\n")};
    return str_is_any_case(answer, "y") || str_is_any_case(answer, "yes");
}

bool confirm_deletion(const struct args *args, struct client *client, const config_changes *changes)
{
    struct arena arena = {0};
    struct deletion_preview preview = {
        .arena = &arena, .changes = changes, .now_ms = env_wall(&client->shell.env)};

    run_preview(client, &preview);
    bool warns = !str_empty(preview.warning);
    if (warns)
        fprintf(stderr, "cairn: warning: %.*s\n", TERMINAL_ARG(preview.warning));
    arena_free(&arena);

    return !warns || confirm_on_terminal(args, STR_NULL);
}

bool confirm_on_terminal(const struct args *args, struct str warning)
{
    bool asks = !arg_flag(args, "--yes") && isatty(STDIN_FILENO) && isatty(STDERR_FILENO);
    if (asks && warning.size > 0)
        (void)fprintf(stderr, "cairn: warning: %.*s\n", TERMINAL_ARG(warning));
    if (!asks || user_agrees())
        return true;

    fprintf(stderr, "cairn: nothing was changed; --yes skips this question\n");
    return false;
}
