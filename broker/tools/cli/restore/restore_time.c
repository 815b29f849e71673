/*
 * restore_time.c - the flag --at; see restore.h.
 *
 * A relative time such as -30m is another one on each node. So the plan has the time and how it was given,
 * and a node that names the same duration takes the plan's time.
 */
#include "broker/tools/cli/restore/restore.h"
#include "broker/tools/client/terminal.h"
#include "broker/tools/client/when.h"

#include <stdio.h>
#include <stdlib.h>

int64_t restore_parse_time(const char *text, int64_t now_ms)
{
    struct when when = when_parse("--at", text, now_ms);
    if (when.kind != WHEN_TIME) {
        fprintf(stderr, "cairn: --at needs a time, such as 2026-01-31T12:30 or -15m, not %s\n",
                terminal_name(text));
        exit(2);
    }
    return when.value;
}

bool restore_time_read(struct restore_command *restore)
{
    const struct args *args = restore->node.args;
    const char *text = arg_text(args, "--at", NULL);
    struct restore_time *time = &restore->core.options.time;
    time->restores_access = arg_flag(args, "--restore-access");

    if (!text && time->restores_access) {
        fprintf(stderr, "cairn: --restore-access needs --at\n");
        return false;
    }
    if (text && (arg_flag(args, "--latest-cut") || arg_flag(args, "--after-gaps"))) {
        fprintf(stderr, "cairn: --at sets the cut and accepts no gap, so it excludes --latest-cut and "
                        "--after-gaps\n");
        return false;
    }
    if (!text)
        return true;

    time->is_set = true;
    time->at_ms = restore_parse_time(text, restore->core.now_ms);
    time->is_relative = text[0] == '-';
    time->ago_ms = time->is_relative ? restore->core.now_ms - time->at_ms : 0;
    return true;
}

const char *restore_time_difference(const struct restore_command *restore, struct arena *arena)
{
    const struct restore_time *given = &restore->core.options.time;
    const struct restore_time *planned = &restore->core.plan.time;
    if (!planned->is_set)
        return given->is_set ? "time: it has no --at" : NULL;

    bool is_same_duration = given->is_relative && planned->is_relative && given->ago_ms == planned->ago_ms;
    bool is_same_time = given->is_set && (is_same_duration || given->at_ms == planned->at_ms);
    char text[TIME_TEXT];

    if (!is_same_time)
        return arena_printf(arena, "time: --at @%lld, which is %s", (long long)planned->at_ms,
                            restore_time_print(planned->at_ms, text))
            .data;
    return given->restores_access == planned->restores_access ? NULL : "choice of --restore-access";
}

void restore_time_warn(struct restore_command *restore)
{
    struct restore *core = &restore->core;
    char text[TIME_TEXT];
    if (!core->options.time.is_set || core->options.time.at_ms == core->plan.time.at_ms)
        return;

    restore_warn(core, arena_printf(&core->arena,
                                    "--at %s counts from when node %d made the plan, so the time is %s. To "
                                    "count from the present, add --new on that node",
                                    arg_text(restore->node.args, "--at", ""), core->plan.metadata.node_id,
                                    restore_time_print(core->plan.time.at_ms, text)));
}
