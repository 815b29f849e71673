/*
 * restore_image.c - the new cluster's metadata; see plan.h.
 *
 * It is that of a cluster whose brokers have all shut down cleanly, so any restored replica may lead. A
 * broker that starts without its restored directories is recognized: see controller/restored.c.
 */
#include "broker/base/metadata/clock_record.h"
#include "broker/base/metadata/drill.h"
#include "broker/base/metadata/dynamic_configs.h"
#include "broker/base/metadata/levels.h"
#include "broker/base/metadata/mirrors.h"
#include "broker/base/metadata/registry_ids.h"
#include "broker/base/metadata/registry_topic.h"
#include "broker/base/metadata/resources.h"
#include "broker/base/metadata/restored_brokers.h"
#include "broker/base/metadata/rules.h"
#include "broker/base/metadata/settings.h"
#include "broker/base/metadata/tier_claim.h"
#include "broker/core/controller/roster.h"
#include "broker/core/replica/cluster_time.h"
#include "broker/services/restore/plan.h"
#include "common/bugs.h"
#include "common/minmax.h"
#include "common/sort.h"

#include <stdio.h>

/* The source may have gone on after its last checkpoint, and clients remember what they saw. */
enum { EPOCH_GAP = 1000, PRODUCER_ID_GAP = 1000000000, OFFSET_SPREAD = 1 << 30 };

typedef VEC(int32_t) broker_list;

void restore_image_set(struct image *image, int32_t type, const char *name, const char *key,
                       const char *value)
{
    image_apply(image, &(struct meta_record){.type = META_CONFIG,
                                             .config = {type, str_of(name), str_of(key), str_of(value)}});
}

/* ---- brokers ---- */

static bool is_voter(const struct restore *restore, int32_t id)
{
    for (int32_t i = 0; i < restore->voters->voters.count; i++)
        if (restore->voters->voters.items[i].voter_id == id)
            return true;
    return false;
}

/* The other nodes would make a plan for their own list of voters, and so a second cluster. */
static bool lacks_voters(struct restore *restore, const struct image *old, const broker_list *brokers)
{
    if (!restore->names_no_quorum || restore->only_verifies || (restore->roles.broker && brokers->count == 1))
        return false;

    int32_t id, count = 0;
    for (size_t at = 0; roster_next(old, &at, &id);)
        count++;

    /* Voters that are brokers too are known only by their reports. */
    const struct rule_nodes nodes = rule_nodes_of(old, &restore->arena);
    for (size_t i = 0; i < nodes.count; i++)
        count += nodes.items[i].is_controller && !roster_has(old, nodes.items[i].id);
    return count > 1;
}

static bool list_brokers(struct restore *restore, const struct image *old, broker_list *brokers)
{
    const struct image_broker *broker;
    struct buf ids = {0};
    bool fits = true;
    for (size_t i = 0; i < restore->brokers.count; i++)
        vec_push(brokers, restore->brokers.items[i]);
    for (size_t at = 0; !restore->brokers.count && map_next(&old->brokers, &at, &broker);) {
        int32_t id = broker->info.id;
        buf_printf(&ids, "%s%d", ids.size ? "," : "", id);
        vec_push(brokers, id);
        fits &= !restore->roles.broker || !roster_has(old, id) || is_voter(restore, id);
    }
    fits &= brokers->count > 0 &&
            restore->roles.broker == ids_include(brokers->items, (int32_t)brokers->count, restore->node_id);
    if (!fits && restore->brokers.count && !restore->roles.broker)
        findings_refuse(restore->findings, "--brokers names node %d, whose process.roles has no broker",
                        restore->node_id);
    else if (!fits && restore->brokers.count)
        findings_refuse(restore->findings, "--brokers does not name this broker, whose node.id is %d",
                        restore->node_id);
    else if (!fits)
        findings_refuse(restore->findings,
                        "the lost cluster had the brokers %.*s, which do not match node.id and "
                        "controller.quorum.voters. Name all new brokers with --brokers ID,...",
                        BUF_ARG(ids));
    buf_free(&ids);

    if (fits && lacks_voters(restore, old, brokers)) {
        findings_refuse(
            restore->findings,
            "%s has no controller.quorum.voters, and the lost cluster had several controllers. Add the "
            "line that the other nodes have, also if it names only this one",
            restore->file);
        return false;
    }
    return fits;
}

