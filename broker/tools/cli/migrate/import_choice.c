/* import_choice.c - reads this node's metadata and the controllers' plan files, and takes one; see
 * import_plan.h. */
#include "broker/tools/cli/migrate/import.h"

#include "broker/base/metadata/kraft_records.h"
#include "broker/shell/shell.h"
#include "common/minmax.h"
#include "storage/plog.h"

#include <stdlib.h>
#include <unistd.h>

static const char *plan_path(struct import *import, int32_t id)
{
    return arena_printf(&import->arena, "%s/controller-%d%s", import->plan_dir, id,
                        import->direction->plan_ending)
        .data;
}

/* ---- this node's own log ---- */

/* Cairn uses a voter's first endpoint; Kafka lists them in any order. */
static void put_own_listener_first(const struct import *import, struct voters_record *voters)
{
    const char *names = config_text(&import->config, "controller.listener.names");
    struct str first;
    if (!names || !list_next(&names, &first))
        return;
    char *name = mem_copy_str(first);
    for (int32_t i = 0; i < voters->voters.count; i++) {
        struct voters_record_endpoint *endpoints = voters->voters.items[i].endpoints.items;
        for (int32_t j = 1; j < voters->voters.items[i].endpoints.count; j++)
            if (str_is_any_case(endpoints[j].name, name))
                endpoints[0] = endpoints[j];
        if (voters->voters.items[i].endpoints.count > 1)
            voters->voters.items[i].endpoints.count = 1;
    }
    mem_free(name);
}

/* A static quorum records no directory ids. Cairn's first leader adds each voter's when it connects. */
struct voters_record *import_choice_static_voters(struct import *import)
{
    struct arena *arena = &import->arena;
    struct voters_record *voters = wire_new(arena, voters_record);
    struct quorum_server *servers = arena_zalloc(arena, QUORUM_SERVERS_MAX * sizeof *servers);
    struct buf why = {0};
    int count = 0;
    if (config_given(&import->config, "controller.quorum.voters") &&
        quorum_servers_parse(&import->config, servers, &count, &why)) {
        findings_refuse(&import->findings, "%.*s", BUF_ARG(why));
        count = 0;
    }
    buf_free(&why);
    wire_array(arena, &voters->voters, voters_record_voter, count);
    for (int i = 0; i < count; i++) {
        struct voters_record_voter *voter = &voters->voters.items[i];
        voter->voter_id = servers[i].id;
        voter->kraft_version_feature.max_supported_version = KRAFT_VERSION;
        wire_array(arena, &voter->endpoints, voters_record_endpoint, 1);
        voter->endpoints.items[0] = (struct voters_record_endpoint){
            STR("CONTROLLER"), str_of(servers[i].host), (uint16_t)servers[i].port};
    }
    return voters;
}

static const struct voters_record *voters_of(struct import *import, const struct kafka_metadata *metadata)
{
    struct cursor in = cursor_of(metadata->voters.data, metadata->voters.size);
    void *voters;
    if (metadata->voters.size == 0 || wire_decode(&voters_record_message, 0, &in, &import->arena, &voters))
        return import_choice_static_voters(import);
    put_own_listener_first(import, voters);
    return voters;
}

static const char *metadata_dir(struct import *import)
{
    const char *dir = NULL;
    for (size_t i = 0; i < import->dirs.count; i++)
        if (import->dirs.items[i].has_metadata)
            dir = arena_printf(&import->arena, "%s/" METADATA_PARTITION, import->dirs.items[i].source).data;
    verify(dir != NULL);
    return dir;
}

