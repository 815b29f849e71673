/* node_metadata.c - see node_metadata.h. */
#include "broker/node/node_metadata.h"
#include "broker/base/metadata/deleted_topics.h"
#include "broker/base/metadata/dynamic_configs.h"
#include "broker/base/metadata/freeing.h"
#include "broker/base/metadata/rules.h"
#include "broker/coordinators/group/group.h"
#include "broker/coordinators/group/renamed_offsets.h"
#include "broker/coordinators/share/ledger.h"
#include "broker/core/cluster/access_rules.h"
#include "broker/core/cluster/identity.h"
#include "broker/core/cluster/limits.h"
#include "broker/core/cluster/removed_users.h"
#include "broker/core/cluster/stored_configs.h"
#include "broker/core/cluster/token_claims.h"
#include "broker/core/quorum/snapshot_assigned.h"
#include "broker/core/replica/strays.h"
#include "broker/core/replica/whole_image.h"
#include "broker/core/safety/safety.h"
#include "broker/front/api/api.h"
#include "broker/front/http/admin.h"
#include "broker/node/data_loop.h"
#include "broker/node/node_remote.h"
#include "broker/services/table/tables.h"
#include "common/bugs.h"

#include <stdio.h>

/* A name server may be dead when this node wants to go there. */
static void meet(struct node *node, const struct meta_broker *broker)
{
    for (int32_t i = 0; i < broker->endpoint_count; i++) {
        char host[HOST_MAX];
        snprintf(host, sizeof host, "%.*s", STR_ARG(broker->endpoints[i].host));
        env_meet(node->runtime.env, host);
    }
    data_loops_on_broker(node, broker);
}

/* The shell reads the keys anew, even if the setting is the same as before: the file may be another one. */
static void note_keys(struct node *node, const struct meta_record *record)
{
    if (record->type == META_CONFIG && record->config.type == RESOURCE_BROKER &&
        view_is_own_name(&node->view, record->config.name)) {
        node->auth.keys_changed |= option_is_key(record->config.key);
        node->auth.listeners_changed |= dynamic_defines_listeners(record->config.key);
    }
}

/* Configs of this broker have changed, and the replicas have taken them. */
static void configure(struct node *node)
{
    limits_apply(&node->view, &node->server);
    data_loops_configure(node);
    node_remote_refresh(node->remote);
}

void node_take_settings(struct node *node)
{
    if (node->due.settings) {
        replicas_configure(&node->replicas, STR_NULL);
        configure(node);
    }
    node->due.settings = false;
}

/* Such a one is never published, and has listeners all the same. */
static bool only_controls(const struct node *node)
{
    return node->runtime.roles.controller && !node->runtime.roles.broker;
}

void node_tell_coordinators(struct node *node)
{
    struct metadata_due *due = &node->due;
    if (due->renamed.by_id.count == 0 && due->gone.by_id.count == 0)
        return;

    for (int number = 0; number <= node->loops.started; number++) {
        struct coordinators *coordinators = node->loops.at[number]->coordinators;
        if (due->renamed.by_id.count > 0)
            groups_topics_renamed(coordinators, &due->renamed);
        if (due->gone.by_id.count > 0) {
            groups_topics_gone(coordinators, &due->gone);
            ledgers_topics_gone(coordinators, &due->gone);
        }
    }

    former_topics_clear(&due->renamed);
    former_topics_clear(&due->gone);
}

/* Deletions are made of such records. None of them gives a name to another topic. */
static bool may_be_of_deletion(const struct meta_record *record)
{
    return record->type == META_CONFIG || record->type == META_TOPIC_GONE ||
           (record->type == META_TOPIC_RENAMED && topic_name_is_reserved(record->topic.name));
}

static void rename_topic(struct node *node, struct topic *before)
{
    const struct topic *topic = image_topic_by_id(node->view.image, before->id);
    replicas_topic_renamed(&node->replicas, topic);
    former_topics_add(&node->due.renamed, before);
    if (topic->is_deleted)
        return;

    node_tell_coordinators(node);
    for (int number = 0; number <= node->loops.started; number++)
        groups_topic_undeleted(node->loops.at[number]->coordinators, topic);
}

