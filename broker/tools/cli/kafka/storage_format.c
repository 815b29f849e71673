/* storage_format.c - `kafka-storage format`: the operator's word that a new cluster may begin here, and how.
 */
#include "broker/core/cluster/kafka_metadata.h"
#include "broker/shell/locks.h"
#include "broker/shell/shell.h"
#include "broker/tools/cli/kafka/checkpoint.h"
#include "broker/tools/cli/kafka/storage.h"
#include "storage/log_dir.h"

#include <stdlib.h>
#include <unistd.h>

struct levels {
    VEC(struct feature_level) items; /* metadata.version, then the others by name. */
};

/* ---- with which features and users ---- */

static int metadata_version(const struct opts *opts)
{
    const char *release = opts_text(opts, "release-version"), *text;
    int level = release ? release_level(opts, release, false) : RELEASE_STABLE;
    for (int at = 0; (text = opts_next(opts, "feature", &at));) {
        struct feature_level feature = feature_level_read(opts, text);
        if (!str_is(feature.name, "metadata.version"))
            continue;
        if (release)
            opts_fail(opts,
                      "Use --release-version instead of --feature metadata.version=X to avoid ambiguity.");
        level = feature.level;
        if (!release_name(level))
            opts_fail(opts,
                      "No MetadataVersion with feature level %d. Valid feature levels are from %d to %d.",
                      level, RELEASE_FIRST, RELEASE_LATEST);
    }
    if (level > RELEASE_STABLE)
        opts_fail(opts, "metadata.version %s is not yet stable.", release_name(level));
    return level;
}

static int by_name(const void *a, const void *b)
{
    return strcmp(((const struct feature_level *)a)->name.data, ((const struct feature_level *)b)->name.data);
}

/* The level that was asked for; -1: none was. */
static int asked_level(const struct opts *opts, const struct release_feature *feature)
{
    const char *text;
    int level = -1;
    for (int at = 0; (text = opts_next(opts, "feature", &at));) {
        struct feature_level asked = feature_level_read(opts, text);
        if (!str_is(asked.name, feature->name))
            continue;
        if (asked.level < 0 || asked.level > feature->level)
            opts_fail(opts, "No feature:%s with feature level %d", feature->name, asked.level);
        level = asked.level;
    }
    return level;
}

static void check_names(const struct opts *opts)
{
    const char *text;
    for (int at = 0; (text = opts_next(opts, "feature", &at));) {
        struct str name = feature_level_read(opts, text).name;
        if (!release_feature(name) && !str_is(name, "metadata.version"))
            opts_fail(opts,
                      "Unsupported feature: %.*s. Supported features are: eligible.leader.replicas.version, "
                      "group.version, kraft.version, share.version, streams.version, transaction.version",
                      STR_ARG(name));
    }
}

static void choose_levels(const struct opts *opts, bool dynamic, struct levels *levels)
{
    int metadata = metadata_version(opts);
    check_names(opts);
    vec_push(&levels->items, ((struct feature_level){STR("metadata.version"), (int16_t)metadata}));
    for (const struct release_feature *feature = release_features; feature->name; feature++) {
        int level = asked_level(opts, feature);
        if (strcmp(feature->name, "kraft.version") == 0) { /* It stands in the first snapshot. */
            if (level >= 0 && level != dynamic)
                opts_fail(opts, "kraft.version is %d %s controller.quorum.voters; leave it out", dynamic,
                          dynamic ? "without" : "with");
            continue;
        }
        if (level > 0 && strcmp(feature->name, "eligible.leader.replicas.version") == 0 &&
            metadata < ELR_NEEDS)
            opts_fail(opts, "%s could not be set to %d because it depends on metadata.version level %d",
                      feature->name, level, ELR_NEEDS);
        level = level < 0 ? release_default(feature, metadata) : level;
        if (level)
            vec_push(&levels->items, ((struct feature_level){str_of(feature->name), (int16_t)level}));
    }
    qsort(levels->items.items + 1, levels->items.count - 1, sizeof *levels->items.items, by_name);
}

static void choose_users(struct storage *storage, int metadata, struct first_users *users)
{
    enum { SCRAM_NEEDS = 11 };
    const char *text;
    for (int at = 0; (text = opts_next(storage->opts, "add-scram", &at));) {
        if (metadata < SCRAM_NEEDS)
            opts_fail(storage->opts, "SCRAM is only supported in metadata.version %s or later.",
                      release_name(SCRAM_NEEDS));
        vec_push(&users->items, storage_read_user(storage, text));
    }
}

