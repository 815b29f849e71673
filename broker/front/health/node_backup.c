/* node_backup.c - this broker's facts for diagnosis/backup_status.h, and findings about the store. */
#include "broker/front/health/node_health.h"

#include "broker/base/metadata/deleted_topics.h"
#include "broker/base/metadata/encryption.h"
#include "broker/base/metadata/remote_deletions.h"
#include "broker/core/replica/backed_up.h"
#include "broker/front/diagnosis/backup_status.h"
#include "broker/services/remote/stuck.h"
#include "common/shell_word.h"

static void add_stuck_uploads(const struct health *health, struct arena *arena,
                              struct describe_node_response_backup *facts)
{
    const struct partition *partition;
    for (size_t at = 0; map_next(&health->replicas->partitions, &at, &partition);) {
        const char *why = remote_why_stuck(partition, STUCK_UPLOAD);
        if (!why)
            continue;

        if (partition->index == facts->limit_partition && str_is(facts->limit_topic, partition->topic))
            facts->limit_error = arena_str(arena, str_of(why));
        if (facts->stuck++ > 0)
            continue;

        facts->stuck_topic = arena_str(arena, str_of(partition->topic));
        facts->stuck_partition = partition->index;
        facts->stuck_error = arena_str(arena, str_of(why));
    }
}

void node_backup_describe(const struct health *health, struct arena *arena,
                          struct describe_node_response_backup *facts)
{
    const char *problem = remote_problem(health->remote);
    backup_facts_collect(&health->view->settings, arena, facts);
    facts->ahead_ms = replicas_cut_time(health->replicas) - env_wall(health->runtime->env);

    if (problem)
        facts->store_problem = arena_str(arena, str_of(problem));
    add_stuck_uploads(health, arena, facts);
}

/* ---- findings ---- */

enum { LISTED_MAX = 10 }; /* Of each kind, so that the node's other findings have room. */

static struct str objects_of(const struct remote_store *remote, struct uuid topic_id, int32_t index,
                             struct arena *arena)
{
    struct tier_place place = remote_place(remote, topic_id, index);
    char prefix[STORE_KEY_MAX];

    tier_prefix(&place, image_tier_generations(remote->view->image).ids[0], prefix);
    return arena_printf(arena, "%s/%s", remote->store->url, prefix);
}

static void add_lost_records(const struct health *health, struct arena *arena,
                             struct describe_node_response *response)
{
    const struct image *image = health->view->image;
    const struct partition *partition;
    int listed = 0;

    for (size_t at = 0; listed < LISTED_MAX && map_next(&health->replicas->partitions, &at, &partition);) {
        const struct topic *topic = partition->backup ? image_topic_by_id(image, partition->topic_id) : NULL;
        if (!topic || !partition->backup->state.kept_epoch ||
            !image_keeps_lost_records(image, topic, partition->index))
            continue;

        listed++;
        node_health_add_finding(
            arena, response,
            arena_printf(arena, "%s-%d has lost records that only the remote store has", topic->name,
                         partition->index),
            STR("Consumers do not get them, and a restore does not bring them back."),
            arena_printf(arena,
                         "read the .log objects from before leader epoch %lld under %s with kafka-dump-log. "
                         "To give them up, set " BACKUP_ENABLE " to false on the topic, and then to true",
                         (long long)partition->backup->state.kept_epoch,
                         objects_of(health->remote, topic->id, partition->index, arena).data));
    }
}

static void add_kept_topics(const struct health *health, struct arena *arena,
                            struct describe_node_response *response)
{
    const struct image *image = health->view->image;
    const struct topic *topic;
    char id[UUID_TEXT];
    int listed = 0;

    for (size_t at = 0; listed < LISTED_MAX && map_next(&image->deleted, &at, (void *)&topic);) {
        if (!image_is_tiered(image, str_of(topic->name)) && !image_is_backed_up(image, str_of(topic->name)))
            continue;

        listed++;
        uuid_print(topic->id, id);
        node_health_add_finding(
            arena, response,
            arena_printf(
                arena,
                "the deleted topic with id %s keeps its objects, and the remote store takes no checkpoint",
                id),
            STR("It can still be undeleted. A full store stays full."),
            arena_printf(arena, "if the store is full: cairn topic delete --permanent --id %s %s", id,
                         shell_operand(arena, topic_public_name(image, topic))));
    }
}

/* A deletion waits for a checkpoint, which a full store does not take. */
static void add_held_deletions(const struct health *health, struct arena *arena,
                               struct describe_node_response *response)
{
    const struct image *image = health->view->image;
    const struct config_set *set = image_config_set(image, RESOURCE_TIER_DELETED, STR(""));
    struct uuid topic_id;
    const char *text;
    struct str id;
    int listed = 0;

    add_kept_topics(health, arena, response);
    for (size_t at = 0; set && listed < LISTED_MAX && map_next_key(&set->values, &at, &id, &text);) {
        if (!uuid_parse(id, &topic_id))
            continue;

        const struct topic *topic = image_topic_by_id(image, topic_id);
        if (topic &&
            (image_is_tiered(image, str_of(topic->name)) || image_is_backed_up(image, str_of(topic->name))))
            continue;

        listed++;
        node_health_add_finding(arena, response,
                                arena_printf(arena,
                                             "the objects of the topic with id %.*s wait for their deletion, "
                                             "and the remote store takes no checkpoint",
                                             STR_ARG(id)),
                                STR("The topic is deleted or no longer uploaded. A full store stays full."),
                                arena_printf(arena, "if the store is full, delete all objects under %s",
                                             objects_of(health->remote, topic_id, -1, arena).data));
    }
}

/* Once all brokers have had a key, this one writes no metadata and reports that itself. */
static void add_missing_key(const struct health *health, struct arena *arena,
                            struct describe_node_response *response)
{
    const struct image *image = health->view->image;
    if (!health->runtime->roles.broker ||
        config_given(health->runtime->config, "remote.backup.encryption.key") ||
        !image_has_encrypting_brokers(image) || image_requires_encryption(image))
        return;

    node_health_add_finding(arena, response,
                            arena_printf(arena,
                                         "broker %d has no remote.backup.encryption.key, and others have one",
                                         health->runtime->id),
                            STR("The checkpoints that it has written to the remote store are not encrypted."),
                            STR("add the line and restart it, or finish the rolling change"));
}

void node_backup_add_findings(const struct health *health, struct arena *arena,
                              struct describe_node_response *response)
{
    const struct remote_store *remote = health->remote;
    if (!remote->store)
        return;

    add_lost_records(health, arena, response);
    add_missing_key(health, arena, response);

    /* Without the claim, another copy of the cluster may still use the objects. */
    if (fence_may_write(remote) && remote->hooks.problems(remote).checkpoint)
        add_held_deletions(health, arena, response);
}
