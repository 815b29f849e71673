/*
 * restore_plan.c - how all nodes come to use the same plan; see restore.h.
 *
 *     restores/VOTERS/ROUND.claim-NODE   the node is about to write the plan
 *     restores/VOTERS/ROUND.plan
 *     restores/VOTERS/ROUND.used-NODE    the node's directories were made from it
 *
 * VOTERS is a hash of controller.quorum.voters, and ROUND counts the restores onto them.
 *
 * A drill keeps these in the directory of --plan. Without one, each node makes the plan by itself.
 *
 * ONE PLAN A ROUND, without conditional writes: a node writes its claim, lists, and writes the plan only if
 * there is no other claim. Of two nodes at least one sees the other's; it withdraws its own and tries again.
 */
#define _GNU_SOURCE
#include "broker/base/metadata/drill.h"
#include "broker/services/checkpoint/encryption.h"
#include "broker/shell/store/store.h"
#include "broker/tools/cli/restore/restore.h"
#include "common/siphash.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/random.h>
#include <unistd.h>

enum { CLAIM_TRIES = 40, CLAIM_PAUSE_MS = 500 };

static uint64_t random_number(void)
{
    uint64_t number;
    verify(getrandom(&number, sizeof number, 0) == (ssize_t)sizeof number);
    return number;
}

/* ---- the objects ---- */

struct rounds {
    const struct restore_command *restore;
    int64_t latest, plan_size; /* That has a plan; 0: none. */
    int64_t used;              /* The latest that this node has used. */
    int64_t claimed;           /* The latest that another node claims... */
    long claimant;             /* ...and that node. */
};

static void name_plans(struct restore_command *restore)
{
    static const uint64_t no_secret[2];
    struct buf text = {0};
    uint64_t hash[2];
    for (int32_t i = 0; i < restore->core.voters->voters.count; i++) {
        const struct voters_record_voter *voter = &restore->core.voters->voters.items[i];
        buf_printf(&text, "%d@%.*s:%d,", voter->voter_id, STR_ARG(voter->endpoints.items->host),
                   voter->endpoints.items->port);
    }
    siphash128(no_secret, text.data, text.size, hash);
    snprintf(restore->plans, sizeof restore->plans, "restores/%016llx/", (unsigned long long)hash[0]);
    buf_free(&text);
}

/* With `ending` "plan" the key has no node. */
static const char *key_of(struct restore_command *restore, int64_t round, const char *ending)
{
    struct arena *arena = &restore->node.arena;
    const char *node =
        strcmp(ending, "plan") == 0 ? "" : arena_printf(arena, "-%d", restore->node.node_id).data;
    return arena_printf(arena, "%s%010lld.%s%s", restore->plans, (long long)round, ending, node).data;
}

static bool note_object(void *context, const struct store_object *object)
{
    struct rounds *rounds = context;
    char *ending;
    int64_t round = strtoll(object->key + strlen(rounds->restore->plans), &ending, 10);
    const char *dash = strchr(ending, '-');
    long node = dash ? strtol(dash + 1, NULL, 10) : -1;
    bool is_own = node == rounds->restore->node.node_id;
    if (round <= 0 || round > INT32_MAX)
        return true;
    if (strcmp(ending, ".plan") == 0) {
        rounds->latest = round;
        rounds->plan_size = object->size;
    } else if (strncmp(ending, ".used-", strlen(".used-")) == 0 && is_own) {
        rounds->used = round;
    } else if (strncmp(ending, ".claim-", strlen(".claim-")) == 0 && !is_own) {
        rounds->claimed = round;
        rounds->claimant = node;
    }
    return true;
}

static bool finish_request(struct restore_command *restore, enum err err, struct buf *why)
{
    if (err && restore->core.options.drill)
        findings_refuse(&restore->node.findings, "cannot use the directory of --plan: %.*s", BUF_ARG(*why));
    else if (err)
        restore_store_failed(&restore->core, err, why);

    buf_free(why);
    return !err;
}

static bool list_rounds(struct restore_command *restore, struct rounds *rounds)
{
    struct buf why = {0};
    *rounds = (struct rounds){.restore = restore};
    return finish_request(
        restore,
        restore->plan_store->ops->list(restore->plan_store, restore->plans, "", note_object, rounds, &why),
        &why);
}

static bool put_object(struct restore_command *restore, const char *key, const struct buf *bytes)
{
    struct buf why = {0};
    return finish_request(restore, checkpoint_put(restore->plan_store, key, bytes, &why), &why);
}

