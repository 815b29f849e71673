/* truth.c - see truth.h. */
#include "tests/sim/truth.h"

#include "broker/core/replica/tiered.h"
#include "tests/sim/api/node_acks.h"
#include "tests/sim/api/searcher.h"
#include "tests/sim/api/throttles.h"
#include "tests/sim/backup/backup.h"
#include "tests/sim/balancer/balancer.h"
#include "tests/sim/broker.h"
#include "tests/sim/controller/brokers.h"
#include "tests/sim/controller/decisions.h"
#include "tests/sim/excuses.h"
#include "tests/sim/facts.h"
#include "tests/sim/group/mixed_commits.h"
#include "tests/sim/group/shares.h"
#include "tests/sim/late.h"
#include "tests/sim/mirror/mirror.h"
#include "tests/sim/node/mistakes.h"
#include "tests/sim/quorum/quorum.h"
#include "tests/sim/rare/rare.h"
#include "tests/sim/registry/schemas.h"
#include "tests/sim/replica/acks1.h"
#include "tests/sim/replica/commits.h"
#include "tests/sim/replica/replication.h"
#include "tests/sim/replica/unclean.h"
#include "tests/sim/share/takings.h"
#include "tests/sim/share/waits.h"
#include "tests/sim/slowness.h"
#include "tests/sim/storage/cleaned.h"
#include "tests/sim/storage/deletions.h"
#include "tests/sim/storage/keys.h"
#include "tests/sim/storage/platter.h"
#include "tests/sim/table/table.h"
#include "tests/sim/tier/tier.h"
#include "tests/sim/txn/ledger.h"
#include "tests/sim/txn/markers.h"

#include <stdio.h>

struct sequence { /* Of a producer in a partition. */
    int16_t epoch;
    int32_t next;
    int64_t end; /* Behind the last of its records. */
};

static void init_history(struct history *history)
{
    for (int i = 0; i <= MACHINES_MAX; i++)
        history->leads[i] = -1;
}

void truth_init(struct world *world)
{
    world->truth = mem_zalloc(sizeof *world->truth);
    world->truth->world = world;
    init_history(&world->truth->metadata);
    facts_init(world);
    quorum_truth_init(world);
    decisions_init(world);
    acks1_begin(world);
    unclean_begin(world);
    snprintf(world->truth->metadata.name, sizeof world->truth->metadata.name, "%s", METADATA_TOPIC);
    brokers_init(world);
    platter_init(world);
    markers_init(world);
    deletions_begin(world);
    mirror_begin(world);
    tier_begin(world);
    backup_truth_begin(world);
    balancer_truth_begin(world);
    table_truth_begin(world);
}

static void free_history(struct history *history)
{
    struct sequence *sequence;
    for (size_t at = 0; map_next(&history->producers, &at, &sequence);)
        mem_free(sequence);
    map_free(&history->producers);
    keys_free(history);
    ledger_free(history);
    mem_free(history->watched);
    vec_free(&history->batches);
    vec_free(&history->leaders);
    vec_free(&history->searchable);
}

void truth_free(struct world *world)
{
    schemas_free(world);
    mixed_commits_free(world);
    mistakes_free(world);
    struct history *history;
    facts_free(world);
    throttles_free(world);
    map_free(&world->truth->fetch_offsets);
    map_free(&world->truth->proposals);
    for (size_t at = 0; map_next(&world->truth->partitions, &at, &history);) {
        free_history(history);
        mem_free(history);
    }
    map_free(&world->truth->partitions);
    map_free(&world->truth->deleted);
    map_free(&world->truth->kept);
    map_free(&world->truth->later_names);
    map_free(&world->truth->purged);
    map_free(&world->truth->doomed);
    map_free(&world->truth->awaited);
    map_free(&world->truth->returned);
    vec_free(&world->truth->promises);
    vec_free(&world->truth->rotted);
    for (int i = 0; i <= MACHINES_MAX; i++)
        vec_free(&world->truth->seen[i]);
    free_history(&world->truth->metadata);
    quorum_truth_free(world);
    decisions_free(world);
    acks1_end(world);
    unclean_end(world);
    brokers_free(world);
    platter_free(world);
    markers_free(world);
    deletions_end(world);
    mirror_end(world);
    backup_truth_end(world);
    tier_end(world);
    balancer_truth_end(world);
    table_truth_end(world);
    shares_free(world);
    takings_free(world);
    waits_free(world);
    ledger_free_progress(world);
    mem_free(world->truth);
}

