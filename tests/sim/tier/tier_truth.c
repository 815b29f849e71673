/*
 * tier_truth.c - the remote segments as the metadata commits them; see tier.h.
 *
 *   O1  every committed offset from the partition's start on is readable from one history: a remote segment
 *       has the committed batches, all of decided transactions, follows the last one, and is committed in
 *       the leader epoch of its upload; no local log starts after the remote end; a leader that serves
 *       continues the remote segments
 *   O2  every object that the committed metadata refers to is in the store; none is overwritten; no fault
 *       costs the cluster its claim on the store
 *   O3  consumers get the uploaded batches, their aborted transactions and the right offset for a time; from
 *       the start on they get no error but a retriable one
 */
#include "broker/base/metadata/deleted_topics.h"
#include "broker/base/metadata/tiers.h"
#include "broker/core/replica/tiered.h"
#include "storage/tier.h"
#include "tests/sim/backup/backup.h"
#include "tests/sim/broker.h"
#include "tests/sim/controller/brokers.h"
#include "tests/sim/excuses.h"
#include "tests/sim/mirror/mirror.h"
#include "tests/sim/storage/deletions.h"
#include "tests/sim/tier/store.h"
#include "tests/sim/tier/tier.h"
#include "tests/sim/tier/tier_expiry.h"
#include "tests/sim/tier/tier_holds.h"

#include <stdlib.h>

struct remote_log { /* Of one partition. */
    struct place place;
    struct tier_state state;
    VEC(struct remote_segment) segments; /* The list. */
    int64_t given_up; /* Below it records were deleted while they did not have to be uploaded. */
    struct tier_expiry *expiry;
    int64_t lost_end;      /* What was committed and uploaded when its replicas lost their logs. */
    int32_t watched_epoch; /* The latest leader epoch that watch_latest_leader() has seen. */
    int64_t walked;        /* The version whose list was last walked. */
};

struct tier_truth {
    struct map remotes;    /* struct place -> struct remote_log */
    struct map referenced; /* Key -> struct remote_log */
    bool expects_sweep;
};

static const char *const endings[] = {".log", ".index"};

void tier_begin(struct world *world)
{
    store_begin(world);
    if (!world->store)
        return;

    world->truth->tier = mem_zalloc(sizeof *world->truth->tier);
    tier_holds_begin(world);
}

void tier_end(struct world *world)
{
    struct tier_truth *truth = world->truth->tier;
    struct remote_log *remote;
    store_end(world);
    if (!truth)
        return;
    for (size_t at = 0; map_next(&truth->remotes, &at, &remote);) {
        vec_free(&remote->segments);
        tier_expiry_free(remote->expiry);
        mem_free(remote);
    }
    map_free(&truth->remotes);
    map_free(&truth->referenced);
    mem_free(truth);
    tier_holds_end(world);
}

static struct remote_log *remote_of(const struct world *world, struct place place)
{
    struct remote_log *remote = map_get(&world->truth->tier->remotes, &place, sizeof place);
    if (!remote) {
        remote = mem_zalloc(sizeof *remote);
        remote->place = place;
        remote->expiry = tier_expiry_new(world, place);
        map_put(&world->truth->tier->remotes, &place, sizeof place, remote);
    }
    return remote;
}

static int64_t greater(int64_t a, int64_t b)
{
    return a > b ? a : b;
}

int64_t tier_start(const struct world *world, struct place place, int64_t local_start)
{
    if (!world->plan.tier.is_tiered)
        return local_start;
    const struct remote_log *remote = remote_of(world, place);
    return greater(remote->state.start, remote->given_up);
}

int64_t tier_remote_end(const struct world *world, struct place place)
{
    return remote_of(world, place)->state.head.end;
}

void tier_note_loss(struct world *world, struct place place)
{
    remote_of(world, place)->lost_end = truth_end(world, place);
}

bool tier_stands_in(const struct world *world, const struct history *history)
{
    return world->plan.tier.is_tiered && remote_of(world, history->place)->lost_end == history->end;
}

