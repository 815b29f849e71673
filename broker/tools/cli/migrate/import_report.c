/* import_report.c - what an import has done or would do, as text or JSON; see import.h. */
#include "broker/tools/cli/migrate/import.h"

#include "broker/tools/cli/table.h"

#include <ctype.h>
#include <stdio.h>

enum { PRINTED_MAX = 50 }; /* Of each list; JSON has all. */

struct counts {
    int64_t users, configs;
};

static struct counts count(const struct image *image)
{
    struct counts counts = {0};
    const struct config_set *set;
    for (size_t at = 0; map_next(&image->configs, &at, &set);) {
        counts.users += set->type == RESOURCE_SCRAM;
        counts.configs += set->type < RESOURCE_QUOTA ? (int64_t)set->values.count : 0;
    }
    return counts;
}

static const char *config_written(const struct import *import, struct arena *arena)
{
    bool written = import->has_target && !import->dry_run && import->findings.refusals.count == 0;
    return written ? arena_printf(arena, "%s/server.properties", import->new_dir).data : NULL;
}

void import_report_put_list(struct table *table, const finding_list *list)
{
    struct buf json = {0};
    buf_put_u8(&json, '[');
    for (size_t i = 0; i < list->count; i++) {
        buf_printf(&json, "%s", i ? "," : "");
        buf_put_json(&json, str_of(list->items[i]));
    }
    buf_put_u8(&json, ']');
    table_json(table, (struct str){(char *)json.data, (int32_t)json.size});
    buf_free(&json);
}

static void print_json(const struct import *import, const finding_list *differences, const char *config)
{
    static const struct image nothing;
    const struct image *image = import->plan.image ? import->plan.image : &nothing;
    struct counts counts = count(image);
    struct table table = table_of(
        import->args, "cluster_id node_id metadata_offset metadata_epoch topics partitions configs acls "
                      "users quotas tokens replicas bytes cloned_bytes copied_bytes kept_bytes "
                      "config_file plan_file differences refusals not_examined");
    const int64_t numbers[] = {import->plan.offset,    import->plan.epoch, (int64_t)image->topics.count,
                               image->partition_count, counts.configs,     image->acls.count,
                               counts.users,           image->quota_count, (int64_t)image->tokens.count,
                               import->replica_count,  import->bytes,      import->cloned_bytes,
                               import->copied_bytes,   import->kept_bytes};
    table_text(&table, str_of(import->cluster_id));
    if (import->cluster_id)
        table_int(&table, import->node_id);
    else
        table_text(&table, STR_NULL);
    for (size_t i = 0; i < countof(numbers); i++)
        table_int(&table, numbers[i]);
    table_text(&table, str_of(config));
    table_text(&table, str_of(import->plan_file));
    import_report_put_list(&table, differences);
    import_report_put_list(&table, &import->findings.refusals);
    import_report_put_list(&table, &import->findings.not_examined);
    table_print(&table);
}

void import_report_print_list(FILE *to, const char *prefix, const finding_list *list)
{
    for (size_t i = 0; i < list->count && i < PRINTED_MAX; i++)
        fprintf(to, "%s%s\n", prefix, list->items[i]);
    if (list->count > PRINTED_MAX)
        fprintf(to, "%sand %zu more; -o json lists all\n", prefix, list->count - PRINTED_MAX);
}

static void print_carried(const struct import *import, const finding_list *differences)
{
    const struct image *image = import->plan.image;
    struct counts counts = count(image);
    char size[SIZE_TEXT];
    printf("Node %d of cluster %s\n", import->node_id, import->cluster_id);
    printf("  Metadata     up to offset %lld, epoch %d, from the log of node %d\n",
           (long long)import->plan.offset, import->plan.epoch, import->plan.node_id);
    printf("  Topics       %zu, with %lld partitions\n", image->topics.count,
           (long long)image->partition_count);
    printf("  Configs      %lld\n  ACLs         %lld\n  SCRAM users  %lld\n  Quotas       %lld\n  Tokens     "
           "  %zu\n",
           (long long)counts.configs, (long long)image->acls.count, (long long)counts.users,
           (long long)image->quota_count, image->tokens.count);
    printf("  Replicas     %lld on this node, %s, including group offsets and transaction state\n",
           (long long)import->replica_count, size_print(import->bytes, size));
    for (size_t i = 0; (import->has_target || !import->plan_dir) && i < import->dirs.count; i++)
        printf("  Directory    %s -> %s\n", import->dirs.items[i].source, import->dirs.items[i].target);
    printf(differences->count ? "Differences from %s:\n" : "No differences from %s were found.\n",
           import->direction->source);
    import_report_print_list(stdout, "  - ", differences);

    if (import->findings.not_examined.count > 0)
        printf("Not examined:\n");
    import_report_print_list(stdout, "  - ", &import->findings.not_examined);
}

static void print_next_step(const struct import *import, const char *config)
{
    const struct image *image = import->plan.image;
    bool alone = import->plan.voter_count == 1 && import->plan.voters[0] == import->node_id;
    bool has_others = !alone || image->brokers.count > (image_broker(image, import->node_id) ? 1U : 0U);
    char cloned[SIZE_TEXT], copied[SIZE_TEXT], kept[SIZE_TEXT];
    if (import->plan_file) {
        printf("Wrote %s, which contains credentials. Once every node has the files of all controllers in "
               "%s/, run on each:\n"
               "  cairn %s %s --plan %s --to NEW_DIR\n",
               import->plan_file, import->plan_dir, import->direction->command, import->file,
               import->plan_dir);
        return;
    }
    if (has_others && !import->plan_dir)
        printf("The cluster has other nodes, which need a plan file from each controller:\n  cairn %s %s "
               "--plan plan\n",
               import->direction->command, import->file);
    if (!config) {
        printf("Dry run: nothing was written.\n");
        return;
    }
    printf("%c%sed: %s by reflink, %s copied, %s kept from an earlier run.\n",
           toupper(*import->direction->command), import->direction->command + 1,
           size_print(import->cloned_bytes, cloned), size_print(import->copied_bytes, copied),
           size_print(import->kept_bytes, kept));
    if (has_others)
        printf("Once no %s node is running, start this node with:\n", import->direction->source);
    else
        printf("Start the node with:\n");
    printf("  %s %s\n", import->direction->start, config);
}

void import_report(const struct import *import)
{
    struct arena arena = {0};
    const char *config = config_written(import, &arena);
    const finding_list *lists[] = {&import->plan.findings.differences, &import->findings.differences};
    finding_list differences = {0};
    bool refused = import->findings.refusals.count > 0;
    for (size_t i = 0; i < countof(lists); i++)
        for (size_t j = 0; j < lists[i]->count; j++)
            vec_push(&differences, lists[i]->items[j]);
    if (arg_json(import->args)) {
        print_json(import, &differences, config);
    } else if (import->plan.image && (!refused || import->dry_run)) {
        print_carried(import, &differences);
        if (!refused)
            print_next_step(import, config);
    }
    fflush(stdout);
    import_report_print_list(stderr, "cairn: ", &import->findings.refusals);
    vec_free(&differences);
    arena_free(&arena);
}
