/* export_deleted.c - Kafka cannot keep deleted topics, so an export leaves them out; see export.h. */
#include "broker/tools/cli/migrate/export.h"

#include "broker/base/metadata/deleted_topics.h"
#include "broker/shell/shell.h"
#include "storage/partition_metadata.h"

void export_drop_deleted(struct export *export)
{
    struct image *image = export->state.image;
    deleted_topic_list list = image_deleted_topics(image);

    for (size_t i = 0; i < list.count; i++) {
        findings_differ(&export->run.findings,
                        "the deleted topic %.*s is not carried, since Kafka cannot undelete it. Groups keep "
                        "their offsets for it under the name %s until these expire",
                        STR_ARG(list.items[i].name), list.items[i].topic->name);
        image_apply(image,
                    &(struct meta_record){.type = META_TOPIC_GONE, .topic.id = list.items[i].topic->id});
    }
    vec_free(&list);
}

bool export_awaits_rename(const struct export *export, const char *path)
{
    const struct image *image = export->state.image;
    struct uuid id = UUID_ZERO;
    if (text_ends_with(path, "-stray") || text_ends_with(path, "-future") ||
        partition_metadata_read(&shell_disk, path, NULL, &id))
        return false;

    const struct topic *topic = image_topic_by_id(image, id);
    const char *name = strrchr(path, '/') + 1;
    const char *dash = strrchr(name, '-');
    struct str home = {name, dash ? (int32_t)(dash - name) : 0};
    return topic && topic->name && !str_is(home, topic->name) &&
           (topic_name_is_reserved(home) ||
            image_config_set(image, RESOURCE_DELETED_TOPIC, str_of(topic->name)));
}