/* The directories of a running broker get their numbers when the level is raised. */
static void note_numbers(struct node *node, const struct meta_broker *broker)
{
    if (broker->id == node->runtime.id && broker->directory_numbers[0] &&
        node->registration.stamps.broker_epoch < 0)
        lifecycle_report_now(&node->registration);
}

/* The values in force apply to this broker from its first report on, and until the level is lowered. */
static void note_rules(struct node *node, const struct meta_record *record, bool had_report)
{
    bool is_rule = record->type == META_CONFIG && record->config.type == RESOURCE_CLUSTER_RULES;
    access_rules_refresh(&node->view);

    bool is_in_force = is_rule && str_is(record->config.name, RULES_IN_FORCE);
    if (node->runtime.published &&
        (is_in_force || had_report != node_has_report(node->view.image, node->runtime.id)))
        node->due.settings = true;
}

/* It replaces a value that only the control loop reads, and comes regularly under load. */
static bool is_next_stamp(const struct image *image, const struct meta_record *record)
{
    if (record->type != META_CONFIG || record->config.type != RESOURCE_DIRECTORIES)
        return false;
    return record->config.value.size >= 0 &&
           image_config_set(image, RESOURCE_DIRECTORIES, record->config.name);
}

/* `gone`: the topic as it was, if the record takes its name away. */
static void tell_components(struct node *node, const struct meta_record *record, struct topic *gone)
{
    switch (record->type) {
    case META_PARTITION: replicas_update(&node->replicas, &record->partition); break;
    case META_TOPIC_GONE:
        replicas_topic_gone(&node->replicas, gone);
        former_topics_add(&node->due.gone, gone);
        break;
    case META_TOPIC_RENAMED:
        rename_topic(node, gone);
        replicas_configure(&node->replicas, record->topic.name);
        break;
    case META_BROKER:
        fetchers_readdress(&node->replication);
        note_numbers(node, &record->broker);
        if (!record->broker.fenced)
            replicas_broker_back(&node->replicas, record->broker.id);
        break;
    case META_FEATURE:
        if (str_is(record->feature.name, CAIRN_FEATURE))
            assignments_on_level(&node->replicas);
        journals_review(&node->replicas);
        break;
    case META_CONFIG:
        if (record->config.type == RESOURCE_TOPIC)
            replicas_configure(&node->replicas, record->config.name);
        else if (record->config.type == RESOURCE_BROKER)
            node->due.settings = true;
        else if (record->config.type == RESOURCE_GROUP)
            retention_wait_review_groups(&node->replicas);
        else if (record->config.type == RESOURCE_CLIENT_METRICS)
            node->telemetry.subscriptions.stale = true;
        break;
    default: break;
    }
    api_on_metadata(node->apis, record);
    mirrors_on_record(&node->mirrors, record);
    node_remote_on_record(node->remote, record);
    tables_on_record(node->tables, record);
}

