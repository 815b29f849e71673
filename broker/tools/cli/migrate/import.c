/* import.c - `cairn import`; see import.h. */
#include "broker/tools/cli/migrate/import.h"

#include "broker/base/metadata/settings.h"
#include "broker/tools/cli/cli.h"

#include <signal.h>
#include <stdio.h>

static bool check_options(const struct import *import)
{
    const char *to = arg_text(import->args, "--to", NULL), *value, *wrong = NULL;
    for (int at = 0; (value = arg_next(import->args, "--override", &at));)
        wrong = strchr(value, '=') && *value != '=' ? wrong : "--override needs KEY=VALUE";
    for (int at = 0; (value = arg_next(import->args, "--log-dir", &at));)
        wrong = strchr(value, '=') && !text_ends_with(value, "=") ? wrong : "--log-dir needs OLD=NEW";
    for (int at = 0; (value = arg_next(import->args, "--lost-controller", &at));)
        arg_number("--lost-controller", value, 0, INT32_MAX);
    if ((to && !*to) || (import->plan_dir && !*import->plan_dir))
        wrong = "the name of a directory is empty";
    if (!to && !import->plan_dir && !import->dry_run)
        wrong = "--to NEW_DIR is missing";
    if (wrong)
        fprintf(stderr, "cairn: %s\nusage: cairn %s %s\n", wrong, import->direction->command,
                import->args->usage);
    return !wrong;
}

/* A single broker behaves as in Kafka. */
static void note_replication_defaults(struct import *import)
{
    static const char *const defaults[][2] = {
        {"default.replication.factor", "a new topic gets up to three replicas"},
        {"min.insync.replicas", "a partition with three or more replicas needs two in sync"}};
    const struct image *image = import->plan.image;
    const struct settings settings = {&import->config, image, import->node_id};

    for (size_t i = 0; image && image->brokers.count > 1 && i < countof(defaults); i++)
        if (!broker_setting_given(&settings, defaults[i][0]))
            findings_differ(&import->findings,
                            "%s is not set, so %s. For Kafka's default, add --override %s=1", defaults[i][0],
                            defaults[i][1], defaults[i][0]);
}

/* Only reads. */
static void check_all(struct import *import)
{
    if (!import_config_read(import) || !import_source_open(import))
        return;
    import_target_place(import);
    import_choice_make(import);
    import_config_convert(import);
    note_replication_defaults(import);
    import_source_survey(import);
    if (import->has_target)
        import_target_check_space(import);
    else
        findings_skip(&import->findings, "the new directory and its free space; add --to NEW_DIR");

    findings_skip(&import->findings,
                  "the checksums of records, which the node verifies before it serves them");
    findings_skip(&import->findings,
                  "whether the node can bind its ports, and reach other nodes and services");
}

void import_free(struct import *import)
{
    import_plan_free(&import->plan);
    findings_free(&import->findings);
    config_free(&import->config);
    draft_free(&import->draft);
    map_free(&import->changes);
    buf_free(&import->text);
    buf_free(&import->new_text);
    for (size_t i = 0; i < import->dirs.count; i++)
        map_free(&import->dirs.items[i].old_ends);
    vec_free(&import->dirs);
    arena_free(&import->arena);
}

int import_run(struct import *import)
{
    const struct args *args = import->args;
    int at = 0;
    const char *to = arg_text(args, "--to", NULL);
    import->file = arg_operand(args, &at);
    import->plan_dir = arg_text(args, "--plan", NULL);
    import->dry_run = arg_flag(args, "--dry-run");
    import->has_target = to != NULL;
    if (!check_options(import))
        return 2;
    /* Records, credentials and passwords may have been protected by any directory above the originals. */
    umask(S_IRWXG | S_IRWXO);
    signal(SIGXFSZ, SIG_IGN); /* The write fails instead, and is reported. */
    import->new_dir = to ? import_resolve(&import->arena, to) : "NEW_DIR";
    import->direction->check_all(import);
    bool good = import->findings.refusals.count == 0;
    if (good && !import->dry_run)
        good = to ? import_target_write(import) : import_choice_save(import);
    verify(good == (import->findings.refusals.count == 0));
    import_report(import);
    return good ? 0 : 1;
}

int cli_import(const struct args *args)
{
    static const struct import_direction from_kafka = {.command = "import",
                                                       .source = "Kafka",
                                                       .target = "Cairn",
                                                       .start = "cairn server",
                                                       .plan_ending = ".plan",
                                                       .check_all = check_all,
                                                       .read_own = import_choice_read_kafka,
                                                       .check_file = import_formats_check,
                                                       .was_started_on = import_target_was_started_on,
                                                       .complete = import_target_complete};
    struct import import = {.direction = &from_kafka, .args = args};
    int status = import_run(&import);
    import_free(&import);
    return status;
}
