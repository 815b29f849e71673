/* mirror.c - `cairn mirror create|alter|pause|resume`. */
#include "broker/tools/cli/cli.h"
#include "broker/tools/cli/mirror_source_config.h"
#include "broker/tools/cli/mirror_view.h"
#include "broker/tools/cli/table.h"
#include "broker/tools/client/cluster.h"
#include "broker/tools/client/terminal.h"

#include <stdio.h>
#include <stdlib.h>

enum { CONTACT_SECONDS = 5, SPREAD_MS = 2000, WAIT_SECONDS_MAX = 86400 };

/* The other options win over --source-config. Ends the command if one is wrong. */
static void read_settings(const struct args *args, struct mirror_changes *changes)
{
    static const struct {
        const char *flag, *setting;
    } flags[] = {{"--source", "bootstrap.servers"},
                 {"--topics", "mirror.topics.include"},
                 {"--throttle", "mirror.replication.throttled.rate"}};
    const char *text = arg_text(args, "--source-config", NULL);
    if (text)
        mirror_read_source_config(text, changes);
    for (int at = 0; (text = arg_next(args, "--config", &at));) {
        const char *equals = strchr(text, '=');
        if (!equals) {
            fprintf(stderr, "cairn: --config must be KEY=VALUE\n");
            exit(2);
        }
        mirror_changes_set(changes, (struct str){text, (int32_t)(equals - text)}, str_of(equals + 1));
    }
    for (size_t i = 0; i < countof(flags); i++)
        if ((text = arg_text(args, flags[i].flag, NULL)))
            mirror_changes_set(changes, str_of(flags[i].setting), str_of(text));
    for (int at = 0; (text = arg_next(args, "--unset", &at));)
        mirror_changes_set(changes, str_of(text), STR_NULL);
}

static bool is_running(const struct viewed_mirror *mirror)
{
    return str_is(mirror->about->state, mirror_state_name(MIRROR_MIRRORING));
}

struct wait {
    const char *name;
    int64_t metadata_offset; /* Until then brokers report on the mirror as it was. */
    int64_t timeout_ms;
    bool for_source; /* Also until the source was read, or a problem with it is known. */
};

/* NULL: the changed mirror cannot be described. */
static const struct viewed_mirror *await_change(struct mirror_view *view, struct client *client,
                                                struct wait wait)
{
    for (int64_t until_ms = client_now(client) + wait.timeout_ms;; cluster_pause(client, MIRROR_POLL_MS)) {
        mirror_view_load(view, client, wait.name);
        const struct viewed_mirror *mirror =
            view->mirrors.count && view->metadata_offset >= wait.metadata_offset ? &view->mirrors.items[0]
                                                                                 : NULL;
        if (view->error || client_now(client) >= until_ms ||
            (mirror && (!wait.for_source || mirror->about->synced || mirror->about->problems.count ||
                        !is_running(mirror))))
            return mirror;
    }
}

static void report_contact(const struct args *args, const char *name, const struct viewed_mirror *mirror,
                           const char *done)
{
    static const struct describe_mirrors_response_mirror unknown = {.state = {NULL, -1},
                                                                    .source_cluster_id = {NULL, -1}};
    const struct describe_mirrors_response_mirror *about = mirror ? mirror->about : &unknown;
    struct table table = table_of(args, "name state synced source_cluster_id topics problems");
    if (!table.json && about->synced)
        printf("%s mirror %s: %d topic%s of cluster %.*s.\n", done, name, about->topics.count,
               about->topics.count == 1 ? "" : "s", TERMINAL_ARG(about->source_cluster_id));
    else if (!table.json)
        printf("%s mirror %s.\n", done, name);
    fflush(stdout);
    for (int32_t i = 0; i < about->problems.count; i++)
        fprintf(stderr, "cairn: warning: %.*s\n", TERMINAL_ARG(about->problems.items[i]));
    if (!about->synced && (!mirror || is_running(mirror)))
        fprintf(stderr,
                "cairn: warning: the mirror has not read the source yet, and keeps trying. `cairn mirror "
                "describe %s` shows its state, and `cairn mirror alter %s` changes its settings\n",
                name, name);
    table_text(&table, str_of(name));
    table_text(&table, about->state);
    table_bool(&table, about->synced);
    table_text(&table, about->source_cluster_id);
    table_int(&table, about->topics.count);
    table_int(&table, about->problems.count);
    table_print_if_json(&table);
}

static int configure(const struct args *args, enum mirror_action action)
{
    const char *name = arg_operand(args, &(int){0});
    int64_t wait_ms = 1000 * arg_int(args, "--wait", CONTACT_SECONDS, 0, WAIT_SECONDS_MAX);
    struct mirror_changes changes = {0};
    struct mirror_view view = {0};
    read_settings(args, &changes);
    if (action == MIRROR_CREATE ? mirror_changes_get(&changes, "bootstrap.servers").size < 0
                                : changes.list.count == 0) {
        fprintf(stderr, action == MIRROR_CREATE
                            ? "cairn: --source HOST:PORT is required: a broker of the cluster to copy from\n"
                            : "cairn: nothing to change; see `cairn mirror alter --help`\n");
        mirror_changes_free(&changes);
        return 2;
    }
    struct client *client = mirror_client_open(args);
    struct alter_mirror_request request = {.name = str_of(name),
                                           .action = (int8_t)action,
                                           .configs = {changes.list.items, (int32_t)changes.list.count}};
    const struct alter_mirror_response *changed = mirror_change(client, &request, &changes.arena);
    if (changed)
        report_contact(
            args, name,
            await_change(&view, client, (struct wait){name, changed->metadata_offset, wait_ms, true}),
            action == MIRROR_CREATE ? "Created" : "Altered");
    mirror_view_free(&view);
    mirror_changes_free(&changes);
    client_close(client);
    return !changed;
}

int cli_mirror_create(const struct args *args)
{
    return configure(args, MIRROR_CREATE);
}

int cli_mirror_alter(const struct args *args)
{
    return configure(args, MIRROR_ALTER);
}

/* It returns when the brokers have applied the state, so that nothing is copied after `pause`. */
static int switch_state(const struct args *args, enum mirror_action action)
{
    const char *name = arg_operand(args, &(int){0});
    struct client *client = mirror_client_open(args);
    struct table table = table_of(args, "name state");
    struct mirror_view view = {0};
    struct alter_mirror_request request = {.name = str_of(name), .action = (int8_t)action};
    const struct alter_mirror_response *response = mirror_change(client, &request, &view.arena);
    bool changed = response;
    if (changed) {
        const struct viewed_mirror *mirror =
            await_change(&view, client, (struct wait){name, response->metadata_offset, SPREAD_MS, false});
        table_text(&table, request.name);
        table_text(&table, mirror ? mirror->about->state : STR_NULL);
    }
    table_print_if_json(&table);
    mirror_view_free(&view);
    client_close(client);
    return !changed;
}

int cli_mirror_pause(const struct args *args)
{
    return switch_state(args, MIRROR_PAUSE);
}

int cli_mirror_resume(const struct args *args)
{
    return switch_state(args, MIRROR_RESUME);
}
