/*
 * verify_scope.c - whose backup it has to be, and what it has to have; see verify.h.
 *
 * Intact objects prove nothing if they are another cluster's, or if the backup has ended. So the check goes
 * by the node's file and directories too, unless --from names a generation.
 */
#include "broker/base/metadata/deleted_topics.h"
#include "broker/base/metadata/registry_topic.h"
#include "broker/front/diagnosis/backup_status.h"
#include "broker/shell/config_file.h"
#include "broker/shell/shell.h"
#include "broker/tools/cli/balancer_client.h"
#include "broker/tools/cli/restore/verify.h"
#include "common/timers.h"

#define TEXT(...) ((char *)arena_printf(&self->arena, __VA_ARGS__).data)

/* ---- the cluster ---- */

static bool read_identity(struct restore *core, const struct import_dir *dir)
{
    const char *path = arena_printf(&core->arena, "%s/meta.properties", dir->target).data;
    struct buf text = {0}, why = {0};
    struct draft draft = {0};
    struct uuid id;
    if (path_is_gone(&shell_disk, path))
        return true;

    if (!config_file_read(path, &text, &why))
        draft_add_file(&draft, path, (struct str){(char *)text.data, (int32_t)text.size});
    const struct draft_line *cluster = draft_last(&draft, STR("cluster.id"));
    const struct draft_line *directory = draft_last(&draft, STR("directory.id"));

    if (cluster)
        core->owner.cluster_id = arena_str(&core->arena, cluster->value).data;
    else
        findings_refuse(
            core->findings,
            "cannot read this node's cluster id in %s. Run the command as the node's user, or name "
            "a generation with --from",
            path);
    if (directory && dir->has_data && roles_parse(core->config).broker && uuid_parse(directory->value, &id))
        vec_push(&core->owner.directories, id);

    draft_free(&draft);
    buf_free(&text);
    buf_free(&why);
    return core->findings->refusals.count == 0;
}

bool verify_find_owner(struct restore_command *restore)
{
    const struct import *node = &restore->node;
    if (restore->core.options.from)
        return true;

    bool good = restore_target_check(restore);
    for (size_t i = 0; good && i < node->dirs.count; i++)
        good = read_identity(&restore->core, &node->dirs.items[i]);
    return good;
}

/* ---- the topics ---- */

struct comparing {
    struct verification *verification;
    const char *dir;
    const char *unknown; /* A partition of this node that the backup's metadata lacks; NULL: none. */
};

/* A new topic needs some time to reach the store. */
static void compare_partition(void *context, const char *name)
{
    struct comparing *comparing = context;
    struct verification *self = comparing->verification;
    const struct cut *cut = &self->draft.cut;
    const char *dash = strrchr(name, '-');
    struct stat created;
    if (!dash || !import_is_partition(name) || strcmp(name, METADATA_PARTITION) == 0 ||
        image_any_topic(cut->settings.image, (struct str){name, (int32_t)(dash - name)}) ||
        stat(TEXT("%s/%s/partition.metadata", comparing->dir, name), &created) != 0)
        return;

    int64_t created_ms = (int64_t)created.st_mtime * 1000 + 999;
    int64_t age_ms = self->restore.core.now_ms - created_ms;
    if (created_ms > cut->stamp.confirmed_ms && age_ms > BACKUP_BEHIND_MS_MIN &&
        age_ms > BACKUP_INTERVALS_BEHIND * span_of(cut->stamp.interval_ms))
        comparing->unknown = TEXT("%s", name);
}

static void list_unknown_topics(struct verification *self, finding_list *problems)
{
    const struct import *node = &self->restore.node;
    struct comparing comparing = {.verification = self};

    for (size_t i = 0; i < node->dirs.count; i++) {
        comparing.dir = node->dirs.items[i].target;
        enum err err = shell_disk.ops->list(&shell_disk, comparing.dir, compare_partition, &comparing);
        if (err && err != ERR_MISSING)
            vec_push(problems, TEXT("cannot compare the backup with %s: %s", comparing.dir, err_text(err)));
    }
    if (comparing.unknown)
        vec_push(problems, TEXT("this node has partitions that the backup does not know, such as %s: the "
                                "cluster no longer writes to this store",
                                comparing.unknown));
}

/* A cluster with tiered topics alone passes, unless its file speaks of a backup. */
static void list_missing_backup(struct verification *self, finding_list *problems)
{
    const struct settings *settings = &self->draft.cut.settings;
    struct describe_node_response_backup facts;
    backup_facts_collect(settings, &self->arena, &facts);

    int32_t with_records = facts.included - topic_is_registry_managed(settings->image, STR(REGISTRY_TOPIC));
    bool is_named = broker_setting_given(settings, BACKUP_ENABLE) != NULL;
    if (!facts.since_ms && (with_records <= 0 || (is_named && facts.excluded)))
        vec_push(problems,
                 TEXT("the backup is switched off: no broker and no topic has " BACKUP_ENABLE "=true"));
    else if (with_records <= 0 && facts.excluded)
        vec_push(problems, TEXT("none of the %d topics is backed up", facts.excluded));
    else if (facts.is_asked && !facts.is_default && facts.excluded)
        vec_push(problems, TEXT("this node has " BACKUP_ENABLE
                                "=true, and the backup in the store is not of all topics"));
}

void verify_list_lacking(struct verification *self, finding_list *problems)
{
    int64_t age_ms = self->restore.core.now_ms - self->draft.cut.cut_ms;
    char age[SPAN_TEXT];

    list_missing_backup(self, problems);
    list_unknown_topics(self, problems);
    if (self->max_age_ms < 0)
        return;

    if (age_ms > self->max_age_ms)
        vec_push(problems, TEXT("the cut is %s old, which is more than --max-age", span_print(age_ms, age)));
    else if (-age_ms > self->max_age_ms + BACKUP_BEHIND_MS_MIN)
        vec_push(problems, TEXT("the cut is %s ahead of this machine's clock, so --max-age cannot be checked",
                                span_print(-age_ms, age)));
}