static struct history *find_history(const struct world *world, struct uuid topic_id, int32_t index)
{
    struct place place = {topic_id, index};
    return map_get(&world->truth->partitions, &place, sizeof place);
}

/* By the plan and by Kafka's configs of the internal topics. */
static bool is_compacted(const struct world *world, const char *topic)
{
    if (plan_has_topic(topic))
        return world->plan.compact;
    return strcmp(topic, "__consumer_offsets") == 0 || strcmp(topic, "__transaction_state") == 0 ||
           strcmp(topic, "_schemas") == 0;
}

static struct history *history_of(struct world *world, const struct partition *partition)
{
    struct history *history = find_history(world, partition->topic_id, partition->index);
    if (!history) {
        struct place place = {partition->topic_id, partition->index};
        history = mem_zalloc(sizeof *history);
        init_history(history);
        snprintf(history->topic, sizeof history->topic, "%s", truth_first_name(world, partition));
        snprintf(history->name, sizeof history->name, "%s-%d", history->topic, partition->index);
        history->place = place;
        history->mirrored = source_topic(world, str_of(history->topic)) != NULL;
        history->compacted = is_compacted(world, history->topic) && !history->mirrored;
        map_put(&world->truth->partitions, &place, sizeof place, history);
    }
    return history;
}

/* ---- what is committed ---- */

static const struct committed *find_committed(const struct history *history, int64_t offset)
{
    size_t low = 0, high = history->batches.count;
    while (low < high) {
        size_t middle = (low + high) / 2;
        if (history->batches.items[middle].next <= offset)
            low = middle + 1;
        else
            high = middle;
    }
    return low < history->batches.count ? &history->batches.items[low] : NULL;
}

/*
 * I1: each batch of an idempotent producer stands there once, and behind the one before it. When retention
 * has taken all that it wrote, a replica that begins behind that has never heard of it, and neither has
 * Kafka's.
 */
static void note_producer(const struct world *world, struct history *history, int64_t start_offset,
                          const struct record_batch *batch)
{
    if (batch->producer_id < 0 || (batch->attributes & BATCH_CONTROL) ||
        topic_is_internal(str_of(history->topic)))
        return; /* What a coordinator writes for a transaction is not numbered. */
    struct sequence *sequence = map_get_int(&history->producers, batch->producer_id);
    if (!sequence) {
        sequence = mem_zalloc(sizeof *sequence);
        sequence->epoch = -1;
        map_put_int(&history->producers, batch->producer_id, sequence);
    }
    if (batch->producer_epoch > sequence->epoch)
        *sequence = (struct sequence){batch->producer_epoch, 0, INT64_MAX};
    bool forgotten = sequence->end <= tier_start(world, history->place, start_offset);
    if (batch->producer_epoch != sequence->epoch ||
        (batch->base_sequence != sequence->next &&
         !excused(forgotten, "I1: all batches of a producer were deleted")))
        world_fail(world, "I1",
                   "%s: producer %lld wrote sequence %d of epoch %d at offset %lld; %d was to come",
                   history->name, (long long)batch->producer_id, batch->base_sequence, batch->producer_epoch,
                   (long long)batch->base_offset, sequence->next);
    sequence->next = (int32_t)(((int64_t)batch->base_sequence + batch->last_offset_delta + 1) & INT32_MAX);
    sequence->end = batch_next_offset(batch);
}