static bool config_is(const struct image *image, const char *topic, const char *key, const char *value)
{
    const char *own = image_config(image, RESOURCE_TOPIC, str_of(topic), key);
    return own && strcmp(own, value) == 0;
}

bool tier_is_disabled(const struct image *image, const char *topic)
{
    return config_is(image, topic, "remote.storage.enable", "false");
}

static struct tier_place place_in_store(const struct world *world, struct place place)
{
    struct tier_place in_store = {.topic_id = place.topic_id, .index = place.index};
    tier_place_cluster(&in_store, brokers_image(world)->cluster_id);
    return in_store;
}

/* ---- O2 ---- */

static void set_referenced(const struct world *world, struct remote_log *remote,
                           const struct remote_segment *segment, bool referenced)
{
    struct tier_place place = place_in_store(world, remote->place);
    char key[STORE_KEY_MAX];
    for (size_t i = 0; i < countof(endings); i++) {
        tier_key(&place, segment, endings[i], key);
        if (referenced && !store_peek(world, key))
            world_fail(world, "O2", "%s: the metadata refers to %s, which is not in the store",
                       truth_name(world, remote->place), key);
        if (referenced)
            map_put_str(&world->truth->tier->referenced, str_of(key), remote);
        else
            map_remove_str(&world->truth->tier->referenced, str_of(key));
    }
}

static void drop_segments(const struct world *world, struct remote_log *remote, int64_t first_sequence)
{
    while (remote->segments.count && remote->segments.items[0].sequence < first_sequence) {
        set_referenced(world, remote, &remote->segments.items[0], false);
        vec_remove(&remote->segments, 0);
    }
}

void tier_on_object_lost(const struct world *world, const char *key, int machine, bool removed)
{
    const struct remote_log *remote = map_get_str(&world->truth->tier->referenced, str_of(key));
    if (!removed)
        world_fail(world, "O2", "n%d overwrites %s", machine, key);
    if (remote)
        world_fail(world, "O2", "%s: n%d deletes %s, which the metadata refers to",
                   truth_name(world, remote->place), machine, key);
    tier_holds_check_removal(world, key, machine);
    tier_check_pruned(world, key, machine);
    backup_check_removal(world, key, machine);
}

/* ---- O1: a new segment ---- */

static bool is_aborted(const struct tier_index *index, const struct record_batch *batch)
{
    for (size_t i = 0; i < index->aborted.count; i++) {
        const struct aborted_txn *txn = &index->aborted.items[i];
        if (txn->producer_id == batch->producer_id && txn->first_offset <= batch->base_offset &&
            txn->last_offset > batch->base_offset)
            return true;
    }
    return false;
}

/* NULL: nothing is wrong with it. */
static const char *judge_batch(const struct committed *known, const struct tier_index *index,
                               const struct record_batch *batch)
{
    if (!known)
        return "is not committed";
    if (known->base != batch->base_offset || known->next != batch_next_offset(batch) ||
        known->epoch != batch->leader_epoch || known->crc != batch->crc || !batch_crc_ok(batch))
        return "is not the committed one";
    if (known->fate == FATE_OPEN)
        return "is in an open transaction";
    if (!(batch->attributes & BATCH_CONTROL) && is_aborted(index, batch) != (known->fate == FATE_ABORTED))
        return "has the wrong outcome of its transaction in the index";
    return NULL;
}

