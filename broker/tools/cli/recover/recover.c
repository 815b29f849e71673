/* recover.c - see recover.h. */
#define _GNU_SOURCE
#include "broker/tools/cli/recover/recover.h"

#include "broker/base/metadata/tiers.h"
#include "broker/core/quorum/quorum.h"
#include "broker/core/safety/committed_batch.h"
#include "broker/core/safety/recovered.h"
#include "broker/shell/shell.h"
#include "broker/tools/cli/cli.h"
#include "broker/tools/cli/restore/restore.h"
#include "common/minmax.h"

#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <signal.h>
#include <sys/file.h>
#include <unistd.h>

static const char *join(struct recover *run, const char *dir, const char *name)
{
    return arena_printf(&run->node.arena, "%s/%s", dir, name).data;
}

/* ---- checks ---- */

/* The descriptor stays open, as the lock against a second run. */
static bool open_node(struct recover *run)
{
    struct import *node = &run->node;
    struct buf why = {0};
    if (restore_read_configs(node, &why) == OK && !config_given(&node->config, "node.id"))
        buf_printf(&why, "%s has no node.id. Name the file that the node is started with", node->file);
    if (why.size)
        findings_refuse(&node->findings, "%.*s", BUF_ARG(why));
    buf_free(&why);
    if (node->findings.refusals.count)
        return false;

    node->node_id = (int32_t)config_int(&node->config, "node.id");
    node->roles = roles_parse(&node->config);
    if (!import_source_open(node) || node->findings.refusals.count)
        return false;

    for (size_t i = 0; i < node->dirs.count; i++)
        if (node->dirs.items[i].has_metadata)
            run->dir = &node->dirs.items[i];
    run->metadata = join(run, run->dir->source, METADATA_PARTITION);

    const char *path = join(run, run->dir->source, "meta.properties");
    const char *given = config_given(&node->config, "cluster.id");
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0 || fstat(fd, &run->owner) != 0)
        return import_failed(node, "read", path);
    if (flock(fd, LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK)
        findings_refuse(&node->findings, "another recovery is using %s. Wait for it to end",
                        run->dir->source);
    if (given && strcmp(given, node->cluster_id) != 0)
        findings_refuse(&node->findings, "%s has cluster id %s, but cluster.id is %s. Check log.dirs", path,
                        node->cluster_id, given);
    return node->findings.refusals.count == 0;
}

static bool is_outdated(struct recover *run)
{
    return access(join(run, run->metadata, RECOVERED_FILE), F_OK) == 0;
}

static struct uuid own_directory(const struct recover *run)
{
    return uuid_is_zero(run->dir->quorum_id) ? run->dir->id : run->dir->quorum_id;
}

static bool is_only_voter(const struct recover *run)
{
    const struct export_voter *self = export_state_voter(&run->state, run->node.node_id);
    return run->state.voters.count == 1 && self && uuid_eq(self->directory, own_directory(run));
}

static void note_former_voters(struct recover *run)
{
    run->request.lost_ids = run->lost_ids;
    for (size_t i = 0; i < run->state.voters.count && i < QUORUM_SERVERS_MAX; i++) {
        const struct quorum_server *place = &run->state.voters.items[i].place;
        if (place->id == run->node.node_id)
            continue;
        vec_push(&run->former, *place);
        run->lost_ids[run->request.lost_count++] = place->id;
    }
}

static const char *stray_path(struct recover *run, int64_t wall_ms)
{
    return arena_printf(&run->node.arena, "%s.%032llx-stray", run->metadata, (unsigned long long)wall_ms)
        .data;
}

/* It deletes nothing, since the node may have fetched metadata meanwhile. */
static const char *undo_command(struct recover *run, const char *aside)
{
    return arena_printf(&run->node.arena, "mv -T '%s' '%s' && mv -T '%s' '%s'", run->metadata,
                        stray_path(run, restore_wall_ms() + 1), aside, run->metadata)
        .data;
}

/* The names of the directories sort by time. */
static void refuse_with_undo(struct recover *run)
{
    glob_t found = {0};
    if (glob(arena_printf(&run->node.arena, "%s.*-stray", run->metadata).data, 0, NULL, &found) == 0)
        findings_refuse(&run->node.findings,
                        "this node has earlier metadata that was set aside. If no node has newer, put it "
                        "back: %s",
                        undo_command(run, found.gl_pathv[found.gl_pathc - 1]));
    globfree(&found);
}