static void extend(struct world *world, struct history *history, int64_t start_offset,
                   const struct record_batch *batch)
{
    if (history == &world->truth->metadata)
        brokers_note(world, batch);
    rewritten_check(world, history, batch);
    writer_committed(world, history->place, batch);
    note_producer(world, history, start_offset, batch);
    vec_push(&history->batches, ((struct committed){.base = batch->base_offset,
                                                    .next = batch_next_offset(batch),
                                                    .epoch = batch->leader_epoch,
                                                    .crc = batch->crc,
                                                    .sent_crc = rewritten_sent_crc(world, batch),
                                                    .max_timestamp = batch->max_timestamp,
                                                    .is_marker = batch->attributes & BATCH_CONTROL}));
    history->end = batch_next_offset(batch);
    if (history->compacted)
        keys_note(history, batch);
    if (history != &world->truth->metadata)
        searcher_note(world, history, batch);
    takings_committed(world, history, batch);
    table_note_batch(world, history, batch);
    markers_note(world, history, batch);
    node_acks_note(world, history, batch);
    if (batch->attributes & BATCH_TRANSACTIONAL)
        late_on_txn_batch(world);
    ledger_note(world, history, batch);
    backup_note_batch(world, history, batch);
    if (history == &world->truth->metadata)
        decisions_note(world, batch);
}

/*
 * May a leader have committed more than was seen? One that died in the middle of a turn, or whose replica
 * went in that turn: moved away, or with its topic.
 */
static bool is_unseen(const struct world *world, const struct history *history)
{
    if (history->unseen || truth_is_gone(world, history->place))
        return true;
    for (int i = 1; i <= world->plan.nodes && history != &world->truth->metadata; i++) {
        const struct node *node = broker_node(&world->machines[i]);
        if (node && history->leads[i] >= 0 &&
            !replicas_find(&node->replicas, history->place.topic_id, history->place.index))
            return true;
    }
    return false;
}

/*
 * Compares a machine's log with the history up to `watermark`. The log of a leader, or of one that has led
 * until this turn, may go on where the history ends: what it has just committed is history now.
 */
static void agree(struct world *world, const struct machine *machine, const struct plog *log,
                  struct history *history, int64_t watermark, bool leads)
{
    const char *broken = history == &world->truth->metadata ? "R5" : leads ? "P1" : "P10";
    int64_t from = history->agreed[machine->number];
    if (watermark <= from) {
        history->agreed[machine->number] = watermark;
        return;
    }
    if (watermark > history->end && !leads &&
        !excused(is_unseen(world, history), "P10: a leader may have committed unseen records (also R5)"))
        world_fail(world, broken, "%s: the follower %s takes %lld for committed, and only %lld is",
                   history->name, machine->host, (long long)watermark, (long long)history->end);
    /* A power failure can bring back what is left of a deleted topic. */
    if (from < log->start_offset && truth_is_gone(world, history->place))
        from = log->start_offset;
    struct log_walk walk;
    log_walk_init(&walk, machine, log, from > log->start_offset ? from : log->start_offset);
    for (; log_walk_next(&walk) && walk.batch.base_offset < watermark;
         from = batch_next_offset(&walk.batch)) {
        const struct record_batch *batch = &walk.batch;
        if (history != &world->truth->metadata)
            replication_check_batch(world, machine, history, &walk, from);
        if (batch->base_offset >= history->end) {
            extend(world, history, log->start_offset, batch);
            continue;
        }
        if (history->compacted) {
            keys_check(world, history, from, batch, machine->host);
            continue;
        }
        const struct committed *known = find_committed(history, batch->base_offset);
        if (known->base != batch->base_offset || known->next != batch_next_offset(batch) ||
            known->epoch != batch->leader_epoch || known->crc != batch->crc)
            world_fail(world, broken,
                       "%s: %s %s has records of epoch %d at %lld where records of epoch %d were committed",
                       history->name, leads ? "the leader" : "the follower", machine->host,
                       batch->leader_epoch, (long long)batch->base_offset, known->epoch);
    }
    if (history->end < watermark && !truth_is_remnant(machine, history->place))
        world_fail(world, broken, "%s: %s commits up to %lld, and its log ends before", history->name,
                   machine->host, (long long)watermark);
    history->agreed[machine->number] = watermark;
}

