/* features.c - `kafka-features`: levels of what the whole cluster has to agree on. */
#include "broker/tools/cli/kafka/admin.h"
#include "broker/tools/cli/kafka/releases.h"
#include "broker/tools/cli/kafka/tools.h"
#include "common/sort.h"

static const struct flag flags[] = {
    FLAG_BOOTSTRAP,
    FLAG_CONTROLLER,
    FLAG_CONFIG("command-config"),
    {"feature", "NAME=LEVEL", "Which feature; may come again"},
    {"release-version", "VERSION", "All features as in this release, like 4.4"},
    {"metadata", "VERSION", "The old name of --feature metadata.version=LEVEL"},
    {"unsafe", NULL, "Though metadata may be lost"},
    {"dry-run", NULL, "Only say whether it could be done"},
    {"node-id", "ID", "Ask this broker"},
    {0}};

static void print_dependencies(const struct opts *opts)
{
    const char *text;
    opts_need(opts, "feature");
    for (int at = 0; (text = opts_next(opts, "feature", &at));) {
        struct feature_level feature = feature_level_read(opts, text);
        if (!release_print_needs(opts, feature))
            opts_fail(opts, "No feature:%.*s with feature level %d", STR_ARG(feature.name), feature.level);
    }
}

/* ---- describe ---- */

static const char *level_text(struct admin *admin, struct str feature, int16_t level)
{
    if (!str_is(feature, "metadata.version"))
        return arena_printf(&admin->arena, "%d", level).data;
    const char *name = release_name(level);
    return name ? name : arena_printf(&admin->arena, "UNKNOWN %d", level).data;
}

static int by_name(const void *a, const void *b)
{
    const struct api_versions_response_supported_feature *first = a, *second = b;
    return str_cmp(first->name, second->name);
}

static void describe(struct admin *admin)
{
    struct api_versions_request *request = wire_new(&admin->arena, api_versions_request);
    int32_t node = opts_int32(admin->opts, "node-id", ANY_BROKER);
    request->client_software_name = STR("cairn");
    request->client_software_version = STR(KAFKA_RELEASE);
    if (node != ANY_BROKER && !client_peer(admin->client, node))
        opts_fail(admin->opts, "There is no broker %d", node);
    const struct api_versions_response *response = admin_ask(admin, node, API_API_VERSIONS, 4, request);
    sort_array(&response->supported_features, by_name);
    for (int32_t i = 0; i < response->supported_features.count; i++) {
        const struct api_versions_response_supported_feature *feature =
            &response->supported_features.items[i];
        int16_t level = 0;
        for (int32_t f = 0; f < response->finalized_features.count; f++)
            if (str_eq(response->finalized_features.items[f].name, feature->name))
                level = response->finalized_features.items[f].max_version_level;
        printf("Feature: %-40.*s  SupportedMinVersion: %-15s  SupportedMaxVersion: %-15s  "
               "FinalizedVersionLevel: %-15s  Epoch: ",
               STR_ARG(feature->name), level_text(admin, feature->name, feature->min_version),
               level_text(admin, feature->name, feature->max_version),
               level_text(admin, feature->name, level));
        if (response->finalized_features_epoch >= 0)
            printf("%lld\n", (long long)response->finalized_features_epoch);
        else
            puts("-");
    }
}

/* ---- changes ---- */

struct updates {
    VEC(struct feature_level) items;
};

static void add_update(const struct opts *opts, struct updates *updates, struct feature_level update)
{
    for (size_t i = 0; i < updates->items.count; i++)
        if (str_eq(updates->items.items[i].name, update.name))
            opts_fail(opts, "Feature %.*s was specified more than once.", STR_ARG(update.name));
    vec_push(&updates->items, update);
}