static void check_contents(const struct world *world, struct place place, const struct tier_state *state)
{
    const struct remote_segment *segment = &state->head;
    struct tier_place in_store = place_in_store(world, place);
    const char *name = truth_name(world, place), *problem;
    const struct tier_index *index;
    struct tier_access access;
    struct record_batch batch;
    char key[STORE_KEY_MAX];
    tier_access_init(&access, store_direct(world), &in_store, state);
    tier_key(&in_store, segment, ".log", key);
    if (access.walk.get(&access.walk, segment, &index))
        world_fail(world, "O1", "%s: the index of %s cannot be read", name, key);
    const struct buf *bytes = store_peek(world, key);
    int64_t next = segment->base;
    for (size_t at = 0; at < bytes->size; at += (size_t)batch.size, next = batch_next_offset(&batch)) {
        if (batch_view(bytes->data + at, bytes->size - at, &batch))
            world_fail(world, "O1", "%s: %s has no batch at byte %zu", name, key, at);
        if (mirror_check_read(
                world, place,
                &(struct mirror_read){"the store", next, &batch, is_aborted(index, &batch), false}))
            continue;
        if ((problem = judge_batch(truth_batch(world, place, next), index, &batch)))
            world_fail(world, "O1", "%s: the remote batch at %lld %s", name, (long long)next, problem);
    }
    if (next != segment->end || (int64_t)bytes->size != segment->size)
        world_fail(world, "O1", "%s: %s ends at %lld, and the metadata says %lld", name, key, (long long)next,
                   (long long)segment->end);
    tier_access_free(&access);
}

static void add_segment(const struct world *world, struct remote_log *remote,
                        const struct meta_partition *state, const struct tier_state *next)
{
    const struct remote_segment *last = &remote->state.head, *segment = &next->head;
    const char *name = truth_name(world, remote->place);
    if (segment->leader_epoch != state->leader_epoch)
        world_fail(world, "O1", "%s: an upload of leader epoch %d is committed in epoch %d", name,
                   segment->leader_epoch, state->leader_epoch);
    if (segment->sequence != last->sequence + 1 || segment->base < last->end ||
        segment->base > greater(last->end, tier_start(world, remote->place, 0)))
        world_fail(world, "O1", "%s: remote segment %lld begins at %lld, and segment %lld ended at %lld",
                   name, (long long)segment->sequence, (long long)segment->base, (long long)last->sequence,
                   (long long)last->end);
    set_referenced(world, remote, segment, true);
    vec_push(&remote->segments, *segment);
    if (!excused(truth_is_gone(world, remote->place), "O1: the topic may be deleted"))
        check_contents(world, remote->place, next);
}

static void note_state(const struct world *world, struct remote_log *remote,
                       const struct meta_partition *state, struct str text)
{
    const char *name = truth_name(world, remote->place);
    struct tier_state next;
    if (!tier_state_parse(text, &next))
        world_fail(world, "O1", "%s: the metadata has a state that cannot be parsed", name);
    world_say(world, "%s is tiered from %lld to %lld", name, (long long)next.start, (long long)next.head.end);
    if (next.start < remote->state.start)
        world_fail(world, "O1", "%s: its start moves from %lld to %lld", name, (long long)remote->state.start,
                   (long long)next.start);
    if (!truth_is_gone(world, remote->place) && !mirror_check_start(world, remote->place, next.start))
        tier_expiry_check_start(remote->expiry, next.start);
    if (next.head.id != remote->state.head.id)
        add_segment(world, remote, state, &next);
    drop_segments(world, remote, next.first_sequence);
    remote->state = next;
    int64_t first = remote->segments.count ? remote->segments.items[0].base : next.head.end;
    if (first > next.start)
        world_fail(world, "O1", "%s starts at %lld, and its remote segments at %lld", name,
                   (long long)next.start, (long long)first);
}

/* It was deleted, or its tiered storage was disabled. */
static void give_up(const struct world *world, struct remote_log *remote)
{
    drop_segments(world, remote, INT64_MAX);
    remote->given_up = greater(remote->given_up, greater(remote->state.start, remote->state.head.end));
    tier_expiry_permit(remote->expiry, remote->given_up);
    remote->state = (struct tier_state){0};
    remote->walked = 0;
}

static void note_topic_config(const struct world *world, struct str name)
{
    const struct topic *topic = image_any_topic(brokers_image(world), name);
    for (int32_t i = 0; topic && i < topic->partition_count; i++)
        tier_expiry_on_config(remote_of(world, (struct place){topic->id, i})->expiry);
}