/* One leader in each epoch, and it has all that earlier ones have committed. */
static void note_leader(const struct world *world, const struct machine *machine, struct history *history,
                        int32_t epoch, int64_t log_end)
{
    bool metadata = history == &world->truth->metadata;
    if (history->leads[machine->number] == epoch)
        return;
    history->leads[machine->number] = epoch;
    while (history->leaders.count <= (size_t)epoch)
        vec_push(&history->leaders, 0);
    int32_t *leader = &history->leaders.items[epoch];
    if (*leader && *leader != machine->number)
        world_fail(world, metadata ? "R1" : "P8", "%s: n%d and %s both lead in epoch %d", history->name,
                   *leader, machine->host, epoch);
    *leader = machine->number;
    world_say(world, "%s leads %s in epoch %d from %lld on; %lld are committed", machine->host, history->name,
              epoch, (long long)log_end, (long long)history->end);
    if ((size_t)epoch + 1 == history->leaders.count && log_end < history->end)
        world_fail(world, metadata ? "R5" : "P3",
                   "%s: the new leader %s ends at %lld, and %lld are committed", history->name, machine->host,
                   (long long)log_end, (long long)history->end);
}

/* A leader that is cut off may not know of its successor, or of what that has committed. */
static bool is_latest_leader(const struct history *history, const struct machine *machine)
{
    return (size_t)history->leads[machine->number] + 1 == history->leaders.count;
}

/* ---- watching the nodes ---- */

static void watch_quorum(struct world *world, struct machine *machine, struct quorum *quorum)
{
    struct history *history = &world->truth->metadata;
    const struct raft *raft = &quorum->raft;
    bool leads = raft->role == RAFT_LEADER, led = history->leads[machine->number] >= 0;
    raft_check(raft);
    plog_check(quorum->log);
    quorum_watch_before(world, machine, quorum);
    if (leads)
        note_leader(world, machine, history, raft->durable.epoch, quorum->log->end_offset);
    else
        history->leads[machine->number] = -1;
    if (raft->high_watermark > history->agreed[machine->number])
        agree(world, machine, quorum->log, history, raft->high_watermark, leads || led);
    if (leads && raft->high_watermark > raft->epoch_start && is_latest_leader(history, machine))
        history->unseen = false;
    quorum_watch_after(world, machine, quorum);
}

/* I2: a tiered log knows the producers whose batches are only in the store, or waits for their snapshot. */
static void check_remote_producers(const struct world *world, const struct machine *machine,
                                   const struct partition *partition, const struct history *history)
{
    const struct sequence *sequence;
    struct str key;
    int64_t id, start = tier_start(world, history->place, 0);
    if (truth_is_gone(world, history->place) ||
        excused(!ids_has(&partition->state.isr, machine->number), "I2: a tiered replica is not in the ISR"))
        return;
    for (size_t at = 0; map_next_key(&history->producers, &at, &key, &sequence);) {
        memcpy(&id, key.data, sizeof id);
        if (sequence->end > start && sequence->end <= partition->log->start_offset &&
            !producers_find(&partition->log->producers, id))
            world_fail(world, "I2", "%s: %s does not know the producer %lld, whose batches end at %lld",
                       history->name, machine->host, (long long)id, (long long)sequence->end);
    }
}

static void watch_partition(struct world *world, struct machine *machine, const struct partition *partition,
                            struct history *history)
{
    int64_t watermark = partition->isr.high_watermark, seen = history->agreed[machine->number];
    bool leads = partition->role == PARTITION_LEADER;
    int32_t led = history->leads[machine->number];
    isr_check(&partition->isr);
    plog_check(partition->log);
    deletions_watch(machine, partition, history);
    backup_watch(machine, partition, history);
    if (!tier_watch(world, machine, partition, history))
        return;
    mistakes_watch(machine, partition, history);
    if (leads)
        note_leader(world, machine, history, partition->state.leader_epoch, partition->log->end_offset);
    else
        history->leads[machine->number] = -1;
    if (history->mirrored ? mirror_watch(world, machine, partition, history) : watermark != seen)
        agree(world, machine, partition->log, history, watermark, leads || led >= 0);
    if (leads)
        slowness_watch(world, history, partition->log->end_offset);
    cleaned_watch(machine, partition, history);
    replication_watch(world, machine, partition, history);
    if (leads && watermark > seen && !excused(history->mirrored, "P2: the partition is mirrored"))
        commits_check(machine, partition);
    takings_watch(world, partition, history);
    if (leads)
        waits_watch(machine, partition, history);
    if (partition->tier &&
        !excused(leads ? tiered_lacks_producers(partition) : partition->log->producers.unknown_before != 0,
                 "I2: a tiered log waits for its producer snapshot"))
        check_remote_producers(world, machine, partition, history);
    if (leads && watermark >= partition->isr.epoch_start && is_latest_leader(history, machine))
        history->unseen = false; /* It has all that earlier leaders committed. */
}