static bool put_note(struct restore_command *restore, const char *ending)
{
    struct buf text = {0};
    buf_printf(&text, "%lld\n", (long long)restore->core.now_ms);
    bool good = put_object(restore, key_of(restore, restore->round, ending), &text);
    buf_free(&text);
    return good;
}

static bool put_plan(struct restore_command *restore)
{
    const char *name = key_of(restore, restore->round, "plan");
    const char *key = encryption_key_of(&restore->node.config);
    struct buf bytes = {0};
    buf_put(&bytes, restore->core.plan.bytes.data, restore->core.plan.bytes.size);
    if (key)
        encryption_apply(&encrypted_plan, key, name, &bytes);

    bool good = put_object(restore, name, &bytes);
    buf_free(&bytes);
    return good;
}

bool restore_plan_mark_used(struct restore_command *restore)
{
    return !restore->plan_store || put_note(restore, "used");
}

static bool read_plan(struct restore_command *restore, const struct rounds *rounds)
{
    struct buf why = {0};
    const char *key = key_of(restore, rounds->latest, "plan");
    restore_plan_free(&restore->core.plan);
    restore->round = rounds->latest;
    restore->joined = true;
    enum err err = checkpoint_get(restore->plan_store, &(struct store_object){key, rounds->plan_size},
                                  &restore->core.plan.bytes, &why);
    if (!err && encryption_is_applied(&encrypted_plan, &restore->core.plan.bytes)) {
        err = encryption_remove(&encrypted_plan, &restore->node.config, key, &restore->core.plan.bytes, &why);
        if (err)
            buf_printf(
                &why,
                ". If this plan is of an earlier restore, it is not needed: delete all objects under %s",
                restore->plans);
    }
    if (!err && (err = restore_plan_decode(&restore->core.plan)))
        buf_printf(&why, "the plan %s is %s; delete that object and restore every node again", key,
                   err == ERR_UNSUPPORTED ? "of a later version of Cairn" : "damaged");
    return finish_request(restore, err, &why);
}

/* ---- a new plan ---- */

static bool make_plan(struct restore_command *restore)
{
    struct restore_source source = {0};
    struct restore_draft draft = {0};
    restore->core.last_generation = restore->core.plan.generation;
    restore_plan_free(&restore->core.plan);
    restore->joined = false;
    restore->core.generation = restore->plan_store ? random_number() : 0;

    bool good =
        restore_draft_make(&restore->core, &source, &draft) && restore_plan_make(&restore->core, &draft);
    restore_draft_free(&draft);
    restore_source_free(&source);
    return good;
}

/* Afterwards restore->core.plan is the round's, whichever node has made it. */
static bool publish_plan(struct restore_command *restore)
{
    const char *claim = key_of(restore, restore->round, "claim");
    struct rounds rounds = {0};
    for (int i = 0; i < CLAIM_TRIES; i++) {
        struct buf why = {0};
        if (!put_note(restore, "claim") || !list_rounds(restore, &rounds))
            return false;
        if (rounds.latest >= restore->round)
            return read_plan(restore, &rounds);
        if (rounds.claimed < restore->round)
            return put_plan(restore);
        if (!finish_request(restore, restore->plan_store->ops->remove(restore->plan_store, &claim, 1, &why),
                            &why))
            return false;
        usleep((useconds_t)(random_number() % CLAIM_PAUSE_MS) * 1000);
    }
    findings_refuse(
        &restore->node.findings,
        "a restore on node %ld has begun to write the plan and has not finished. Run the restore on "
        "that node first, or delete the object %s%010lld.claim-%ld",
        rounds.claimant, restore->plans, (long long)restore->round, rounds.claimant);
    return false;
}

/* ---- an earlier plan ---- */

/* Otherwise another node may be using the plan at this moment, so only --new replaces it. */
static bool is_only_node(const struct restore_command *restore)
{
    const struct image *image = restore->core.plan.metadata.image;
    return restore->core.voters->voters.count == 1 &&
           restore->core.voters->voters.items->voter_id == restore->node.node_id &&
           image->brokers.count == 1 && image_broker(image, restore->node.node_id);
}