static bool check_metadata(struct recover *run, enum err err)
{
    const struct image *image = run->state.image;
    const char *fault = NULL;
    if (err == ERR_UNSUPPORTED)
        fault = "has metadata of another version or of Apache Kafka";
    else if (err == ERR_CORRUPT || run->state.is_partial)
        fault = "is corrupt or incomplete";
    else if (err && err != ERR_MISSING)
        fault = arena_printf(&run->node.arena, "cannot be read (%s)", err_text(err)).data;
    else if (!image->cluster_id || run->state.voters.count == 0)
        fault = "has no cluster metadata";
    else if (strcmp(image->cluster_id, run->node.cluster_id) != 0)
        fault = "has the metadata of another cluster than meta.properties";

    if (!fault)
        return true;

    findings_refuse(&run->node.findings,
                    "%s %s, so the quorum cannot be recovered from it. Run the command on another "
                    "controller, or on a broker",
                    run->metadata, fault);
    refuse_with_undo(run);
    return false;
}

/* ---- writes ---- */

static bool sync_parent(struct recover *run, const char *path)
{
    return plog_sync_parent(&shell_disk, path) == OK || import_failed(&run->node, "sync", path);
}

/* The owner itself may not be in the group. */
static bool give_to_owner(const struct recover *run, const char *path)
{
    return lchown(path, run->owner.st_uid, run->owner.st_gid) == 0 || geteuid() == run->owner.st_uid;
}

/* The file has the node's owner before it has its name. */
static bool write_file(struct recover *run, const char *dir, const char *name, const struct buf *bytes)
{
    const char *part = join(run, dir, "recovery.checkpoint.part"), *path = join(run, dir, name);
    unlink(part);
    int fd = open(part, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, S_IRUSR | S_IWUSR);
    FILE *file = fd < 0 ? NULL : fdopen(fd, "w");

    bool is_written = file && fwrite(bytes->data, 1, bytes->size, file) == bytes->size && fflush(file) == 0 &&
                      give_to_owner(run, part) && fsync(fd) == 0 && rename(part, path) == 0;
    if (!is_written) {
        import_failed(&run->node, "write", path);
        unlink(part);
    }
    if (file)
        fclose(file);
    return is_written && sync_parent(run, path);
}

static bool write_state(struct recover *run, const char *dir, struct raft_durable durable)
{
    durable.leader_id = durable.voted_id = -1;
    struct buf text = quorum_state_text(&(struct raft){.durable = durable}, 0);
    bool is_written = write_file(run, dir, "quorum-state", &text);
    buf_free(&text);
    return is_written;
}

static bool remove_file(struct recover *run, const char *path)
{
    if (unlink(path) == 0)
        return sync_parent(run, path);
    return errno == ENOENT || import_failed(&run->node, "delete", path);
}

/* They name batches of a log that has ended. The formation marker stays, since the cluster still exists. */
static bool remove_committed_batches(struct recover *run)
{
    const char *marker = config_given(&run->node.config, "controller.quorum.formation.marker.file");
    bool is_removed = remove_file(run, join(run, run->metadata, COMMITTED_BATCH_FILE));
    for (size_t i = 0; is_removed && i < run->node.dirs.count; i++)
        is_removed = remove_file(run, join(run, run->node.dirs.items[i].source, COMMITTED_BATCH_FILE));

    if (is_removed && marker && *marker && run->node.roles.controller)
        return remove_file(run, arena_printf(&run->node.arena, "%s." COMMITTED_BATCH_FILE, marker).data);
    return is_removed;
}

/* ---- the recovery ---- */

/* A broker offers its metadata to the first voter, which is taken for lost like the others. */
static bool write_snapshot(struct recover *run)
{
    struct import *node = &run->node;
    struct uuid directory = own_directory(run);
    const struct export_voter *known = export_state_voter(&run->state, node->node_id);
    if (!node->roles.controller) {
        known = &run->state.voters.items[known == run->state.voters.items && run->state.voters.count > 1];
        directory = known->directory;
    }
    if (known && known->place.port)
        run->voter = known->place;

    run->request.now_ms = restore_wall_ms();
    run->request.survivor_id = node->node_id;
    run->request.voter_id = run->voter.id;
    run->request.quorum_epoch = run->state.quorum_epoch;
    if (run->is_repeated)
        return true;

    struct image *image = recovery_make_image(run->state.image, &run->request);
    if (!image) {
        findings_refuse(&node->findings, "the epochs or offsets of %s are used up", run->metadata);
        return false;
    }

    struct buf bytes = {0};
    run->made = image_recovery(image);
    recovered_encode(image, &run->voter, directory, &bytes);
    struct str name =
        arena_printf(&node->arena, "%020lld-%010d.checkpoint", (long long)image->next_offset, image->epoch);
    bool is_written = node->dry_run || write_file(run, run->metadata, name.data, &bytes);
    buf_free(&bytes);
    image_free(image);
    return is_written;
}