/* Whoever is alive later may be behind, and know an earlier topic of the same name. */
static void note_topics(const struct world *world, const struct image *image)
{
    if (image->next_offset <= world->truth->topics_at)
        return;
    world->truth->topics_at = image->next_offset;
    for (int i = 0; i < world->plan.topics; i++) {
        const struct topic *topic = image_topic(image, str_of(plan_topic(i)));
        world->truth->topics[i] = topic ? topic->id : UUID_ZERO;
    }
}

static bool is_of(const struct history *history, const struct partition *partition)
{
    return history->place.index == partition->index &&
           memcmp(&history->place.topic_id, &partition->topic_id, sizeof partition->topic_id) == 0;
}

void truth_watch_last(struct world *world, struct machine *machine, const struct partition *partition)
{
    struct history *history = find_history(world, partition->topic_id, partition->index);
    int64_t watermark = partition->isr.high_watermark;
    if (history && history->leads[machine->number] >= 0 && watermark != history->agreed[machine->number] &&
        (!history->mirrored || mirror_watch(world, machine, partition, history)))
        agree(world, machine, partition->log, history, watermark, true);
}

void truth_watch(struct world *world, struct machine *machine)
{
    struct node *node = broker_node(machine);
    struct partition *partition;
    size_t i = 0;
    platter_watch(world, machine); /* First: a log that was opened wrongly breaks much else. */
    watch_quorum(world, machine, &node->quorum);
    if (node->replicas.rot_found && !excused(machine->had_rot, "S6: the node has had bit rot"))
        world_fail(world, "S6", "%s takes good records for damaged", machine->host);
    throttles_watch(machine);
    rot_watch(world, machine);
    note_topics(world, node->view.image);
    note_topics(world, brokers_image(world)); /* A node with a blocked loop applies it late. */
    brokers_watch(world, machine);
    decisions_watch(world, node);
    balancer_truth_watch(machine);
    for (size_t at = 0; map_next(&node->replicas.partitions, &at, &partition); i++) {
        if (world->truth->seen[machine->number].count == i)
            vec_push(&world->truth->seen[machine->number], &world->truth->metadata);
        struct history **history = &world->truth->seen[machine->number].items[i];
        if (!partition->log ||
            (!partition->configured && !find_history(world, partition->topic_id, partition->index)))
            continue; /* The node has no metadata for it yet. */
        if (excused(world->plan.lossy_topic && strcmp(partition->topic, world->plan.lossy_topic) == 0,
                    "P1: a script destroys records of a topic, and checks it itself (also P2 to P11)"))
            continue;
        if (unclean_is_at(world, (struct place){partition->topic_id, partition->index})) {
            unclean_watch(machine, partition);
            tier_watch_unclean(machine, partition);
            continue;
        }
        if (!is_of(*history, partition))
            *history = history_of(world, partition);
        watch_partition(world, machine, partition, *history);
    }
    markers_watch(world, machine);
}

void truth_restart(struct world *world, struct machine *machine)
{
    struct history *history = &world->truth->metadata;
    quorum_truth_restart(world, machine);
    decisions_restart(world, machine);
    acks1_restart(world, machine);
    unclean_restart(world, machine);
    brokers_restart(world, machine);
    platter_restart(world, machine);
    markers_restart(world);
    for (size_t at = 0; history;) {
        replication_forget(history, machine);
        history->unseen |= machine->blown && history->leads[machine->number] >= 0;
        history->agreed[machine->number] = 0;
        history->leads[machine->number] = -1;
        if (!map_next(&world->truth->partitions, &at, &history))
            history = NULL;
    }
}