static void warn_of_old_plan(struct restore_command *restore, int64_t missed_ms)
{
    struct str text = arena_printf(
        &restore->node.arena,
        "the source has written checkpoints for %lld s since this plan was made, and the records of that "
        "time "
        "are not restored. To restore them, begin again with empty directories and --new on node %d, then "
        "restore all others",
        (long long)(missed_ms + 999) / 1000, restore->core.plan.metadata.node_id);
    findings_differ(&restore->core.plan.metadata.findings, "%s", text.data);
    restore_warn(&restore->core, text);
}

static bool has_same_brokers(const struct restore_command *restore)
{
    const struct image *image = restore->core.plan.metadata.image;
    for (size_t i = 0; i < restore->core.brokers.count; i++)
        if (!image_broker(image, restore->core.brokers.items[i]))
            return false;
    return !restore->core.brokers.count || restore->core.brokers.count == image->brokers.count;
}

/* NULL: the plan is what this command line asks for. */
static const char *other_option(struct restore_command *restore)
{
    const struct restore *core = &restore->core;
    const struct image *image = core->plan.metadata.image;

    if (!restore_source_is_wanted(core, image_store_cluster_id(image), core->plan.source_generation))
        return "cluster.id or --from";
    if (!has_same_brokers(restore))
        return "--brokers";
    if (image_is_drill(image) != core->options.drill)
        return "choice of --drill";
    if (restore_time_difference(restore, &restore->node.arena))
        return restore_time_difference(restore, &restore->node.arena);
    return restore->joined && !restore_topics_fit_plan(core) ? "--topic-config or --ignore-topic" : NULL;
}

static bool fits_node(struct restore_command *restore)
{
    const struct restore_plan *plan = &restore->core.plan;
    struct import *node = &restore->node;
    char time[TIME_TEXT];
    if (other_option(restore))
        findings_refuse(
            &node->findings,
            "the restore that node %d began at %s has another %s. Use the same on every node. To begin "
            "again, add --new on that node, then restore all others",
            plan->metadata.node_id, restore_time_print(plan->made_ms, time), other_option(restore));
    else if (!node->roles.broker && image_broker(plan->metadata.image, node->node_id))
        findings_refuse(&node->findings,
                        "the plan puts replicas on node %d, which is no broker. Begin again on node %d with "
                        "--new, and name all brokers with --brokers",
                        node->node_id, plan->metadata.node_id);
    else if (node->roles.broker && !image_broker(plan->metadata.image, node->node_id))
        findings_refuse(
            &node->findings,
            "broker %d has no replicas in the restored cluster. Start it with empty directories and no "
            "restore; or, if it replaces a lost broker, begin again on node %d with --new and --brokers",
            node->node_id, plan->metadata.node_id);
    return node->findings.refusals.count == 0;
}

/*
 * Only a broker that the cluster still waits for may use the plan, and only once: a voter that came back with
 * the same directory id would have forgotten its votes.
 */
static bool may_join_running(struct restore_command *restore, const struct restore_history *history,
                             const struct voters_record_voter *voter)
{
    const struct voters_record_endpoint *endpoint = voter->endpoints.items;
    const char *advice = "To add this node to that cluster, start it with empty directories and no restore; "
                         "it gets only what other brokers have";

    if (history->awaited && !history->registered) {
        if (!history->took_part)
            return true;
        advice =
            arena_printf(&restore->node.arena,
                         "This node was already restored for that cluster. If it has never run on those "
                         "directories, delete the object %s and restore it again; otherwise start it empty",
                         key_of(restore, restore->round, "used"))
                .data;
    }

    findings_refuse(
        &restore->node.findings,
        "controller %d is running at %s:%d. %s. To restore the whole cluster, stop all its nodes first",
        voter->voter_id, endpoint->host.data, endpoint->port, advice);
    return false;
}

/* ---- which plan ---- */

enum plan_choice { KEEP_PLAN, NEW_PLAN, ASK_OPERATOR };

static enum plan_choice choose_plan(struct restore_command *restore, const struct restore_history *history)
{
    const struct import *node = &restore->node;
    bool is_own = history->took_part || restore->core.plan.metadata.node_id == node->node_id;
    if (history->took_part && history->started)
        return NEW_PLAN;
    if (arg_flag(node->args, "--keep-plan"))
        return KEEP_PLAN;

    /* So --new may be given on every node: the first makes a plan that the others have no part in yet. */
    if (arg_flag(node->args, "--new"))
        return is_own || history->stale || history->is_outlived ? NEW_PLAN : KEEP_PLAN;
    if (is_only_node(restore))
        return history->stale || history->missed_ms > 0 || !restore_topics_fit_plan(&restore->core) ||
                       restore_time_difference(restore, &restore->node.arena)
                   ? NEW_PLAN
                   : KEEP_PLAN;