static void apply_paused(struct node *node, const struct meta_record *record)
{
    loops_pause_all(&node->loops);
    if (!may_be_of_deletion(record))
        node_tell_coordinators(node);
    bool concerns_rules = record->type == META_FEATURE ||
                          (record->type == META_CONFIG && (record->config.type == RESOURCE_NODE_CONFIGS ||
                                                           record->config.type == RESOURCE_CLUSTER_RULES));
    bool had_report = concerns_rules && node_has_report(node->view.image, node->runtime.id);
    if (!concerns_rules && (record->type != META_CONFIG || record->config.type != RESOURCE_BROKER))
        node_take_settings(node);
    bool loses_name = record->type == META_TOPIC_GONE || record->type == META_TOPIC_RENAMED;
    struct topic *gone = loses_name ? image_topic_by_id(node->view.image, record->topic.id) : NULL;
    if (gone)
        topic_ref(gone);
    admin_on_record(node->admin, record);
    if (!node->runtime.published)
        strays_note_record(&node->replicas, record);
    if (node->registration.assigned && !assigned_survives(record))
        lifecycle_drop_assigned(&node->registration);
    if (!has_bug(BUG_IDS_PASSED_OVER) || record->type != META_PRODUCER_IDS || node->quorum.controller)
        image_apply(node->view.image, record);
    if (record->type == META_CLUSTER)
        node_join_cluster(&node->log_dirs, &node->replicas);
    if (record->type == META_BROKER)
        meet(node, &record->broker);
    /* Only a record about this very process is sure to be new. The first comes before it is published. */
    if (record->type == META_BROKER && uuid_eq(record->broker.incarnation, node->runtime.incarnation))
        replicas_compare_wall(&node->replicas, node->view.decided_ms);
    if (record->type == META_FEATURE ||
        (record->type == META_BROKER && record->broker.id == node->runtime.id) ||
        (record->type == META_CONFIG && record->config.type == RESOURCE_BROKER))
        dirs_note_cordons(&node->registration);
    if (record->type == META_FEATURE || record->type == META_BROKER || record->type == META_BROKER_GONE)
        node->quorum.safety->clocks.review_ms = 0;
    note_keys(node, record);
    if (concerns_rules)
        note_rules(node, record, had_report);
    if (node->runtime.published || only_controls(node)) {
        stored_configs_on_record(&node->view, record);
        removed_users_on_record(&node->view, &node->server, record);
        token_claims_on_record(&node->view, &node->server, record);
    }
    if (only_controls(node) && record->type == META_CONFIG && record->config.type == RESOURCE_BROKER)
        limits_apply(&node->view, &node->server);
    if (node->runtime.published)
        tell_components(node, record, gone);
    topic_unref(gone);
}

void node_apply(struct node *node, const struct meta_record *record)
{
    if (is_next_stamp(node->view.image, record))
        image_apply(node->view.image, record);
    else
        apply_paused(node, record);
}

static void compare_topics(struct node *node, const struct image *old)
{
    struct topic *topic;
    for (size_t at = 0; map_next(&old->topics, &at, &topic);) {
        const struct topic *now = image_topic_by_id(node->view.image, topic->id);
        if (!now) {
            strays_topic_missing(&node->replicas, topic);
            former_topics_add(&node->due.gone, topic);
        } else if (strcmp(now->name, topic->name) != 0) {
            rename_topic(node, topic);
        }
    }
    node_tell_coordinators(node);
}

void node_adopt(struct node *node, struct image *image)
{
    struct image *old = node->view.image;
    struct image_broker *broker;
    loops_pause_all(&node->loops);
    lifecycle_drop_assigned(&node->registration);
    node->view.image = image;
    image->topics_version = old->topics_version + 1; /* Who goes by it must not take them for the same. */
    for (size_t at = 0; map_next(&image->brokers, &at, &broker);) {
        meet(node, &broker->info);
        if (node->runtime.published)
            api_on_metadata(node->apis, &(struct meta_record){.type = META_BROKER, .broker = broker->info});
    }
    node->view.settings.image = image;
    node->quorum.safety->clocks.review_ms = 0;
    access_rules_refresh(&node->view);
    node->auth.keys_changed |= node_own_settings(&node->view, image) || node_own_settings(&node->view, old);
    node->auth.listeners_changed |= node->auth.keys_changed;
    if (image->cluster_id)
        node_join_cluster(&node->log_dirs, &node->replicas);
    dirs_note_cordons(&node->registration);
    if (node->runtime.published || only_controls(node)) {
        stored_configs_log_all(&node->view);
        removed_users_on_snapshot(&node->view, &node->server, old);
        token_claims_end_connections(&node->view, &node->server);
    }
    if (only_controls(node))
        limits_apply(&node->view, &node->server);
    if (node->runtime.published) {
        compare_topics(node, old);
        if (!has_bug(BUG_SNAPSHOT_UNTOLD))
            replicas_update_all(&node->replicas, snapshot_take_assigned(&node->quorum, image));
        replicas_configure_broker(&node->replicas);
        configure(node);
        node->telemetry.subscriptions.stale = true;
        fetchers_readdress(&node->replication);
        mirrors_refresh(&node->mirrors);
        tables_refresh(node->tables);
    }
    image_free_soon(node->runtime.env, old);
}