void import_choice_read_kafka(struct import *import, const char *dir, struct findings *findings,
                              struct import_plan *own)
{
    struct kafka_metadata metadata;
    struct buf why = {0};
    kafka_metadata_init(&metadata);
    enum err err = access(dir, F_OK) == 0 ? import_log_read(&metadata, &shell_disk, dir, &why) : OK;
    const struct voters_record *voters = err ? NULL : voters_of(import, &metadata);
    if (err) {
        findings_refuse(findings, "%.*s%s", BUF_ARG(why),
                        err == ERR_CORRUPT
                            ? ". If other controllers have intact logs, start Kafka to repair this one, or "
                              "see --lost-controller in docs/data/migrating.md"
                            : "");
    } else if (voters->voters.count <= 0 || voters->voters.count > QUORUM_SERVERS_MAX) {
        findings_refuse(findings,
                        "neither %s nor controller.quorum.voters names the voters of the quorum (at most %d)",
                        dir, QUORUM_SERVERS_MAX);
    } else {
        import_review(&metadata, import->cluster_id, findings);
        import_plan_make(own, import->node_id, &metadata, voters, findings);
    }
    kafka_metadata_deinit(&metadata);
    buf_free(&why);
}

bool import_choice_save(struct import *import)
{
    struct buf bytes = {0};
    const char *path = plan_path(import, import->node_id);
    import_plan_encode(&import->plan, &bytes);
    enum err err = shell_disk.ops->make_dir(&shell_disk, import->plan_dir);
    if (!err)
        err = plog_write_safely(&shell_disk, path, bytes.data, bytes.size);
    buf_free(&bytes);
    import->plan_file = err ? NULL : path;
    return !err || import_failed(import, "write", path);
}

/* ---- the plan files ---- */

struct choice {
    struct import *import;
    VEC(struct import_plan) plans; /* Of controllers that are not lost. */
};

static bool is_lost(const struct import *import, int32_t id)
{
    const char *value;
    for (int at = 0; (value = arg_next(import->args, "--lost-controller", &at));)
        if (strtoll(value, NULL, 10) == id)
            return true;
    return false;
}

static struct import_plan *plan_of(const struct choice *choice, int32_t id)
{
    for (size_t i = 0; i < choice->plans.count; i++)
        if (choice->plans.items[i].node_id == id)
            return &choice->plans.items[i];
    return NULL;
}

static void read_plan(void *context, const char *name)
{
    struct choice *choice = context;
    struct import *import = choice->import;
    const char *path = arena_printf(&import->arena, "%s/%s", import->plan_dir, name).data;
    struct import_plan plan = {0};
    struct buf bytes = {0};
    if (strncmp(name, "controller-", strlen("controller-")) != 0 ||
        !text_ends_with(name, import->direction->plan_ending))
        return;
    enum err err = plog_read_file(&shell_disk, path, &bytes);
    if (err) {
        import_failed(import, "read", path);
    } else if ((err = import_plan_decode(&plan, &bytes))) {
        findings_refuse(&import->findings, "%s %s", path,
                        err == ERR_UNSUPPORTED
                            ? "was written by a newer Cairn. Use the same version on all nodes"
                            : "is corrupt or incomplete. Copy it from its controller again");
    } else if (strcmp(plan.image->cluster_id, import->cluster_id) != 0) {
        findings_refuse(&import->findings, "%s is of cluster %s, but this node is of cluster %s", path,
                        plan.image->cluster_id, import->cluster_id);
    } else if (strcmp(path, plan_path(import, plan.node_id)) != 0) {
        findings_refuse(&import->findings,
                        "%s is the plan file of controller %d. Keep the names of the files", path,
                        plan.node_id);
    } else if (!is_lost(import, plan.node_id)) {
        vec_push(&choice->plans, plan);
        plan = (struct import_plan){0};
    }
    import_plan_free(&plan);
    buf_free(&bytes);
}

/* `among` NULL: of all. */
static struct import_plan *newest(const struct choice *choice, const struct import_plan *among)
{
    struct import_plan *best = NULL;
    for (size_t i = 0; i < choice->plans.count; i++) {
        struct import_plan *plan = &choice->plans.items[i];
        if ((!among || import_plan_has_voter(among, plan->node_id)) &&
            (!best || import_plan_is_newer(plan, best)))
            best = plan;
    }
    return best;
}

