/* restore_report.c - what a restore has done or would do, as text or JSON; see restore.h. */
#define _GNU_SOURCE
#include "broker/base/metadata/settings.h"
#include "broker/tools/cli/restore/restore.h"
#include "broker/tools/cli/table.h"

#include <stdio.h>
#include <time.h>

struct totals {
    int64_t topics, tiered, backed_up, users, configs, offsets, bytes;
    finding_list empty;   /* Topics that are not uploaded; the names are borrowed. */
    finding_list missing; /* The differences about what the store lacks; borrowed too. */
    finding_list unexamined;
};

static struct totals count(const struct restore_plan *plan)
{
    const struct image *image = plan->metadata.image;
    struct totals totals = {0};
    const struct config_set *set;
    const struct topic *topic;
    for (size_t at = 0; map_next(&image->configs, &at, &set);) {
        totals.users += set->type == RESOURCE_SCRAM;
        totals.configs += set->type < RESOURCE_QUOTA ? (int64_t)set->values.count : 0;
    }
    for (size_t at = 0; map_next(&image->topics, &at, &topic);) {
        if (topic_is_internal(str_of(topic->name)))
            continue;
        totals.topics++;
        totals.tiered += image_is_tiered(image, str_of(topic->name));
        totals.backed_up += image_is_backed_up(image, str_of(topic->name));
        bool has_schemas =
            plan->schemas.kind == CHECKPOINT_SCHEMAS && uuid_eq(topic->id, plan->schemas.schemas_topic);
        if (!image_is_uploaded(image, topic) && !has_schemas)
            vec_push(&totals.empty, topic->name);
        for (int32_t i = 0; i < topic->partition_count; i++) {
            struct tier_state state = image_tier_state(image, str_of(topic->name), i);
            totals.bytes += tier_size(&state);
        }
    }
    for (size_t i = 0; i < plan->locals.partitions.count; i++)
        totals.bytes += tier_size(&plan->locals.partitions.items[i].state);
    for (size_t i = 0; i < plan->locals.groups.count; i++)
        totals.offsets += (int64_t)plan->locals.groups.items[i].offsets.count;
    for (size_t i = 0; i < plan->metadata.findings.differences.count; i++) {
        char *text = plan->metadata.findings.differences.items[i];
        if (restore_gap_of(text))
            vec_push(&totals.missing, (char *)restore_gap_of(text));
    }
    return totals;
}

static void list_unexamined(const struct restore_command *restore, finding_list *list)
{
    vec_push(list, mem_copy_str(STR("the contents of most remote segments: objects were checked by name and "
                                    "size, and one index of each page was read")));
    if (restore->joined)
        vec_push(list, mem_copy_str(STR("whether objects were lost or have arrived since the plan was made; "
                                        "--new on the node that made it looks again")));
    if (restore->node.dry_run)
        vec_push(list,
                 mem_copy_str(STR("whether this node's directories are empty and large enough, whether the "
                                  "controllers are stopped, and whether the store accepts writes")));
}

static void put_generation(struct table *table, const struct restore_plan *plan, uint64_t generation)
{
    char text[NUMBER_TEXT];
    snprintf(text, sizeof text, "%016llx", (unsigned long long)generation);
    table_text(table, plan->metadata.image ? str_of(text) : STR_NULL);
}

static void print_json(const struct restore_command *restore, const struct restore_plan *plan,
                       const struct totals *totals)
{
    const struct image *image = plan->metadata.image;
    struct table table =
        table_of(restore->node.args,
                 "cluster_id source_generation generation cut_ms cut_age_ms plan_ms topics "
                 "tiered_topics bytes configs acls users group_offsets local_partitions "
                 "local_bytes aborted_transactions empty_topics differences refusals missing not_examined "
                 "backed_up_topics shut_down drill warnings at_ms");
    const int64_t numbers[] = {plan->cut_ms,
                               restore->core.now_ms > plan->cut_ms ? restore->core.now_ms - plan->cut_ms : 0,
                               plan->made_ms,
                               totals->topics,
                               totals->tiered,
                               totals->bytes,
                               totals->configs,
                               image ? image->acls.count : 0,
                               totals->users,
                               totals->offsets,
                               restore->core.tail_count,
                               restore->core.tail_bytes,
                               restore->core.aborted};
    table_text(&table, str_of(image ? image->cluster_id : NULL));
    put_generation(&table, plan, plan->source_generation);
    put_generation(&table, plan, plan->generation);
    for (size_t i = 0; i < countof(numbers); i++)
        if (image)
            table_int(&table, numbers[i]);
        else
            table_text(&table, STR_NULL);
    import_report_put_list(&table, &totals->empty);
    import_report_put_list(&table, &plan->metadata.findings.differences);
    import_report_put_list(&table, &restore->node.findings.refusals);
    import_report_put_list(&table, &totals->missing);
    import_report_put_list(&table, &totals->unexamined);
    if (image)
        table_int(&table, totals->backed_up);
    else
        table_text(&table, STR_NULL);
    table_bool(&table, plan->is_shut_down);
    table_bool(&table, restore->core.options.drill);
    import_report_put_list(&table, &restore->core.warnings);
    if (plan->time.is_set)
        table_int(&table, plan->time.at_ms);
    else
        table_text(&table, STR_NULL);
    table_print(&table);
}

