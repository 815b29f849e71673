/* copy_locate.c - LOCATE: the source's Metadata for the partitions that have no leader there; see copy.h. */
#include "broker/services/mirror/copy.h"

#include "common/bugs.h"

enum { METADATA_MIN = 4, METADATA_MAX = 12 }; /* From 4 on, asking creates no topic. */

static void take_partition(struct mirror_copy *copy, const struct metadata_response_topic *topic,
                           const struct metadata_response_partition *partition)
{
    char ours[UUID_TEXT], theirs[UUID_TEXT];
    if (!uuid_is_zero(copy->source_id) && !uuid_is_zero(topic->topic_id) &&
        !uuid_eq(copy->source_id, topic->topic_id) && !has_bug(BUG_SOURCE_UNCHECKED)) {
        copy_fail(copy,
                  "the topic was deleted and created again at the source (id %s, was %s); promote it with "
                  "--force to keep the old records, or delete it here to copy the new ones (with a new "
                  "mirror, if this one is STOPPED)",
                  uuid_print(topic->topic_id, theirs), uuid_print(copy->source_id, ours));
    } else if (!source_knows_broker(copy->copier->source, partition->leader_id)) {
        copy_retry(copy, "the partition has no leader at the source");
    } else {
        copy->source_epoch = partition->leader_epoch;
        copy_join(copy, partition->leader_id);
        copy_want_epoch(copy, partition->leader_epoch);
    }
}

static void take_topic(struct copier *copier, const struct metadata_response_topic *topic)
{
    const struct topic *own = image_topic(copier->mirror->mirrors->view->image, topic->name);
    for (int32_t i = 0; own && i < (topic->error_code ? own->partition_count : topic->partitions.count);
         i++) {
        int32_t index = topic->error_code ? i : topic->partitions.items[i].partition_index;
        struct mirror_copy *copy = copy_find(copier, copier->locate_round, topic->name, UUID_ZERO, index);
        if (copy && topic->error_code)
            copy_retry_error(copy, "Metadata", topic->error_code);
        else if (copy)
            take_partition(copy, topic, &topic->partitions.items[i]);
    }
}

/* NULL: it is the mirror's source. */
static const char *check_cluster(struct copier *copier, const struct metadata_response *response,
                                 struct arena *arena)
{
    const struct mirror *mirror = copier->mirror;
    const char *bound =
        image_config(mirror->mirrors->view->image, RESOURCE_MIRROR, str_of(mirror->name), MIRROR_KEY_CLUSTER);
    if (bound && !str_is(response->cluster_id.size < 0 ? STR("") : response->cluster_id, bound))
        return arena_printf(arena,
                            "bootstrap.servers leads to the cluster %.*s, not to this mirror's source %s",
                            STR_ARG(response->cluster_id), bound)
            .data;
    return source_take_brokers(copier->source, response) ? NULL : "the source has too many brokers";
}

static void on_metadata(void *context, enum err err, void *body, struct arena *arena)
{
    struct copier *copier = context;
    const struct metadata_response *response = body;
    copier->locating = false;
    if (copier->closing)
        return;
    const char *problem = err ? source_problem(copier->source) : check_cluster(copier, response, arena);
    for (int32_t t = 0; !problem && t < response->topics.count; t++)
        take_topic(copier, &response->topics.items[t]);
    list_each_safe(&copier->unlocated, link)
        if (copy_of_link(link)->round == copier->locate_round)
            copy_retry(copy_of_link(link), "%s",
                       problem ? problem : "the source does not have this partition");
    copier_locate(copier);
}

void copier_locate(struct copier *copier)
{
    int64_t now = copier_now(copier), next_ms = INT64_MAX;
    struct map topics = {0};
    if (copier->locating)
        return;
    copier->locate_round = ++copier->rounds;
    list_each(&copier->unlocated, link) {
        const struct mirror_copy *copy = copy_of_link(link);
        if (copy_is_attached(copy) && copy->retry_ms < next_ms)
            next_ms = copy->retry_ms;
    }
    if (next_ms > now) {
        if (next_ms != INT64_MAX)
            timer_set(copier->loop->server->timers, &copier->timer, next_ms);
        return;
    }
    /* Those that are due soon come along, or each would have requests of its own. */
    list_each(&copier->unlocated, link) {
        struct mirror_copy *copy = copy_of_link(link);
        if (!copy_is_attached(copy) || copy->retry_ms - copy->backoff_ms / 2 > now)
            continue;
        copy->round = copier->locate_round;
        map_put_str(&topics, str_of(copy->partition->topic), copy);
    }
    struct arena arena = {0};
    struct metadata_request *request = wire_new(&arena, metadata_request);
    struct str name;
    void *copy;
    request->allow_auto_topic_creation = false;
    wire_array(&arena, &request->topics, metadata_request_topic, (int32_t)topics.count);
    for (size_t at = 0, i = 0; map_next_key(&topics, &at, &name, &copy); i++)
        request->topics.items[i].name = arena_str(&arena, name);
    map_free(&topics);
    copier->locating = true;
    source_call(copier->source, SOURCE_ANY,
                &(struct call){on_metadata, copier, API_METADATA, METADATA_MAX, SOURCE_TIMEOUT_MS},
                METADATA_MIN, &arena, request);
}