    /* Other nodes may be waiting for this one with the old plan, or it may be left from a test. */
    if (history->stale)
        return !is_own && (!history->started || history->awaited) && !node->dry_run ? ASK_OPERATOR : NEW_PLAN;
    return ((history->took_part && history->missed_ms > 0) || history->is_outlived) && !node->dry_run
               ? ASK_OPERATOR
               : KEEP_PLAN;
}

static bool ask_for_choice(struct restore_command *restore)
{
    const struct restore_plan *plan = &restore->core.plan;
    struct findings *findings = &restore->node.findings;
    char made[TIME_TEXT], cut[TIME_TEXT];

    findings_refuse(findings,
                    "there is a plan for these voters, and the store has later checkpoints. Choose one of:");
    findings_refuse(findings,
                    "  --keep-plan: the plan that node %d made at %s, with the cut at %s, if other nodes are "
                    "restored with it",
                    plan->metadata.node_id, restore_time_print(plan->made_ms, made),
                    restore_time_print(plan->cut_ms, cut));
    findings_refuse(findings, "  --new: a new plan with the later records; then restore all other nodes");
    return false;
}

/* A drill at the original's addresses would disturb it. */
static bool open_drill(struct restore_command *restore)
{
    struct import *node = &restore->node;
    const char *dir = arg_text(node->args, "--plan", NULL);
    restore->plan_store = dir ? &store_dir_open(import_resolve(&node->arena, dir), true)->store : NULL;
    if (dir)
        return true;

    const struct voters_record_voter *running = node->dry_run ? NULL : restore_running_voter(restore);
    if (running)
        findings_refuse(&node->findings,
                        "controller %d is running at %s:%d. Give the drill a controller.quorum.voters of its "
                        "own, and restore all its nodes before you start one",
                        running->voter_id, running->endpoints.items->host.data,
                        running->endpoints.items->port);
    return !running;
}

static bool make_unshared_plan(struct restore_command *restore)
{
    if (!make_plan(restore))
        return false;

    if (!is_only_node(restore) && restore->core.options.time.is_relative && !restore->node.dry_run) {
        findings_refuse(&restore->node.findings,
                        "each node of this drill would count --at from another moment. Give them --at @%lld, "
                        "or one directory with --plan",
                        (long long)restore->core.options.time.at_ms);
        return false;
    }

    if (!is_only_node(restore))
        restore_warn(&restore->core,
                     STR("the nodes of this drill form a cluster only if all print the same cluster id. If "
                         "the store is changing, give them one directory with --plan"));
    return fits_node(restore);
}

bool restore_plan_get(struct restore_command *restore)
{
    struct rounds rounds;
    struct restore_history history = {0};
    restore->plan_store = restore->store;
    if (restore->core.options.drill && !open_drill(restore))
        return false;
    if (!restore->plan_store)
        return make_unshared_plan(restore);

    name_plans(restore);
    if (!list_rounds(restore, &rounds))
        return false;
    history.took_part = rounds.latest && rounds.used == rounds.latest;
    if (rounds.latest && (!read_plan(restore, &rounds) || !restore_history_read(&restore->core, &history)))
        return false;

    enum plan_choice choice = rounds.latest ? choose_plan(restore, &history) : NEW_PLAN;
    const struct voters_record_voter *running =
        (choice != KEEP_PLAN || history.took_part) && !restore->node.dry_run ? restore_running_voter(restore)
                                                                             : NULL;
    if (running && !may_join_running(restore, &history, running))
        return false;
    if (choice == ASK_OPERATOR && !running)
        return ask_for_choice(restore);

    if (choice == NEW_PLAN && !running) {
        if (!restore_once_allows_plan(restore, &history))
            return false;
        if (arg_flag(restore->node.args, "--keep-plan")) {
            findings_refuse(
                &restore->node.findings,
                "--keep-plan: there is no plan for these voters, or this node has already run with it");
            return false;
        }
        restore->round = rounds.latest + 1;
        if (!make_plan(restore) || (!restore->node.dry_run && !publish_plan(restore)))
            return false;
    } else if (history.missed_ms > 0 && !restore->core.options.drill) {
        warn_of_old_plan(restore, history.missed_ms);
    }
    return fits_node(restore) && (!restore->joined || restore_guards_check(&restore->core));
}