static void ask_for_plans(struct import *import, const char *controllers)
{
    const char *dir = import->plan_dir ? import->plan_dir : "plan";
    findings_refuse(&import->findings,
                    "all nodes must start from the same metadata, and the plan files of these controllers "
                    "are missing: %s\n"
                    "  1. Stop all %s nodes. Then, on each controller:\n"
                    "       cairn %s %s --plan %s\n"
                    "  2. Copy every controller's %s/controller-ID%s into %s/ on every node.\n"
                    "  3. On each node:\n"
                    "       cairn %s %s --plan %s --to %s",
                    controllers, import->direction->source, import->direction->command, import->file, dir,
                    dir, import->direction->plan_ending, dir, import->direction->command, import->file, dir,
                    arg_text(import->args, "--to", "NEW_DIR"));
}

/* Are the files of all voters of `plan` there, but for a minority that is lost? */
static bool is_complete(const struct choice *choice, const struct import_plan *plan)
{
    struct import *import = choice->import;
    struct buf missing = {0};
    int32_t lost = 0;
    for (int32_t i = 0; i < plan->voter_count; i++) {
        lost += is_lost(import, plan->voters[i]);
        if (!is_lost(import, plan->voters[i]) && !plan_of(choice, plan->voters[i]))
            buf_printf(&missing, "%s%d", missing.size ? ", " : "", plan->voters[i]);
    }
    bool complete = missing.size == 0 && 2 * lost < plan->voter_count;
    if (2 * lost >= plan->voter_count)
        findings_refuse(&import->findings,
                        "--lost-controller: without %d of the %d voters, committed metadata may be "
                        "missing. The %s needs a majority of them",
                        lost, plan->voter_count, import->direction->command);
    else if (!complete)
        ask_for_plans(import, arena_printf(&import->arena, "%.*s", BUF_ARG(missing)).data);
    buf_free(&missing);
    return complete;
}

static void refuse_stale(struct import *import)
{
    findings_refuse(
        &import->findings,
        "the plan files in %s do not match this node's metadata log: %s has run since they were written. "
        "Delete them on all nodes, write them again on all controllers, and repeat the %s on all nodes",
        import->plan_dir, import->direction->source, import->direction->command);
}

/* The leader of `epoch` had the votes of a majority, whose files show that unless they are older. */
static bool has_seen_election(const struct choice *choice, const struct import_plan *plan, int32_t epoch)
{
    struct import *import = choice->import;
    struct buf behind = {0};
    int32_t count = 0;
    for (int32_t i = 0; i < plan->voter_count; i++) {
        const struct import_plan *voter = plan_of(choice, plan->voters[i]); /* A lost one may have voted. */
        if (voter && voter->quorum_epoch < epoch)
            buf_printf(&behind, "%s%d", count++ ? ", " : "", voter->node_id);
    }
    bool seen = 2 * count < plan->voter_count;
    if (!seen)
        findings_refuse(&import->findings,
                        "the plan files of these controllers are from before the election of epoch %d: %.*s. "
                        "If %s has run since they were written, write them again; if not, run it until these "
                        "controllers have caught up. Then copy the new files to all nodes, and repeat the %s "
                        "on all nodes",
                        epoch, BUF_ARG(behind), import->direction->source, import->direction->command);
    buf_free(&behind);
    return seen;
}

/* NULL, and a refusal: there is none. `own` may be empty. */
static struct import_plan *choose(struct choice *choice, const struct import_plan *own)
{
    struct import *import = choice->import;
    struct import_plan *latest = newest(choice, NULL);
    if (!latest && !own->image)
        ask_for_plans(import, "all");
    if (!(latest || own->image) || !is_complete(choice, latest ? latest : own))
        return NULL;
    struct import_plan *best = newest(choice, latest);
    verify(best && choice->plans.items); /* A majority of the voters has a plan. */
    if (!is_complete(choice, best) || !has_seen_election(choice, best, max_of(own->epoch, best->epoch)))
        return NULL;
    for (size_t i = 0; i < choice->plans.count; i++)
        if (choice->plans.items[i].quorum_epoch > best->quorum_epoch)
            best->quorum_epoch = choice->plans.items[i].quorum_epoch;
    if (own->epoch > best->quorum_epoch) {
        refuse_stale(import);
        return NULL;
    }
    return best;
}

