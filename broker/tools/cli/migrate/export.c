/* export.c - `cairn export`; see export.h. */
#include "broker/tools/cli/migrate/export.h"

#include "broker/base/config/config_sources.h"
#include "broker/core/cluster/kafka_metadata.h"
#include "broker/node/server/settings.h"
#include "broker/shell/lookup.h"
#include "broker/shell/shell.h"
#include "broker/tools/cli/cli.h"
#include "broker/tools/cli/migrate/export_properties.h"
#include "broker/tools/cli/migrate/export_snapshot.h"
#include "common/minmax.h"

#include <time.h>

extern char **environ;

static struct export *export_of(struct import *run)
{
    return container_of(run, struct export, run);
}

/* ---- configs ---- */

/* The node's file, KAFKA_* variables and overrides, as `cairn server` reads them. */
static enum err read_sources(struct import *run, struct buf *why)
{
    struct config_sources sources = {.world = &lookup_world, .environment = environ};
    enum err err = settings_of_running_node(&run->config, run->file, why);
    if (!err)
        err = lookup_draft_file(&run->draft, run->file, why);
    if (!err)
        err = variables_read(&sources, &run->draft, why);
    sources_free(&sources);
    const char *text;
    for (int at = 0; !err && (text = arg_next(run->args, "--override", &at));) {
        const char *value = strchr(text, '=') + 1;
        struct str key = {text, (int32_t)(value - 1 - text)};
        draft_add(&run->draft, (struct draft_line){.name = key, .value = str_of(value)});
        err = config_accept(&run->config, key, str_of(value), STR("--override"), why);
    }
    return err;
}

static bool read_config(struct export *export)
{
    struct import *run = &export->run;
    struct buf why = {0};
    enum err err = read_sources(run, &why);
    if (!err && !config_given(&run->config, "node.id")) {
        buf_printf(&why, "%s has no node.id. Add it with --override node.id=ID", run->file);
        err = ERR_INVALID;
    }
    /* Without the lines as they were written, resolved secrets would go into the new file. */
    const char *providers = err ? NULL : config_given(&run->config, "config.providers");
    if (providers && *providers && !draft_last(&run->draft, STR("config.providers"))) {
        buf_printf(&why,
                   "config.providers is not in %s, or that is a pipe. Name the regular file that sets it",
                   run->file);
        err = ERR_INVALID;
    }
    if (!err) {
        run->node_id = (int32_t)config_int(&run->config, "node.id");
        run->roles = roles_parse(&run->config);
        err = listeners_parse(&run->config, run->roles, &export->listeners, &why);
    }
    if (err)
        findings_refuse(&run->findings, "%.*s", BUF_ARG(why));
    buf_free(&why);
    return !err;
}

static void set_directories(struct import *run, struct export_properties *properties)
{
    static const char *const keys[] = {"log.dirs", "log.dir", "metadata.log.dir", "cordoned.log.dirs"};
    import_config_change_directories(run);
    for (size_t i = 0; i < countof(keys); i++) {
        const char *value = map_get_str(&run->changes, str_of(keys[i]));
        if (value)
            export_property_set(properties, keys[i], *value == '/' ? value : NULL);
    }
}

static void convert_config(struct export *export)
{
    struct import *run = &export->run;
    struct export_properties properties = {.config = &run->config,
                                           .written = &run->draft,
                                           .listeners = &export->listeners,
                                           .state = &export->state,
                                           .findings = &run->findings};
    export_properties_build(&properties);
    set_directories(run, &properties);
    export_properties_print(&properties, &run->new_text);
    export_properties_free(&properties);
}

/* ---- the direction ---- */