static bool recover(struct recover *run)
{
    run->made = image_recovery(run->state.image);
    bool is_unused =
        run->made.survivor_id == run->node.node_id && run->made.offset == run->state.image->next_offset;
    bool was_outdated = is_outdated(run);
    run->is_repeated = run->made.ms && !was_outdated && (is_unused || is_only_voter(run));

    note_former_voters(run);
    if (!recover_probe(run) || !write_snapshot(run))
        return false;
    if (run->node.dry_run || (run->is_repeated && !is_unused))
        return true;

    int32_t epoch = max_of(run->made.epoch, run->state.quorum_epoch);
    return write_state(run, run->metadata, (struct raft_durable){.epoch = epoch}) &&
           remove_committed_batches(run) && remove_file(run, join(run, run->metadata, RECOVERED_FILE));
}

/* ---- --join ---- */

static bool check_cause(struct recover *run, enum err err)
{
    struct import *node = &run->node;
    const struct image *image = run->state.image;
    if (access(join(run, run->metadata, "second-cluster"), F_OK) == 0) {
        findings_refuse(&node->findings,
                        "node %d has formed a second cluster, so it cannot join with these directories. "
                        "Start it with empty ones, while the recovered node runs",
                        node->node_id);
        return false;
    }

    bool is_intact = !err && !run->state.is_partial && image->next_offset > 0;
    if (!is_intact || is_outdated(run))
        return true;

    bool is_alone = image->brokers.count <= (size_t)(image_broker(image, node->node_id) != NULL);
    if (is_only_voter(run) && (is_alone || image_recovery(image).ms)) {
        findings_refuse(&node->findings, "node %d is the only voter, so it has no quorum to join. Start it",
                        node->node_id);
        return false;
    }

    note_former_voters(run);
    return recover_probe(run);
}

static bool keep_tier_state(struct recover *run, const struct topic *topic, int32_t index)
{
    struct tier_state state = image_tier_state(run->state.image, str_of(topic->name), index);
    if (tier_segment_count(&state) == 0)
        return true;

    struct buf text = {0};
    bool is_kept = true;
    tier_state_print(&state, &text);
    for (size_t i = 0; is_kept && i < run->node.dirs.count; i++) {
        struct str dir =
            arena_printf(&run->node.arena, "%s/%s-%d", run->node.dirs.items[i].source, topic->name, index);
        if (access(dir.data, F_OK) == 0)
            is_kept = write_file(run, dir.data, RECOVERY_TIER_FILE, &text);
    }
    buf_free(&text);
    return is_kept;
}

static bool keep_tier_states(struct recover *run)
{
    const struct topic *topic;
    for (size_t at = 0; map_next(&run->state.image->topics_by_id, &at, &topic);)
        for (int32_t i = 0; i < topic->partition_count; i++)
            if (!keep_tier_state(run, topic, i))
                return false;
    return true;
}

/* The node goes on as one whose metadata was corrupt: it votes for nobody until it has caught up. */
static bool set_aside(struct recover *run, enum err err)
{
    struct import *node = &run->node;
    if (err != ERR_MISSING && (err || run->state.image->next_offset > 0))
        run->aside = stray_path(run, restore_wall_ms());
    if (run->aside && !is_outdated(run))
        run->undo = undo_command(run, run->aside);
    if (node->dry_run)
        return true;

    if (!keep_tier_states(run))
        return false;
    if (run->aside && rename(run->metadata, run->aside) != 0)
        return import_failed(node, "rename", run->metadata);
    if ((mkdir(run->metadata, S_IRWXU) != 0 && errno != EEXIST) || !give_to_owner(run, run->metadata))
        return import_failed(node, "create", run->metadata);

    const struct raft_durable forgotten = {
        .epoch = 1, .lost_records = true, .lost_vote = node->roles.controller};
    return sync_parent(run, run->metadata) && write_state(run, run->metadata, forgotten) &&
           remove_committed_batches(run);
}

int cli_quorum_recover(const struct args *args)
{
    static const struct import_direction direction = {.command = "command", .source = "Cairn"};
    static struct recover run; /* The probe's keys and logins refer to its config until the process ends. */
    run.node = (struct import){.direction = &direction,
                               .args = args,
                               .file = arg_operand(args, &(int){0}),
                               .dry_run = arg_flag(args, "--dry-run")};
    run.joins = arg_flag(args, "--join");
    signal(SIGXFSZ, SIG_IGN); /* The write fails instead, and is reported. */
    signal(SIGPIPE, SIG_IGN);

    bool is_done = open_node(&run);
    if (is_done) {
        struct buf why = {0};
        enum err err = export_state_read(&shell_disk, run.metadata, &run.state, &why);
        buf_free(&why);
        is_done = run.joins ? check_cause(&run, err) && set_aside(&run, err)
                            : check_metadata(&run, err) && recover(&run);
    }

    verify(is_done == (run.node.findings.refusals.count == 0));
    if (is_done)
        recover_report(&run);
    import_report_print_list(stderr, "cairn: ", &run.node.findings.refusals);
    return is_done ? 0 : 1;
}