/* Kafka's prints salts and keys too. This line ends up in logs, whose readers could try passwords on them. */
static void print_records(const struct levels *levels, const struct first_users *users)
{
    printf("Bootstrap metadata: BootstrapMetadata(records=[");
    for (size_t i = 0; i < levels->items.count; i++)
        printf("%sApiMessageAndVersion(FeatureLevelRecord(name='%.*s', featureLevel=%d) at version 0)",
               i ? ", " : "", STR_ARG(levels->items.items[i].name), levels->items.items[i].level);
    for (size_t i = 0; i < users->items.count; i++) {
        const struct first_user *user = &users->items.items[i];
        printf(", ApiMessageAndVersion(UserScramCredentialRecord(name='%.*s', mechanism=%d, salt=[hidden], "
               "storedKey=[hidden], serverKey=[hidden], iterations=%d) at version 0)",
               STR_ARG(user->name), (int)user->mechanism, user->credential.rounds);
    }
    printf("], metadataVersionLevel=%d, source=format command)\n", levels->items.items[0].level);
}

/* ---- with which controllers ---- */

static void read_voter(const struct opts *opts, struct str item, struct first_voters *voters)
{
    struct first_voter voter = {0};
    const char *at = memchr(item.data, '@', (size_t)item.size), *end = item.data + item.size;
    struct str host = STR_NULL, id = {end - UUID_TEXT + 1, UUID_TEXT - 1};
    bool good = at && id.data - at > 2 && id.data[-1] == ':' && uuid_parse(id, &voter.directory) &&
                item_number((struct str){item.data, (int32_t)(at - item.data)}, &voter.place.id) &&
                item_split((struct str){at + 1, (int32_t)(id.data - at - 2)}, &host, &voter.place.port);
    if (!good || host.size >= HOST_MAX)
        opts_fail(opts, "--initial-controllers: '%.*s' is not ID@HOST:PORT:DIRECTORY-ID", STR_ARG(item));
    if (*host.data == '[')
        host = (struct str){host.data + 1, host.size - 2};
    snprintf(voter.place.host, sizeof voter.place.host, "%.*s", STR_ARG(host));
    vec_push(&voters->items, voter);
}

/* Yields the name of the listener on which they meet. */
static void choose_voters(const struct storage *storage, struct first_voters *voters, char listener[64])
{
    const struct opts *opts = storage->opts;
    struct roles roles = roles_parse(&storage->config);
    struct listeners listeners;
    struct buf why = {0};
    struct str item;
    const char *initial = opts_text(opts, "initial-controllers");
    bool alone = opts_has(opts, "standalone"),
         fixed = config_given(&storage->config, "controller.quorum.voters");
    if (alone + (initial != NULL) + opts_has(opts, "no-initial-controllers") > 1)
        opts_usage(
            opts, "only one of --standalone, --initial-controllers and --no-initial-controllers is possible");
    if (fixed && (alone || initial))
        opts_fail(opts,
                  "You cannot specify controller.quorum.voters and format the node with "
                  "--initial-controllers or --standalone. If you want to use dynamic quorum, please remove "
                  "controller.quorum.voters and specify controller.quorum.bootstrap.servers instead.");
    if (alone && !roles.controller)
        opts_fail(opts, "You can only use --standalone on a controller.");
    if (!fixed && roles.controller && !alone && !initial && !opts_has(opts, "no-initial-controllers"))
        opts_fail(opts,
                  "Because controller.quorum.voters is not set on this controller, you must specify one of "
                  "the following: --standalone, --initial-controllers, or --no-initial-controllers.");
    if (listeners_parse(&storage->config, roles, &listeners, &why))
        opts_fail(opts, "%.*s", (int)why.size, (char *)why.data);
    const char *names = config_text(&storage->config, "controller.listener.names");
    if (list_next(&names, &item))
        snprintf(listener, 64, "%.*s", STR_ARG(item));
    while (initial && list_next(&initial, &item))
        read_voter(opts, item, voters);
    if (opts_has(opts, "initial-controllers") && !voters->items.count)
        opts_fail(opts, "No voters given.");
    for (size_t i = 0; i < voters->items.count; i++)
        for (size_t other = 0; other < i; other++)
            if (voters->items.items[i].place.id == voters->items.items[other].place.id)
                opts_fail(opts, "Node id %d was specified more than once.", voters->items.items[i].place.id);
    if (alone) {
        const struct listener *own = &listeners.list[listeners.controller];
        struct first_voter self = {.place = {.port = own->advertised_port}, .directory = storage_new_id()};
        self.place.id = (int32_t)config_int(&storage->config, "node.id");
        snprintf(self.place.host, HOST_MAX, "%s", *own->advertised ? own->advertised : "localhost");
        vec_push(&voters->items, self);
    }
}

/* ---- on the disk ---- */

static void check_places(const struct storage *storage, const char *cluster, int32_t node)
{
    const struct opts *opts = storage->opts;
    const struct place *formatted = NULL;
    for (size_t i = 0; i < storage->places.count; i++) {
        const struct place *place = &storage->places.items[i];
        const char *its_cluster = props_get(&place->meta, "cluster.id", cluster);
        const char *its_node = props_get(&place->meta, "node.id", NULL);
        if (strcmp(its_cluster, cluster) != 0)
            opts_fail(opts, "Invalid cluster.id in: %s/meta.properties. Expected %s, but read %s",
                      place->path, cluster, its_cluster);
        if (its_node && atoi(its_node) != node)
            opts_fail(opts, "Invalid node.id in: %s/meta.properties. Expected %d, but read %s", place->path,
                      node, its_node);
        formatted = place->formatted ? place : formatted;
    }
    if (formatted && !opts_has(opts, "ignore-formatted"))
        opts_fail(
            opts,
            "Log directory %s is already formatted. Use --ignore-formatted to ignore this directory and "
            "format the others.",
            formatted->path);
}