void tier_note(struct world *world, const struct meta_record *record)
{
    const struct image *image = brokers_image(world);
    char key[TIER_INDEX_KEY];
    if (world->plan.tier.is_tiered)
        tier_holds_on_metadata(world, record, &world->truth->tier->referenced);
    if (world->plan.tier.is_tiered && record->type == META_TOPIC_GONE)
        for (int32_t i = 0; i < image_topic_by_id(image, record->topic.id)->partition_count; i++)
            give_up(world, remote_of(world, (struct place){record->topic.id, i}));
    if (record->type == META_CONFIG && record->config.type == RESOURCE_TIER_CLUSTER &&
        str_is(record->config.key, TIER_KEY_INHERITED) &&
        !excused(store_lacks_claims(world), "O2: a script hides the claims of the generation"))
        world_fail(world, "O2", "the cluster gives up its generation, though it has no copy");
    if (world->plan.tier.is_tiered && record->type == META_CONFIG && record->config.type == RESOURCE_TOPIC)
        note_topic_config(world, record->config.name);
    if (record->type != META_CONFIG || record->config.type != RESOURCE_TIER)
        return;
    const struct topic *topic = image_any_topic(image, record->config.name);
    text_join(key, sizeof key, record->config.key, "");
    struct remote_log *remote = remote_of(world, (struct place){topic->id, (int32_t)strtol(key, NULL, 10)});
    if (record->config.value.size >= 0)
        note_state(world, remote, &topic->partitions[remote->place.index], record->config.value);
    else if (tier_is_disabled(image, topic->name))
        give_up(world, remote);
    else
        world_fail(world, "O1", "%s loses its remote segments", truth_name(world, remote->place));
}

/* ---- O1: the replicas ---- */

static void check_local_start(struct world *world, const struct machine *machine, struct remote_log *remote,
                              int64_t start)
{
    int64_t partition_start = greater(remote->state.start, remote->given_up);
    if (start > greater(remote->state.head.end, partition_start)) {
        /* A controller may commit and apply a new state in its last iteration. The check is only put off. */
        if (!tier_expiry_may_skip_upload(remote->expiry, start) &&
            excused(world->truth->metadata.unseen, "O1: a controller may have committed an unseen state"))
            return;
        if (!tier_expiry_may_skip_upload(remote->expiry, start))
            world_fail(world, "O1", "%s: the log of %s starts at %lld, and the remote segments end at %lld",
                       truth_name(world, remote->place), machine->host, (long long)start,
                       (long long)remote->state.head.end);
        remote->given_up = start;
    } else if (start > partition_start) {
        world_exercise(world, WITH_TIERS);
    }

    tier_expiry_check_local(remote->expiry, machine);
}

/* A former leader need not have what later ones have uploaded. */
static bool continues_remote(const struct remote_segment *head, const struct partition *leader)
{
    const struct plog *log = leader->log;
    if (head->leader_epoch > leader->state.leader_epoch || log->start_offset >= head->end)
        return true;
    return log->end_offset >= head->end && epochs_at(&log->epochs, head->end - 1) == head->last_epoch;
}

/*
 * For a partition that may lose committed records. Only the latest leader can move the start, and its batches
 * after the remote segments may be new ones. false: it is not that leader.
 */
static bool watch_latest_leader(const struct machine *machine, struct remote_log *remote,
                                const struct partition *partition)
{
    int32_t epoch = partition->state.leader_epoch;
    if (partition->role != PARTITION_LEADER || epoch < remote->watched_epoch ||
        !continues_remote(&remote->state.head, partition))
        return false;

    /* Its log is about to restart after the remote segments, so its batches are not the partition's. */
    if (partition->tier && partition->tier->behind)
        return false;

    if (epoch > remote->watched_epoch)
        tier_expiry_truncate(remote->expiry, remote->state.head.end);
    remote->watched_epoch = epoch;
    tier_expiry_watch(remote->expiry, machine, partition);
    return true;
}

