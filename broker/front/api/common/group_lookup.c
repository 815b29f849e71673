/* group_lookup.c - see group_lookup.h. */
#include "broker/front/api/common/group_lookup.h"

#include "broker/base/metadata/deleted_topics.h"
#include "broker/coordinators/group/consumer.h"
#include "broker/coordinators/group/group.h"
#include "broker/front/api/common/access.h"
#include "broker/front/api/common/auto_topics.h"

int16_t find_groups(struct api_common *common, struct str group_id, struct groups **groups)
{
    struct shard *shard;
    int16_t error = group_id.size > GROUP_ID_MAX
                        ? KE_INVALID_GROUP_ID
                        : coordinator_find(common->coordinators, COORDINATOR_GROUP, group_id, &shard);
    *groups = error ? NULL : shard->state;
    return error;
}

int16_t find_groups_unless_empty(struct api_common *common, struct str group_id, struct groups **groups)
{
    return str_empty(group_id) ? KE_INVALID_GROUP_ID : find_groups(common, group_id, groups);
}

int16_t find_groups_of(struct api_common *common, const char *type, struct str group_id,
                       struct groups **groups)
{
    char feature[32];
    text_join(feature, sizeof feature, str_of(type), ".version");
    if (image_feature(common->view->image, feature) < 1)
        return KE_UNSUPPORTED_VERSION;
    return find_groups_unless_empty(common, group_id, groups);
}

void create_ledger_topic(struct api_common *common)
{
    struct str name = str_of(share_kind.topic);
    if (!image_topic(common->view->image, name))
        create_missing_topics(common, NULL, &name, 1);
}

struct found_group find_described(struct request *request, const char *type, struct str group_id)
{
    struct groups *groups;
    struct found_group found = {.error = check_access(request, ACL_DESCRIBE, ACL_GROUP, group_id),
                                .why = STR_NULL};
    if (!found.error)
        found.error = find_groups_of(api_common_of(request), type, group_id, &groups);
    if (found.error)
        return found;
    found.group = group_find(groups, group_id);
    if (found.group && strcmp(group_type(found.group), type) == 0)
        return found;
    found.error = KE_GROUP_ID_NOT_FOUND;
    found.why = found.group
                    ? arena_printf(&request->arena, "Group %.*s is not a %s group.", STR_ARG(group_id), type)
                    : arena_printf(&request->arena, "Group %.*s not found.", STR_ARG(group_id));
    found.group = NULL;
    return found;
}

/* Why members had to share anew, latest first. Kafka has no field for it; only our own command and
 * broker/front/http/ ask. */
struct str rebalance_history(const struct group *group, struct request *request)
{
    struct buf text = {0};
    uint32_t count = group->rebalance_count < REASONS_KEPT ? group->rebalance_count : REASONS_KEPT;
    bool is_own = str_is(request->client_id, "cairn-cli") || str_is(request->client_id, "cairn-admin") ||
                  str_is(request->client_id, "cairn-http");
    if (!is_own || count == 0)
        return STR_NULL;
    for (uint32_t i = 1; i <= count; i++) {
        const struct rebalance *note = &group->rebalances[(group->rebalance_count - i) % REASONS_KEPT];
        buf_printf(&text, "%s%lld %s", i > 1 ? "\n" : "", (long long)note->wall_ms, note->reason);
    }
    struct str copy = arena_str(&request->arena, (struct str){(char *)text.data, (int32_t)text.size});
    buf_free(&text);
    return copy;
}

void *name_partitions(const struct api_common *common, const struct partition_set *set, struct arena *arena,
                      int32_t *count)
{
    int32_t topics = 0;
    const struct topic_partitions *from = pset_write(set, arena, &topics);
    struct consumer_group_describe_response_topic_partition *named =
        wire_make(arena, &consumer_group_describe_response_topic_partition_schema, topics);
    *count = 0;
    for (int32_t i = 0; i < topics; i++) {
        const struct topic *topic = image_visible_topic(common->view->image, from[i].topic_id);
        if (!topic)
            continue;
        struct consumer_group_describe_response_topic_partition *to = &named[(*count)++];
        to->topic_id = topic->id;
        to->topic_name = str_of(topic->name);
        to->partitions.items = from[i].partitions.items;
        to->partitions.count = from[i].partitions.count;
    }
    return named;
}