static void write_file(const struct storage *storage, const char *dir, const char *name, struct buf *bytes)
{
    char path[SEGMENT_PATH_MAX + 64];
    snprintf(path, sizeof path, "%s/%s", dir, name);
    enum err err = shell_disk.ops->make_dir(&shell_disk, dir);
    err = err ? err : plog_write_safely(&shell_disk, path, bytes->data, bytes->size);
    if (err)
        opts_fail(storage->opts, "%s: %s", path, err_text(err));
    buf_free(bytes);
}

/* Last comes meta.properties, by which the directory is known as formatted. */
static void write_meta(const struct storage *storage, const char *path, struct uuid id, const char *cluster,
                       int32_t node)
{
    struct logger quiet = {0};
    struct log_dir *dir = NULL;
    struct buf why = {0};
    char old[SEGMENT_PATH_MAX + 32];
    snprintf(old, sizeof old, "%s/meta.properties", path);
    unlink(old); /* Of a node that was started before it had a cluster: its directory gets another id now. */
    enum err err = log_dir_open(&shell_disk, &quiet, path, node, id, &dir, &why);
    if (!err)
        err = log_dir_join(dir, cluster);
    if (err)
        opts_fail(storage->opts, "Error while writing meta.properties file %s: %s", path, err_text(err));
    log_dir_close(dir);
}

struct formatting {
    const struct storage *storage;
    const char *cluster;
    int32_t node;
    struct levels levels;
    struct first_users users;
    struct first_voters voters;
    char listener[64]; /* Where they meet. */
};

static void write_voters(const struct formatting *how, const struct place *place)
{
    char dir[SEGMENT_PATH_MAX + 32];
    struct buf bytes = {0};
    snprintf(dir, sizeof dir, "%s/__cluster_metadata-0", place->path);
    checkpoint_voters(&how->voters, how->listener, &bytes);
    write_file(how->storage, dir, "00000000000000000000-0000000000.checkpoint", &bytes);
}

static void format_place(const struct formatting *how, const struct place *place)
{
    const struct feature_level *levels = how->levels.items.items;
    const char *kind = "data directory";
    struct uuid id = storage_new_id();
    struct buf bytes = {0};
    bool metadata = strcmp(place->path, how->storage->metadata) == 0, dynamic = how->voters.items.count > 0;
    if (metadata)
        kind = dynamic ? "dynamic metadata directory" : "metadata directory";
    for (size_t i = 0; i < how->voters.items.count && metadata; i++)
        if (how->voters.items.items[i].place.id == how->node) {
            kind = "dynamic metadata voter directory";
            id = how->voters.items.items[i].directory;
        }
    printf("Formatting %s %s with metadata.version %s.\n", kind, place->path, release_name(levels->level));
    checkpoint_bootstrap(levels, how->levels.items.count, &how->users, &bytes);
    write_file(how->storage, place->path, "bootstrap.checkpoint", &bytes);
    if (metadata && dynamic)
        write_voters(how, place);
    write_meta(how->storage, place->path, id, how->cluster, how->node);
}

/* Before the first write, so that a refusal leaves every directory as it was. */
static void claim_places(const struct storage *storage)
{
    for (size_t i = 0; i < storage->places.count; i++) {
        const struct place *place = &storage->places.items[i];
        struct buf why = {0};
        if (!place->formatted &&
            (!lock_dir(place->path, &why) || kafka_metadata_refuse(&shell_disk, place->path, &why)))
            opts_fail(storage->opts, "%.*s", (int)why.size, (char *)why.data);
    }
}

void storage_format(struct storage *storage)
{
    struct formatting how = {.storage = storage, .node = (int32_t)config_int(&storage->config, "node.id")};
    bool done = false;
    opts_need(storage->opts, "cluster-id");
    how.cluster = opts_text(storage->opts, "cluster-id");
    if (!*how.cluster)
        opts_fail(storage->opts, "--cluster-id is empty; kafka-storage random-uuid makes one.");
    choose_voters(storage, &how.voters, how.listener);
    choose_levels(storage->opts, !config_given(&storage->config, "controller.quorum.voters"), &how.levels);
    choose_users(storage, how.levels.items.items[0].level, &how.users);
    check_places(storage, how.cluster, how.node);
    claim_places(storage);
    for (size_t i = 0; i < storage->places.count; i++) {
        if (storage->places.items[i].formatted)
            continue;
        if (!done)
            print_records(&how.levels, &how.users);
        format_place(&how, &storage->places.items[i]);
        done = true;
    }
    if (!done)
        puts("All of the log directories are already formatted.");
    vec_free(&how.users.items);
    vec_free(&how.voters.items);
    vec_free(&how.levels.items);
}