static void read_updates(const struct opts *opts, struct updates *updates)
{
    const char *release = opts_text(opts, "release-version"), *metadata = opts_text(opts, "metadata"), *text;
    if (release && (metadata || opts_has(opts, "feature")))
        opts_fail(opts, "Can not specify `release-version` with other feature flags.");
    if (metadata)
        puts(" `metadata` flag is deprecated and may be removed in a future release.");
    if (release || metadata)
        add_update(opts, updates,
                   (struct feature_level){STR("metadata.version"),
                                          (int16_t)release_level(opts, release ? release : metadata, true)});
    for (const struct release_feature *f = release_features; f->name && release; f++) {
        int16_t level = release_default(f, updates->items.items[0].level);
        if (level || strcmp(opts->action, "upgrade") != 0)
            add_update(opts, updates, (struct feature_level){str_of(f->name), level});
    }
    for (int at = 0; (text = opts_next(opts, "feature", &at));)
        add_update(opts, updates,
                   strcmp(opts->action, "disable") == 0 ? (struct feature_level){str_of(text), 0}
                                                        : feature_level_read(opts, text));
    if (!updates->items.count)
        opts_fail(opts, "You must specify at least one feature to %s", opts->action);
}

static int change(struct admin *admin)
{
    enum { UPGRADE = 1, SAFE_DOWNGRADE, UNSAFE_DOWNGRADE };
    const struct opts *opts = admin->opts;
    struct updates updates = {0};
    bool dry = opts_has(opts, "dry-run"), disable = strcmp(opts->action, "disable") == 0;
    read_updates(opts, &updates);
    struct update_features_request *request = wire_new(&admin->arena, update_features_request);
    wire_array(&admin->arena, &request->feature_updates, update_features_request_feature_update,
               (int32_t)updates.items.count);
    request->validate_only = dry;
    for (size_t i = 0; i < updates.items.count; i++) {
        request->feature_updates.items[i].feature = updates.items.items[i].name;
        request->feature_updates.items[i].max_version_level = updates.items.items[i].level;
        request->feature_updates.items[i].upgrade_type = strcmp(opts->action, "upgrade") == 0 ? UPGRADE
                                                         : opts_has(opts, "unsafe") ? UNSAFE_DOWNGRADE
                                                                                    : SAFE_DOWNGRADE;
    }
    const struct update_features_response *response =
        admin_ask(admin, ANY_BROKER, API_UPDATE_FEATURES, 2, request);
    struct str why = response->error_message;
    why = why.size > 0 ? why : str_of(kafka_error_name(response->error_code));
    for (size_t i = 0; i < updates.items.count; i++) {
        const struct feature_level *update = &updates.items.items[i];
        struct str level = disable ? STR("") : arena_printf(&admin->arena, " to %d", update->level);
        if (response->error_code)
            printf("%s %s %.*s%.*s. %.*s\n", dry ? "Can not" : "Could not", opts->action,
                   STR_ARG(update->name), STR_ARG(level), STR_ARG(why));
        else
            printf("%.*s %s %sd%.*s.\n", STR_ARG(update->name), dry ? "can be" : "was", opts->action,
                   STR_ARG(level));
    }
    if (response->error_code)
        fprintf(stderr, "%zu out of %zu operation(s) failed.\n", updates.items.count, updates.items.count);
    vec_free(&updates.items);
    return response->error_code != 0;
}

static int run(struct opts *opts)
{
    struct admin admin;
    int status = 0;
    if (strcmp(opts->action, "version-mapping") == 0 || strcmp(opts->action, "feature-dependencies") == 0) {
        if (*opts->action == 'v')
            release_print(opts);
        else
            print_dependencies(opts);
        return 0;
    }
    admin_open(&admin, opts);
    if (strcmp(opts->action, "describe") == 0)
        describe(&admin);
    else
        status = change(&admin);
    admin_close(&admin);
    return status;
}

const struct tool kafka_features = {
    .name = "kafka-features",
    .run = run,
    .help = "Show and change levels of features.",
    .flags = flags,
    .actions = "describe upgrade downgrade disable version-mapping feature-dependencies",
    .long_way = true};