static void note_source_directories(struct restore_draft *draft)
{
    const struct image_broker *broker;
    char key[SOURCE_DIRECTORY_KEY], id[NUMBER_TEXT];

    for (size_t at = 0; map_next(&draft->source->set.metadata->image->brokers, &at, &broker);) {
        snprintf(id, sizeof id, "%d", broker->info.id);
        for (int32_t i = 0; i < broker->info.directory_count; i++)
            restore_image_set(draft->image, RESOURCE_TIER_CLUSTER, "",
                              source_directory_key(broker->info.directories[i], key), id);
    }
}

static void set_brokers(struct restore_draft *draft, const broker_list *brokers)
{
    const struct image *old = draft->source->set.metadata->image;
    const struct image_broker *broker;
    for (size_t at = 0; map_next(&old->brokers, &at, &broker);)
        image_apply(draft->image,
                    &(struct meta_record){.type = META_BROKER_GONE, .broker.id = broker->info.id});
    for (size_t i = 0; i < brokers->count; i++) {
        const struct meta_broker *before = image_broker(old, brokers->items[i]);
        /* The source's endpoints may belong to a cluster that is running. */
        struct endpoint nowhere = {STR(RESTORED_LISTENER), STR("127.0.0.1"), 0, 0};
        struct meta_broker info = {.id = brokers->items[i],
                                   .epoch = draft->image->next_offset - 1,
                                   .rack = before ? before->rack : STR_NULL,
                                   .endpoints = &nowhere,
                                   .endpoint_count = 1,
                                   .features = before ? before->features : NULL,
                                   .feature_count = before ? before->feature_count : 0,
                                   .fenced = true};
        image_apply(draft->image, &(struct meta_record){.type = META_BROKER, .broker = info});
    }
}

/* ---- partitions ---- */

/* A reassignment is taken as done. Replicas stay on their brokers where those exist. */
static struct id_list place(const struct meta_partition *old, const broker_list *brokers, size_t *turn)
{
    struct id_list replicas = {0};
    size_t wanted = 0;
    for (int32_t i = 0; i < old->replicas.count; i++) {
        int32_t id = old->replicas.ids[i];
        wanted += !ids_has(&old->removing, id);
        if (!ids_has(&old->removing, id) && ids_include(brokers->items, (int32_t)brokers->count, id))
            ids_add(&replicas, id);
    }
    wanted = wanted < 1 ? 1 : min_of(wanted, brokers->count);
    for (size_t at = (size_t)replicas.count < wanted ? (*turn)++ : 0; (size_t)replicas.count < wanted; at++)
        ids_add(&replicas, brokers->items[at % brokers->count]);
    return replicas;
}

static void set_partitions(struct restore_draft *draft, const broker_list *brokers)
{
    const struct image *old = draft->source->set.metadata->image;
    bool has_eligible = image_feature(old, "eligible.leader.replicas.version") > 0;
    const struct topic *topic;
    size_t turn = 0;
    int64_t shrunk = 0;
    for (size_t at = 0; map_next(&old->topics, &at, &topic);)
        for (int32_t i = 0; i < topic->partition_count; i++) {
            const struct meta_partition *before = &topic->partitions[i];
            struct meta_partition next = {.topic_id = topic->id,
                                          .index = i,
                                          .replicas = place(before, brokers, &turn),
                                          .leader = -1,
                                          .leader_epoch = draft->plan.leader_epoch + 1};
            *(has_eligible ? &next.eligible : &next.isr) = next.replicas;
            shrunk += next.replicas.count < before->replicas.count - before->removing.count;
            image_apply(draft->image, &(struct meta_record){.type = META_PARTITION, .partition = next});
        }
    if (shrunk)
        findings_differ(&draft->findings,
                        "%lld partitions have fewer replicas than before: there are %zu brokers",
                        (long long)shrunk, brokers->count);
}

static bool choose_epoch(struct restore *restore, struct restore_draft *draft)
{
    const struct topic *topic;
    int32_t epoch = max_of(draft->plan.leader_epoch, draft->image->fresh_epoch);
    for (size_t at = 0; map_next(&draft->image->topics, &at, &topic);)
        for (int32_t i = 0; i < topic->partition_count; i++)
            epoch = max_of(topic->partitions[i].leader_epoch, epoch);
    if (epoch > INT32_MAX - 2 * EPOCH_GAP || draft->image->next_producer_id > INT64_MAX / 2) {
        findings_refuse(restore->findings, "the checkpoint's leader epochs or producer ids are used up");
        return false;
    }
    if (!has_bug(BUG_EPOCHS_REUSED))
        draft->plan.leader_epoch = epoch + EPOCH_GAP;
    draft->image->fresh_epoch = draft->plan.leader_epoch + 1;
    draft->image->next_producer_id += PRODUCER_ID_GAP;
    return true;
}

/* ---- topics and configs ---- */