static void print_cut(const struct restore_command *restore, const struct totals *totals)
{
    char time[TIME_TEXT];
    long long seconds = (restore->core.now_ms - restore->core.plan.cut_ms) / 1000;
    printf("  Cut            %s, ", restore_time_print(restore->core.plan.cut_ms, time));
    if (seconds >= 3600)
        printf("%lld h ", seconds / 3600);
    if (seconds >= 60)
        printf("%lld min ", seconds / 60 % 60);
    printf("%lld s ago\n                 ", seconds > 0 ? seconds % 60 : 0);

    if (restore->core.plan.time.is_set)
        printf("This is the time of --at. Later records are not restored, and stay in the store.\n");
    else if (restore->core.plan.is_shut_down && !totals->missing.count)
        printf("The cluster was shut down, and the store lists all its records, unless a note says "
               "otherwise.\n");
    else
        printf("%s; later transactions are aborted.\n",
               totals->missing.count
                   ? "The store is INCOMPLETE, as the notes say"
                   : "The store lists all segments from before it, unless a note says otherwise");
}

static void print_text(const struct restore_command *restore, const struct totals *totals)
{
    const struct restore_plan *plan = &restore->core.plan;
    const struct image *image = plan->metadata.image;
    char size[SIZE_TEXT], time[TIME_TEXT];
    printf("Node %d of cluster %s, from generation %016llx\n", restore->node.node_id, image->cluster_id,
           (unsigned long long)plan->source_generation);
    print_cut(restore, totals);
    printf("  Topics         %lld, of which %lld are tiered", (long long)totals->topics,
           (long long)totals->tiered);
    if (totals->backed_up)
        printf(" and %lld backed up", (long long)totals->backed_up);
    printf(", with %s\n", size_print(totals->bytes, size));
    printf("  Configs        %lld\n  ACLs           %lld\n  SCRAM users    %lld\n  Group offsets  %lld\n",
           (long long)totals->configs, (long long)image->acls.count, (long long)totals->users,
           (long long)totals->offsets);
    if (restore->joined)
        printf("  Plan           made by node %d at %s\n", plan->metadata.node_id,
               restore_time_print(plan->made_ms, time));
    if (totals->empty.count)
        printf("Not tiered or backed up, so restored without records:\n");
    import_report_print_list(stdout, "  - ", &totals->empty);
    if (plan->metadata.findings.differences.count)
        printf("Notes:\n");
    import_report_print_list(stdout, "  - ", &plan->metadata.findings.differences);
    printf("Not examined:\n");
    import_report_print_list(stdout, "  - ", &totals->unexamined);
    if (restore->node.dry_run || restore->core.is_incomplete) {
        puts(restore->node.dry_run ? "Dry run: nothing was written." : "Nothing was restored.");
        return;
    }
    printf(
        "Restored as generation %016llx: downloaded %s of %lld partitions, and wrote %lld abort markers.\n",
        (unsigned long long)plan->generation, size_print(restore->core.tail_bytes, size),
        (long long)restore->core.tail_count, (long long)restore->core.aborted);
    restore_print_start(restore);
}

void restore_report(const struct restore_command *restore)
{
    static const struct restore_plan none;
    bool refused = restore->node.findings.refusals.count > 0;
    struct totals totals = refused ? (struct totals){0} : count(&restore->core.plan);
    if (!refused)
        list_unexamined(restore, &totals.unexamined);
    import_report_print_list(stderr, "cairn: warning: ", &restore->core.warnings);
    if (arg_json(restore->node.args))
        print_json(restore, refused ? &none : &restore->core.plan, &totals);
    else if (!refused)
        print_text(restore, &totals);
    fflush(stdout);
    import_report_print_list(stderr, "cairn: ", &restore->node.findings.refusals);
    import_report_print_list(
        stderr, restore->core.is_incomplete ? "cairn: " RESTORE_MISSING : "cairn: warning: " RESTORE_MISSING,
        &totals.missing);
    if (totals.missing.count && restore->joined)
        fprintf(stderr, "cairn: warning: that is by an earlier plan; --new looks at the store again\n");
    restore_print_acceptance(restore);

    vec_free_with_items(&totals.unexamined);
    vec_free(&totals.missing);
    vec_free(&totals.empty);
}
