/* storage.c - `kafka-storage`: to which cluster a node's directories belong, before it ever runs. */
#include "broker/tools/cli/kafka/storage.h"

#include "broker/shell/shell.h"
#include "broker/tools/cli/kafka/releases.h"
#include "broker/tools/cli/kafka/tools.h"
#include "common/config_dirs.h"

#include <stdlib.h>
#include <sys/random.h>
#include <sys/stat.h>

static const struct flag flags[] = {
    {"config|c", "FILE", "server.properties of the node"},
    {"cluster-id|t", "ID", "The id of the cluster"},
    {"ignore-formatted|g", NULL, "Pass over directories that are formatted"},
    {"release-version|r", "VERSION", "Begin with the features of this release, like 4.4"},
    {"feature|f", "NAME=LEVEL", "Begin with this level of a feature; may come again"},
    {"standalone|s", NULL, "Begin with this node as the only controller"},
    {"initial-controllers|I", "ID@HOST:PORT:DIRECTORY,...", "Begin with these controllers"},
    {"no-initial-controllers|N", NULL, "Others know the controllers"},
    {"add-scram|S", "TEXT", "Begin with this user: SCRAM-SHA-512=[name=NAME,password=TEXT]; may come again"},
    {0}};

struct uuid storage_new_id(void)
{
    uint8_t random[16];
    verify(getrandom(random, sizeof random, 0) == sizeof random);
    return uuid_make(random);
}

/* ---- the node ---- */

static void add_place(struct storage *storage, struct str path)
{
    struct place place = {0};
    struct stat file;
    size_t at = 0;
    snprintf(place.path, sizeof place.path, "%.*s", STR_ARG(path));
    while (at < storage->places.count && strcmp(storage->places.items[at].path, place.path) < 0)
        at++;
    if (at < storage->places.count && strcmp(storage->places.items[at].path, place.path) == 0)
        return;
    const char *meta = arena_printf(&storage->arena, "%s/meta.properties", place.path).data;
    if (stat(meta, &file) == 0)
        props_read_file(&place.meta, storage->opts, meta, &storage->arena);
    /* A node that was started before it had a cluster left its directory's id, and no more. */
    place.formatted = props_get(&place.meta, "cluster.id", NULL);
    vec_push(&storage->places, place);
    for (size_t i = storage->places.count - 1; i > at; i--)
        storage->places.items[i] = storage->places.items[i - 1];
    storage->places.items[at] = place;
}

static void read_node(struct storage *storage, const struct opts *opts)
{
    struct buf why = {0};
    struct str item, first = STR_NULL;
    *storage = (struct storage){.opts = opts};
    opts_need(opts, "config");
    if (shell_read_config(&storage->config, opts_text(opts, "config"), &why))
        opts_fail(opts, "%.*s", (int)why.size, (char *)why.data);
    const char *dirs = config_log_dirs(&storage->config);
    const char *metadata = config_given(&storage->config, "metadata.log.dir");
    if (!dirs)
        opts_fail(opts, NO_LOG_DIRS_TEXT);
    for (const char *at = dirs; list_next(&at, &item);) {
        add_place(storage, item);
        first = first.size > 0 ? first : item;
    }
    first = metadata ? str_of(metadata) : first;
    if (first.size <= 0)
        opts_fail(opts, "log.dirs names no directory");
    add_place(storage, first);
    snprintf(storage->metadata, sizeof storage->metadata, "%.*s", STR_ARG(first));
}

static void free_node(struct storage *storage)
{
    for (size_t i = 0; i < storage->places.count; i++)
        props_free(&storage->places.items[i].meta);
    vec_free(&storage->places);
    config_free(&storage->config);
    arena_free(&storage->arena);
}

/* ---- info ---- */

struct findings {
    const char *title, *titles;
    struct buf lines;
    int count;
};

static void print_findings(struct findings *findings)
{
    if (findings->count)
        printf("%s:\n%.*s\n", findings->count == 1 ? findings->title : findings->titles,
               (int)findings->lines.size, (char *)findings->lines.data);
    buf_free(&findings->lines);
}

static bool differs(const struct props *a, const struct props *b, const char *name)
{
    return strcmp(props_get(a, name, ""), props_get(b, name, "")) != 0;
}

static void print_metadata(const struct props *meta)
{
    static const char *const names[] = {"broker.id", "cluster.id", "directory.id", "node.id", "version"};
    const char *before = "Found metadata: {", *value;
    for (size_t i = 0; i < countof(names); i++)
        if ((value = props_get(meta, names[i], NULL))) {
            printf("%s%s=%s", before, names[i], value);
            before = ", ";
        }
    puts("}\n");
}

/* Yields the exit status. */
static int print_info(const struct storage *storage)
{
    struct findings found = {.title = "Found log directory", .titles = "Found log directories"},
                    problems = {.title = "Found problem", .titles = "Found problems"};
    const struct props *first = NULL;
    for (size_t i = 0; i < storage->places.count; i++) {
        const struct place *place = &storage->places.items[i];
        struct stat file;
        const char *problem = NULL;
        if (stat(place->path, &file)) {
            problem = "does not exist";
        } else if (!S_ISDIR(file.st_mode)) {
            problem = "is not a directory";
        } else {
            buf_printf(&found.lines, "  %s\n", place->path);
            found.count++;
            problem = place->formatted ? NULL : "is not formatted.";
        }
        first = first || problem ? first : &place->meta;
        if (problem)
            buf_printf(&problems.lines, "  %s %s\n", place->path, problem);
        else if (differs(first, &place->meta, "cluster.id"))
            buf_printf(&problems.lines, "  Mismatched cluster IDs between storage directories.\n");
        else if (differs(first, &place->meta, "node.id"))
            buf_printf(&problems.lines, "  Mismatched node IDs between storage directories.\n");
        else
            continue;
        problems.count++;
    }
    print_findings(&found);
    if (first)
        print_metadata(first);
    print_findings(&problems);
    return problems.count != 0;
}

/* ---- what needs no node ---- */

static void print_dependencies(const struct opts *opts)
{
    const char *text;
    opts_need(opts, "feature");
    for (int at = 0; (text = opts_next(opts, "feature", &at));) {
        if (!strchr(text, '='))
            opts_fail(
                opts,
                "Invalid feature format: %s. Expected format: 'feature=version' (e.g. 'group.version=1')",
                text);
        struct feature_level feature = feature_level_read(opts, text);
        if (!release_print_needs(opts, feature))
            opts_fail(opts, "Feature level %d is not supported for feature %.*s", feature.level,
                      STR_ARG(feature.name));
    }
}

static int run(struct opts *opts)
{
    char id[UUID_TEXT];
    int status = 0;
    if (strcmp(opts->action, "random-uuid") == 0) {
        puts(uuid_print(storage_new_id(), id));
    } else if (strcmp(opts->action, "version-mapping") == 0) {
        release_print(opts);
    } else if (strcmp(opts->action, "feature-dependencies") == 0) {
        print_dependencies(opts);
    } else {
        struct storage storage;
        read_node(&storage, opts);
        if (strcmp(opts->action, "info") == 0)
            status = print_info(&storage);
        else
            storage_format(&storage);
        free_node(&storage);
    }
    return status;
}

const struct tool kafka_storage = {.name = "kafka-storage",
                                   .run = run,
                                   .help =
                                       "Prepare the directories of a node for a cluster, and look at them.",
                                   .flags = flags,
                                   .actions = "info format version-mapping feature-dependencies random-uuid",
                                   .long_way = true};