static void promote(struct restore_draft *draft, const struct topic *topic)
{
    struct mirrored_topic mirrored = image_mirrored_topic(draft->image, str_of(topic->name));
    char epoch[NUMBER_TEXT], count[NUMBER_TEXT];
    snprintf(epoch, sizeof epoch, "%d", draft->plan.leader_epoch + 1);
    snprintf(count, sizeof count, "%d", topic->partition_count);
    if (mirrored_is_read_only(&mirrored)) {
        findings_differ(&draft->findings,
                        "topic %s is promoted and accepts producers: mirrors are not restored", topic->name);
        restore_image_set(draft->image, RESOURCE_MIRROR_TOPIC, topic->name, MIRRORED_KEY_DETACHED, epoch);
        restore_image_set(draft->image, RESOURCE_MIRROR_TOPIC, topic->name, MIRRORED_KEY_PROMOTED, epoch);
        restore_image_set(draft->image, RESOURCE_MIRROR_TOPIC, topic->name, MIRRORED_KEY_PARTITIONS, count);
    }
    restore_image_set(draft->image, RESOURCE_MIRROR_TOPIC, topic->name, MIRRORED_KEY_MIRROR, NULL);
}

static void review_topics(struct restore_draft *draft)
{
    const struct image *old = draft->source->set.metadata->image;
    const struct topic *topic;
    char id[UUID_TEXT];
    for (size_t at = 0; map_next(&old->topics, &at, &topic);) {
        promote(draft, topic);
        /* A sweep of inherited objects knows no leader epochs, and would take those that are in use. */
        restore_image_set(draft->image, RESOURCE_TIER_DELETED, "", uuid_print(topic->id, id), NULL);
    }
}

/* What describes the lost nodes. */
static void drop_node_record(void *context, const struct meta_record *record)
{
    struct restore_draft *draft = context;
    struct meta_record removal = *record;
    if (record->type != META_CONFIG)
        return;
    const struct resource_key config = {draft->image, record->config.name, record->config.key};
    if (!resource_row(record->config.type).restore_drops(config))
        return;
    removal.config.value = STR_NULL;
    image_apply(draft->image, &removal);
}

/* The restored brokers have other addresses and files, so they start with the listeners of their own files.
 */
static void suspend_listener_marks(struct restore_draft *draft)
{
    const struct config_set *set;
    for (size_t at = 0; map_next(&draft->source->set.metadata->image->configs, &at, &set);)
        for (const char *const *key = dynamic_marked_keys; set->type == RESOURCE_BROKER && *key; key++) {
            const char *value = listener_intended_value(&set->values, *key);
            if (value)
                findings_differ(
                    &draft->findings,
                    "the dynamic config %s of broker %s is not applied until you set it again. It was %s",
                    *key, set->name, value);

            bool is_kept = value && image_config(draft->image, RESOURCE_BROKER, str_of(set->name), *key);
            char mark[OPTION_NAME_MAX];
            snprintf(mark, sizeof mark, DYNAMIC_MARK_PREFIX "%s", *key);
            restore_image_set(draft->image, RESOURCE_BROKER, set->name, mark,
                              is_kept ? DYNAMIC_MARK_SUSPENDED : NULL);
        }
}

/* The backup's time never goes back, so a clock that may be far ahead must not start it. */
static int64_t begin_ms(const struct restore_draft *draft)
{
    int64_t newest_ms = draft->source->set.newest_ms;
    bool is_jump = image_recorded_ms(draft->source->set.metadata->image) &&
                   draft->plan.made_ms - CLOCK_IGNORED_MS > newest_ms;
    return is_jump ? newest_ms : draft->plan.made_ms;
}

static void set_generations(struct restore_draft *draft)
{
    struct tier_generations old = image_tier_generations(draft->image);
    struct buf inherited = {0};
    char text[CLAIM_TEXT];
    restore_image_set(draft->image, RESOURCE_TIER_CLUSTER, "", claim_config_key(draft->image, text), NULL);
    restore_image_set(draft->image, RESOURCE_TIER_CLUSTER, "", TIER_KEY_FIRST, NULL);
    tier_generations_print(&old, &inherited);
    restore_image_set(draft->image, RESOURCE_TIER_CLUSTER, "", TIER_KEY_INHERITED,
                      (const char *)inherited.data);
    snprintf(text, sizeof text, "%016llx", (unsigned long long)draft->plan.generation);
    restore_image_set(draft->image, RESOURCE_TIER_CLUSTER, "", TIER_KEY_GENERATION, text);
    snprintf(text, sizeof text, "%lld", (long long)begin_ms(draft));
    restore_image_set(draft->image, RESOURCE_TIER_CLUSTER, "", TIER_KEY_RESTORED, text);
    buf_free(&inherited);
    /* Set in a restored source, it would let this copy delete the objects of that source. */
    const char *key = "remote.log.storage.delete.restored.enable";
    const struct config_set *set;
    for (size_t at = 0; map_next(&draft->source->set.metadata->image->configs, &at, &set);)
        if (set->type == RESOURCE_BROKER)
            restore_image_set(draft->image, RESOURCE_BROKER, set->name, key, NULL);
    suspend_listener_marks(draft);
}