/* ---- what clients are told ---- */

int64_t truth_end(const struct world *world, struct place place)
{
    const struct history *history = find_history(world, place.topic_id, place.index);
    if (unclean_is_at(world, place))
        return unclean_latest(world->truth->unclean)->end;
    return history ? history->end : 0;
}

const struct committed *truth_batch(const struct world *world, struct place place, int64_t offset)
{
    const struct history *history = find_history(world, place.topic_id, place.index);
    if (unclean_is_at(world, place))
        return unclean_batch(world->truth->unclean, offset);
    return history ? find_committed(history, offset) : NULL;
}

bool truth_may_go_on(const struct world *world, struct place place)
{
    return unclean_is_at(world, place) || is_unseen(world, find_history(world, place.topic_id, place.index));
}

/* false: it may be so, but the leader that committed it died before it was seen. */
static bool check_batch(const struct world *world, const struct history *history,
                        const struct committed *batch, const char *invariant, const char *who)
{
    const char *name = history ? history->name : "an unknown partition";
    if (history && batch->next > history->end &&
        excused(is_unseen(world, history), "P11: a leader may have committed unseen records (P1 waits)"))
        return false;
    if (!history || batch->next > history->end)
        world_fail(world, invariant, "%s: %s up to %lld, and %lld are committed", name, who,
                   (long long)batch->next, history ? (long long)history->end : 0);
    const struct committed *known = find_committed(history, batch->base);
    bool is_same = batch->sent_crc ? known->sent_crc == batch->sent_crc : known->crc == batch->crc;
    if (known->base != batch->base || known->next != batch->next || !is_same)
        world_fail(world, invariant, "%s: %s other records at %lld than are committed there", name, who,
                   (long long)batch->base);
    return true;
}

void truth_acknowledged(struct world *world, struct place place, int64_t base,
                        const struct record_batch *batch)
{
    struct promise promise = {place,
                              {.base = base,
                               .next = base + batch->last_offset_delta + 1,
                               .epoch = -1,
                               .crc = batch->crc,
                               .sent_crc = rewritten_sent_crc(world, batch)}};
    const struct history *history = find_history(world, place.topic_id, place.index);
    if (!check_batch(world, history, &promise.batch, "P1", "a producer was promised records"))
        vec_push(&world->truth->promises, promise);
}

void truth_check_promises(struct world *world)
{
    acks1_check_losses(world);
    for (size_t i = 0; i < world->truth->promises.count; i++) {
        const struct promise *promise = &world->truth->promises.items[i];
        const struct history *history = find_history(world, promise->place.topic_id, promise->place.index);
        if (!truth_is_gone(world, promise->place) &&
            !check_batch(world, history, &promise->batch, "P1", "a producer was promised records"))
            world_fail(world, "P1", "acknowledged records at %lld are lost", (long long)promise->batch.base);
    }
}

void truth_read(struct world *world, struct place place, int64_t from, const struct record_batch *batch,
                const char *who)
{
    const struct history *history = find_history(world, place.topic_id, place.index);
    struct committed read = {
        .base = batch->base_offset, .next = batch_next_offset(batch), .epoch = -1, .crc = batch->crc};
    if (history && history->compacted && batch_next_offset(batch) <= history->end) {
        keys_check(world, history, from, batch, who);
        return;
    }
    if (batch->base_offset > from)
        world_fail(world, "P11", "%s wants the record %lld of %s and gets %lld", who, (long long)from,
                   truth_name(world, place), (long long)batch->base_offset);
    check_batch(world, history, &read, "P11", who);
}

void truth_told(struct world *world, struct place place, int64_t end, const char *who)
{
    const struct history *history = find_history(world, place.topic_id, place.index);
    if (end > 0 &&
        (!history || (end > history->end &&
                      !excused(is_unseen(world, history), "P5: a leader may have committed unseen records"))))
        world_fail(world, "P5", "%s is told that %lld records of %s are committed, and %lld are", who,
                   (long long)end, history ? history->name : "an unknown partition",
                   history ? (long long)history->end : 0);
}