/* What the source of a mirror has deleted need not be uploaded, and need not have expired. */
static void watch_mirrored(const struct machine *machine, struct remote_log *remote,
                           const struct partition *partition)
{
    const struct world *world = machine->world;
    const struct source_topic *source = source_topic(world, str_of(partition->topic));
    int64_t start = partition->log->start_offset;

    tier_expiry_permit(remote->expiry, source->partitions[partition->index].highest_start);
    /* O5 is not checked on a mirror's followers, whose batches may be of another history. */
    if (source->tiered && !excused(!watch_latest_leader(machine, remote, partition),
                                   "O5: a mirror's replica is not its latest leader"))
        tier_expiry_check_local(remote->expiry, machine);

    if (start > greater(remote->state.head.end, remote->given_up)) {
        mirror_check_start(world, remote->place, start);
        remote->given_up = start;
    }
}

bool tier_watch(struct world *world, const struct machine *machine, const struct partition *partition,
                const struct history *history)
{
    if (world->plan.tier.is_tiered && history->mirrored)
        watch_mirrored(machine, remote_of(world, history->place), partition);
    if (!world->plan.tier.is_tiered || !plan_has_topic(history->topic))
        return true;
    struct remote_log *remote = remote_of(world, history->place);
    bool serves = !partition->tier || !partition->tier->behind;
    if (truth_is_gone(world, history->place))
        return serves;

    tier_expiry_permit(remote->expiry, deletions_requested(world, history->place));
    tier_expiry_watch(remote->expiry, machine, partition);
    check_local_start(world, machine, remote, partition->log->start_offset);
    if (partition->role != PARTITION_LEADER)
        return true;

    if (serves && !continues_remote(&remote->state.head, partition))
        world_fail(world, "O1", "%s: %s leads with a log that does not continue the remote segments at %lld",
                   history->name, machine->host, (long long)remote->state.head.end);
    if (!serves && !excused(remote->lost_end, "O1: a leader does not serve after replicas lost their logs"))
        world_fail(world, "O1", "%s: the leader %s waits for the store, though no committed record was lost",
                   history->name, machine->host);
    return serves;
}

void tier_watch_unclean(const struct machine *machine, const struct partition *partition)
{
    const struct world *world = machine->world;
    if (!world->plan.tier.is_tiered || partition->role != PARTITION_LEADER)
        return;

    struct remote_log *remote = remote_of(world, (struct place){partition->topic_id, partition->index});
    tier_expiry_permit(remote->expiry, deletions_requested(world, remote->place));
    watch_latest_leader(machine, remote, partition);
}

/* ---- O3 ---- */

void tier_check_error(const struct world *world, struct place place, int64_t offset, int16_t error)
{
    bool moved =
        error == KE_FENCED_LEADER_EPOCH || error == KE_UNKNOWN_LEADER_EPOCH || error == KE_UNKNOWN_TOPIC_ID;
    if (!world->plan.tier.is_tiered || !error || moved || client_error_passes(error) ||
        truth_is_gone(world, place))
        return;
    if (error != KE_OFFSET_OUT_OF_RANGE || offset >= tier_start(world, place, 0))
        world_fail(world, "O3", "a consumer gets %s at %lld of %s, which starts at %lld",
                   kafka_error_name(error), (long long)offset, truth_name(world, place),
                   (long long)tier_start(world, place, 0));
}

void tier_check_read(const struct world *world, struct place place, const struct record_batch *batch,
                     int hidden)
{
    if (!world->plan.tier.is_tiered || batch->base_offset >= tier_remote_end(world, place) ||
        truth_is_gone(world, place))
        return;
    const struct committed *known = truth_batch(world, place, batch->base_offset);
    if (!batch_crc_ok(batch) || known->base != batch->base_offset || known->crc != batch->crc ||
        known->epoch != batch->leader_epoch)
        world_fail(world, "O3", "a consumer gets another batch at %lld of %s than was uploaded",
                   (long long)batch->base_offset, truth_name(world, place));
    if (hidden >= 0 && !(batch->attributes & BATCH_CONTROL) && hidden != (known->fate == FATE_ABORTED))
        world_fail(world, "O3", "a consumer is told the wrong outcome of the uploaded batch at %lld of %s",
                   (long long)batch->base_offset, truth_name(world, place));
}

/* ---- liveness ---- */