static void choice_free(struct choice *choice)
{
    for (size_t i = 0; i < choice->plans.count; i++)
        import_plan_free(&choice->plans.items[i]);
    vec_free(&choice->plans);
}

/* If this controller's earlier file is out of date, those beside it may be too, and cannot show it. */
static void check_earlier_files(struct import *import, const struct import_plan *own)
{
    struct choice choice = {.import = import};
    struct findings kept = import->findings;
    import->findings = (struct findings){0}; /* Files that cannot be read are refused with --to. */
    enum err err = shell_disk.ops->list(&shell_disk, import->plan_dir, read_plan, &choice);
    findings_free(&import->findings);
    import->findings = kept;
    const struct import_plan *saved = err ? NULL : plan_of(&choice, import->node_id);
    if (saved && choice.plans.count > 1 && (saved->offset != own->offset || saved->epoch != own->epoch))
        refuse_stale(import);
    choice_free(&choice);
}

/* Consumes `own`. */
static void choose_among_files(struct import *import, struct import_plan *own)
{
    struct choice choice = {.import = import};
    size_t refusals = import->findings.refusals.count;
    if (import->plan_dir && shell_disk.ops->list(&shell_disk, import->plan_dir, read_plan, &choice))
        import_failed(import, "list", import->plan_dir);
    const struct import_plan *saved = plan_of(&choice, import->node_id);
    if (saved && own->image && (saved->offset != own->offset || saved->epoch != own->epoch))
        refuse_stale(import);
    if (!saved && own->image && import->roles.controller && !is_lost(import, import->node_id)) {
        vec_push(&choice.plans, *own);
        *own = (struct import_plan){0};
    }
    struct import_plan *best = import->findings.refusals.count == refusals ? choose(&choice, own) : NULL;
    if (!best && import->dry_run) /* It goes on to list what this node's own log has. */
        best = own->image ? own : plan_of(&choice, import->node_id);
    if (best) {
        import->plan = *best;
        *best = (struct import_plan){0};
    }
    choice_free(&choice);
    import_plan_free(own);
}

void import_choice_make(struct import *import)
{
    struct import_plan own = {0};
    struct findings found = {0};
    import->direction->read_own(import, metadata_dir(import), &found, &own);
    /* With plan files, the log of a broker or of a lost controller does not count: it may be stale or
     * corrupt. */
    bool counts = (import->roles.controller && !is_lost(import, import->node_id)) || !import->plan_dir ||
                  !import->has_target;
    for (size_t i = 0; counts && i < found.refusals.count; i++)
        findings_refuse(&import->findings, "%s", found.refusals.items[i]);
    findings_free(&found);
    if (!import->has_target && import->plan_dir) {
        import_target_is_outside(import, import_resolve(&import->arena, import->plan_dir));
        if (!import->roles.controller)
            findings_refuse(&import->findings,
                            "only controllers write plan files. On this broker, add --to NEW_DIR once "
                            "%s has the files of all controllers",
                            import->plan_dir);
        else if (own.image)
            check_earlier_files(import, &own);
    }
    if (!import->has_target)
        import->plan = own;
    else if (own.image || !counts)
        choose_among_files(import, &own);
    if (import->plan.image && import->plan.offset == 0 &&
        (import->has_target || import->plan.voter_count == 1))
        findings_refuse(&import->findings, "the metadata log is empty: Kafka has never run on these "
                                           "directories, so there is nothing to import");
}