static void read_own(struct import *run, const char *dir, struct findings *findings, struct import_plan *own)
{
    struct export_state state;
    struct buf why = {0};
    if (export_state_read(&shell_disk, dir, &state, &why)) {
        findings_refuse(findings, "%.*s", BUF_ARG(why));
    } else if (state.is_partial) {
        findings_refuse(
            findings,
            "%s is incomplete: the node was fetching its metadata again. Start the cluster until it "
            "has caught up, or add --lost-controller %d on all nodes",
            dir, run->node_id);
    } else if (!state.image->cluster_id || state.voters.count == 0) {
        findings_refuse(findings, "%s has no cluster metadata, so there is nothing to export", dir);
    } else {
        int32_t epoch = max_of(state.quorum_epoch, state.image->epoch);
        struct kafka_metadata metadata = {.image = state.image, .quorum_epoch = epoch};
        import_plan_make(own, run->node_id, &metadata, export_state_voters(&state, "CONTROLLER", &run->arena),
                         &(struct findings){0});
        state.image = NULL;
    }
    export_state_free(&state);
    buf_free(&why);
}

static bool skips(struct import *run, const struct import_dir *dir, const char *partition, const char *name)
{
    for (size_t i = 0; !partition && i < run->dirs.count; i++)
        if (strcmp(run->dirs.items[i].source, dir->source) == 0)
            return !map_get_str(&export_of(run)->dirs[i].logs, str_of(name));
    return !export_log_needs(name);
}

static bool complete(struct import *run)
{
    return export_dirs_write(export_of(run));
}

static bool refuse_kafka_dirs(struct import *run)
{
    struct buf why = {0};
    for (size_t i = 0; !why.size && i < run->dirs.count; i++)
        if (kafka_metadata_refuse(&shell_disk, run->dirs.items[i].source, &why))
            findings_refuse(&run->findings,
                            "%s is a directory of Apache Kafka. Name the server.properties that Cairn was "
                            "started with",
                            run->dirs.items[i].source);
    bool is_refused = why.size > 0;
    buf_free(&why);
    return is_refused;
}

/* Only reads. */
static void check_all(struct import *run)
{
    struct export *export = export_of(run);
    if (!read_config(export) || !import_source_open(run) || refuse_kafka_dirs(run))
        return;
    export->dirs = arena_zalloc(&run->arena, run->dirs.count * sizeof *export->dirs);
    import_target_place(run);
    import_choice_make(run);
    if (!run->plan.image)
        return;
    export->state.image = image_new();
    if (export_state_load(&export->state, run->plan.snapshot.data, run->plan.snapshot.size)) {
        findings_refuse(&run->findings, "the plan file of controller %d is corrupt. Write it again",
                        run->plan.node_id);
        return;
    }
    export->state.image->next_offset = run->plan.offset;
    export->state.image->epoch = run->plan.epoch;
    export_drop_deleted(export);
    export_snapshot(&export->state, export->listeners.ways[REMOTE_CONTROLLER].listener,
                    (int64_t)time(NULL) * 1000, &run->findings, &export->snapshot);
    convert_config(export);
    export_dirs_survey(export);
    import_source_survey(run);
    if (run->has_target)
        import_target_check_space(run);
}

static void export_free(struct export *export)
{
    for (size_t i = 0; export->dirs && i < export->run.dirs.count; i++) {
        map_free(&export->dirs[i].logs);
        journal_contents_free(&export->dirs[i].journal);
    }
    export_state_free(&export->state);
    buf_free(&export->snapshot);
    import_free(&export->run);
}

int cli_export(const struct args *args)
{
    static const struct import_direction to_kafka = {.command = "export",
                                                     .source = "Cairn",
                                                     .target = "Kafka",
                                                     .start = "kafka-server-start.sh",
                                                     .plan_ending = ".export",
                                                     .check_all = check_all,
                                                     .read_own = read_own,
                                                     .skips = skips,
                                                     .was_started_on = export_dir_was_started_on,
                                                     .complete = complete};
    struct export export = {.run = {.args = args, .direction = &to_kafka}};
    int status = import_run(&export.run);
    export_free(&export);
    return status;
}