static void walk_list(const struct world *world, struct remote_log *remote)
{
    struct tier_place place = place_in_store(world, remote->place);
    struct tier_access access;
    struct remote_segment found;
    tier_access_init(&access, store_direct(world), &place, &remote->state);
    for (size_t i = 0; remote->walked != remote->state.version && i < remote->segments.count; i++)
        if (tier_find_offset(&access.walk, remote->segments.items[i].base, &found) ||
            found.id != remote->segments.items[i].id)
            world_fail(world, "O1", "%s: the list in the store does not lead to the segment at %lld",
                       truth_name(world, remote->place), (long long)remote->segments.items[i].base);
    remote->walked = remote->state.version;
    tier_access_free(&access);
}

static bool has_caught_up(const struct world *world, const struct meta_partition *state, struct buf *why)
{
    struct place place = {state->topic_id, state->index};
    int64_t end = truth_end(world, place), most = world->plan.tier.local_bytes;
    if (greater(tier_remote_end(world, place), tier_start(world, place, 0)) < end)
        buf_printf(why, "%s is uploaded up to %lld of %lld", truth_name(world, place),
                   (long long)tier_remote_end(world, place), (long long)end);
    for (int32_t i = 0; i < state->replicas.count && most >= 0 && !why->size; i++) {
        const struct node *node = broker_node(&world->machines[state->replicas.ids[i]]);
        const struct partition *replica = replicas_find(&node->replicas, place.topic_id, place.index);
        if (!replica) {
            buf_printf(why, "n%d has not created a replica of a tiered topic", node->runtime.id);
            break;
        }

        const struct plog *log = replica->log;
        /* The end of what was given up is not in the store, which local retention goes by. */
        if (tier_remote_end(world, place) == end && plog_size(log) - log->segments.items[0]->size > most)
            buf_printf(why, "n%d keeps %lld bytes of %s", node->runtime.id, (long long)plog_size(log),
                       truth_name(world, place));
    }
    return !why->size;
}

struct garbage_search {
    const struct tier_truth *truth;
    struct buf *why;
    struct map backed_up; /* The keys that backups keep. */
};

static bool look_for_garbage(void *context, const struct store_object *object)
{
    const struct garbage_search *search = context;
    if (!strstr(object->key, "/checkpoints/") && !strstr(object->key, "/claims/") &&
        !map_get_str(&search->truth->referenced, str_of(object->key)) &&
        !map_get_str(&search->backed_up, str_of(object->key)))
        buf_printf(search->why, "nothing refers to %s, and it is not deleted", object->key);
    return !search->why->size;
}

static bool is_swept(const struct world *world, struct buf *why)
{
    struct store *store = store_direct(world);
    struct garbage_search search = {.truth = world->truth->tier, .why = why};
    backup_add_kept_keys(world, &search.backed_up);

    enum err err = store->ops->list(store, "", "", look_for_garbage, &search, why);
    map_free(&search.backed_up);
    return !err && !why->size;
}

bool tier_is_well(struct world *world, struct buf *why)
{
    const struct image *image = brokers_image(world);
    const struct topic *topic;
    struct remote_log *remote;
    if (!world->store)
        return true;
    for (size_t at = 0; map_next(&image->topics, &at, &topic);) {
        bool uploads = config_is(image, topic->name, "remote.storage.enable", "true") &&
                       !config_is(image, topic->name, "remote.log.copy.disable", "true");
        for (int32_t i = 0; uploads && i < topic->partition_count; i++)
            if (!has_caught_up(world, &topic->partitions[i], why))
                return false;
    }
    if (world->truth->tier->expects_sweep && !is_swept(world, why))
        return false;
    for (size_t at = 0; map_next(&world->truth->tier->remotes, &at, &remote);)
        walk_list(world, remote);
    return true;
}

void tier_expect_sweep(struct world *world, void (*get_well)(struct world *world))
{
    world->truth->tier->expects_sweep = false;
    get_well(world);

    tier_holds_await_end(world);
    world->truth->tier->expects_sweep = true;
    get_well(world);
}