/* The nodes compare their clocks with this time. The restore's clock or the source's may have been ahead. */
static void record_time(const struct restore *restore, struct restore_draft *draft)
{
    int64_t known_ms = draft->source->set.newest_ms;
    char text[sizeof "-9223372036854775808"];

    /* The backup's time can be ahead of the one that its cluster believed. */
    int64_t recorded_ms = image_recorded_ms(draft->source->set.metadata->image);
    if (recorded_ms && known_ms - CLOCKS_RECORD_INTERVAL_MS > recorded_ms)
        known_ms = recorded_ms;

    /* The nodes of a drill each make the same plan. */
    if (!recorded_ms && restore->generation && restore->now_ms < known_ms)
        known_ms = restore->now_ms;

    snprintf(text, sizeof text, "%lld", (long long)known_ms);
    if (image_checks_nodes(draft->image))
        restore_image_set(draft->image, RESOURCE_CLOCKS, "", CLOCKS_KEY_RECORDED, text);
}

/* The registry then skips ids, also if its topic comes back empty. */
static void fork_registry(struct restore_draft *draft)
{
    struct image *image = draft->image;
    char text[NUMBER_TEXT];
    if (!image_checks_nodes(image) || !image_topic(image, STR(REGISTRY_TOPIC)))
        return;

    snprintf(text, sizeof text, "%d", image_registry_id(image, REGISTRY_IDS_KEY_HIGHEST));
    restore_image_set(image, RESOURCE_CONTROLLER, REGISTRY_IDS, REGISTRY_IDS_KEY_FLOOR, text);
    restore_image_set(image, RESOURCE_CONTROLLER, REGISTRY_IDS, REGISTRY_IDS_KEY_FORK,
                      image_config(image, RESOURCE_TIER_CLUSTER, STR(""), TIER_KEY_GENERATION));
}

static void make_drill(struct restore *restore, struct restore_draft *draft)
{
    struct meta_record record = {.type = META_CLUSTER, .cluster.fresh_epoch = draft->image->fresh_epoch};
    char id[UUID_TEXT];

    restore_image_set(draft->image, RESOURCE_TIER_CLUSTER, "", TIER_KEY_DRILL_OF, draft->image->cluster_id);
    restore_addresses_note(restore, draft->source->set.metadata->image, draft->image);
    record.cluster.id = str_of(uuid_print(restored_id(draft->plan.generation, -1, "cluster"), id));
    image_apply(draft->image, &record);
}

bool restore_image_make(struct restore *restore, struct restore_draft *draft)
{
    broker_list brokers = {0};
    bool good =
        list_brokers(restore, draft->source->set.metadata->image, &brokers) && choose_epoch(restore, draft);
    if (good) {
        /* Logs of two plans then never pass for one another: the follower gets the leader's snapshot. */
        draft->image->next_offset += 2 + (int64_t)(draft->plan.generation % OFFSET_SPREAD);
        draft->image->epoch = 1;
        set_brokers(draft, &brokers);
        note_source_directories(draft);
        set_partitions(draft, &brokers);
        review_topics(draft);
        image_each_record(draft->source->set.metadata->image, drop_node_record, draft);
        set_generations(draft);
        restore_secrets_name(draft);
        fork_registry(draft);
        restore_tables_renew(restore, draft);
        record_time(restore, draft);
        if (restore->options.drill)
            make_drill(restore, draft);
        for (int32_t i = 0; i < restore->voters->voters.count; i++) {
            struct voters_record_voter *voter = &restore->voters->voters.items[i];
            voter->voter_directory_id =
                restored_directory_id(draft->plan.generation, voter->voter_id, 0, true);
        }
        struct kafka_metadata metadata = {
            .image = draft->image, .timestamp = draft->plan.made_ms, .quorum_epoch = draft->image->epoch};
        import_plan_make(&draft->plan.metadata, restore->node_id, &metadata, restore->voters,
                         &draft->findings);
        draft->image = NULL;
    }
    vec_free(&brokers);
    return good;
}
