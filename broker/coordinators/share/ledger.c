/* ledger.c - see ledger.h. */
#include "broker/coordinators/share/ledger.h"

#include "common/bugs.h"
#include "common/marks.h"
#include "messages.h"

/* So many records come in before the log is freed of those that nobody needs, if no segment is full before.
 */
enum { PRUNE_AFTER = 10000 };

struct str share_id_key(struct share_id id, struct arena *arena)
{
    char text[UUID_TEXT];
    return arena_printf(arena, "%.*s:%s:%d", STR_ARG(id.group), uuid_print(id.topic_id, text), id.partition);
}

/* ---- the ledgers of a shard ---- */

size_t share_map_key(struct share_id id, uint8_t key[SHARE_KEY_MAX])
{
    size_t size = id.group.size > 0 ? (size_t)id.group.size : 0;
    size = size > INT16_MAX ? INT16_MAX : size;
    memcpy(key, id.topic_id.bytes, sizeof id.topic_id);
    put_be32(key + sizeof id.topic_id, (uint32_t)id.partition);
    memcpy(key + sizeof id.topic_id + 4, id.group.data ? id.group.data : "", size);
    return sizeof id.topic_id + 4 + size;
}

static struct share_id id_of(const struct ledger *ledger)
{
    return (struct share_id){str_of(ledger->group), ledger->topic_id, ledger->partition};
}

struct ledger *ledger_find(const struct ledgers *ledgers, struct share_id id)
{
    uint8_t key[SHARE_KEY_MAX];
    return map_get(&ledgers->by_key, key, share_map_key(id, key));
}

static void count(const struct ledgers *ledgers, const struct ledger *ledger, int sign)
{
    enum { IN_MAP = 96 };
    ledgers->shard->coordinators->lasting_bytes[LASTING_LEDGERS] +=
        sign * (int64_t)(sizeof *ledger + IN_MAP + 2 * strlen(ledger->group));
}

static struct ledger *make(struct ledgers *ledgers, struct share_id id)
{
    uint8_t key[SHARE_KEY_MAX];
    struct ledger *ledger = ledger_find(ledgers, id);
    if (ledger)
        return ledger;
    ledger = mem_zalloc(sizeof *ledger);
    ledger->group = mem_copy_str(id.group);
    ledger->topic_id = id.topic_id;
    ledger->partition = id.partition;
    ledger->snapshot_epoch = -1;
    map_put(&ledgers->by_key, key, share_map_key(id, key), ledger);
    topic_index_add(&ledgers->by_topic, topic_index_key(&ledger->topic_id), &ledger->by_topic);
    count(ledgers, ledger, 1);
    return ledger;
}

static void forget(struct ledgers *ledgers, struct ledger *ledger)
{
    uint8_t key[SHARE_KEY_MAX];
    map_remove(&ledgers->by_key, key, share_map_key(id_of(ledger), key));
    topic_index_remove(&ledgers->by_topic, topic_index_key(&ledger->topic_id), &ledger->by_topic);
    count(ledgers, ledger, -1);
    vec_free(&ledger->batches);
    mem_free(ledger->group);
    mem_free(ledger);
}

/* ---- records ---- */

static int64_t wall_ms(const struct ledgers *ledgers)
{
    return env_wall(ledgers->shard->coordinators->env);
}

/* From which record on the log is needed, whoever may lead it next. */
static int64_t needed_from(const struct ledgers *ledgers, const struct ledger *ledger)
{
    return ledger->snapshot < ledgers->shard->partition->isr.high_watermark ? ledger->snapshot
                                                                            : ledger->committed;
}

static void note_snapshot(const struct ledgers *ledgers, struct ledger *ledger, int64_t offset)
{
    ledger->committed = needed_from(ledgers, ledger);
    ledger->snapshot = offset;
}

static void put_snapshot(struct ledgers *ledgers, struct ledger *ledger)
{
    struct share_snapshot_key key = {str_of(ledger->group), ledger->topic_id, ledger->partition};
    ledger->snapshot_epoch = epoch_after(ledger->snapshot_epoch);
    ledger->written_ms = wall_ms(ledgers);
    struct share_snapshot_value value = {.snapshot_epoch = ledger->snapshot_epoch,
                                         .state_epoch = ledger->state_epoch,
                                         .leader_epoch = ledger->leader_epoch,
                                         .start_offset = ledger->start,
                                         .delivery_complete_count = ledger->done,
                                         .create_timestamp = ledger->created_ms,
                                         .write_timestamp = ledger->written_ms};
    SHARE_BATCHES_OUT(value.state_batches, ledger->batches.items, ledger->batches.count);
    ledger->updates = 0;
    note_snapshot(ledgers, ledger,
                  coordinator_put(ledgers->shard, &share_snapshot_key_message, &key,
                                  &share_snapshot_value_message, 0, &value));
}

static void put_update(struct ledgers *ledgers, struct ledger *ledger, const struct ledger_news *news)
{
    int64_t most = config_int(ledgers->shard->coordinators->settings->config,
                              "share.coordinator.snapshot.update.records.per.snapshot");
    struct share_update_key key = {str_of(ledger->group), ledger->topic_id, ledger->partition};
    struct share_update_value value = {.snapshot_epoch = ledger->snapshot_epoch,
                                       .leader_epoch = ledger->leader_epoch,
                                       .start_offset = ledger->start,
                                       .delivery_complete_count = ledger->done};
    SHARE_BATCHES_OUT(value.state_batches, news->batches, news->count);
    if (ledger->updates++ < most)
        coordinator_put(ledgers->shard, &share_update_key_message, &key, &share_update_value_message, 0,
                        &value);
    else
        put_snapshot(ledgers, ledger);
}

static void put_end(struct ledgers *ledgers, struct ledger *ledger)
{
    struct share_snapshot_key key = {str_of(ledger->group), ledger->topic_id, ledger->partition};
    coordinator_put(ledgers->shard, &share_snapshot_key_message, &key, NULL, 0, NULL);
    forget(ledgers, ledger);
}

/*
 * Records without a successor keep the log from being shortened, so the old ones are written anew now and
 * then: at most one for two others.
 */
static void prune(struct ledgers *ledgers)
{
    struct partition *partition = ledgers->shard->partition;
    struct plog *log = partition->log;
    int64_t oldest = partition->isr.high_watermark, renew = ledgers->pruned_end,
            more = log->end_offset - renew;
    bool rolled = plog_active(log)->base > renew;
    struct ledger *ledger;
    if (more < (int64_t)ledgers->by_key.count * 2 || (!rolled && more < PRUNE_AFTER))
        return;
    for (size_t at = 0; map_next(&ledgers->by_key, &at, &ledger);) {
        if (needed_from(ledgers, ledger) < oldest && !has_bug(BUG_SNAPSHOT_PRUNED))
            oldest = needed_from(ledgers, ledger);
        if (ledger->snapshot < renew)
            put_snapshot(ledgers, ledger);
    }
    ledgers->pruned_end = log->end_offset;
    if (oldest <= log->start_offset)
        return;
    plog_cut_start(log, oldest);
    partition_touch(partition);
}

/* ---- requests ---- */

static int16_t check_topic(const struct ledgers *ledgers, struct share_id id)
{
    const struct image *image = ledgers->shard->coordinators->settings->image;
    if (str_empty(id.group) || id.partition < 0)
        return KE_INVALID_REQUEST;
    return topic_partition(image_topic_by_id(image, id.topic_id), id.partition)
               ? KE_NONE
               : KE_UNKNOWN_TOPIC_OR_PARTITION;
}

int16_t ledger_begin(struct ledgers *ledgers, struct share_id id, int32_t state_epoch, int64_t start)
{
    struct ledger *ledger = ledger_find(ledgers, id);
    int16_t error = check_topic(ledgers, id);
    if (!error && state_epoch == INT32_MAX) /* A leader may need the next one. */
        error = KE_INVALID_REQUEST;
    if (!error && ledger && state_epoch != -1 && state_epoch < ledger->state_epoch)
        error = KE_FENCED_STATE_EPOCH;
    if (!error && !ledger &&
        !coordinators_may_keep(ledgers->shard->coordinators, LASTING_LEDGERS, id.group.size > 256 ? 1 : 2))
        error = KE_COORDINATOR_NOT_AVAILABLE;
    if (error)
        return error;
    /* Asked again by a coordinator that lost the answer, or by its successor: the first request may be the
     * last to come. */
    if (ledger && state_epoch == ledger->state_epoch && (start < 0 || ledger->leader_epoch >= 0))
        return KE_NONE;
    ledger = make(ledgers, id);
    ledger->state_epoch = state_epoch;
    ledger->leader_epoch = -1;
    ledger->start = start;
    ledger->done = start < 0 ? -1 : 0;
    ledger->batches.count = 0;
    ledger->created_ms = wall_ms(ledgers);
    put_snapshot(ledgers, ledger);
    return KE_NONE;
}

int16_t ledger_lead(struct ledgers *ledgers, struct share_id id, int32_t leader_epoch, struct ledger **found)
{
    struct ledger *ledger = *found = ledger_find(ledgers, id);
    int16_t error = check_topic(ledgers, id);
    if (!error && !ledger)
        error = KE_INVALID_REQUEST;
    if (!error && leader_epoch != -1 && leader_epoch < ledger->leader_epoch)
        error = KE_FENCED_LEADER_EPOCH;
    mark_if(error == KE_FENCED_LEADER_EPOCH, "share-groups",
            "a former leader's ReadShareGroupState is fenced");
    if (error || leader_epoch == -1 || leader_epoch == ledger->leader_epoch)
        return error;
    ledger->leader_epoch = leader_epoch;
    put_update(ledgers, ledger, &(struct ledger_news){0});
    return KE_NONE;
}

int16_t ledger_write(struct ledgers *ledgers, struct share_id id, const struct ledger_news *news)
{
    struct ledger *ledger = ledger_find(ledgers, id);
    int16_t error = check_topic(ledgers, id);
    if (!error && !ledger)
        error = KE_INVALID_REQUEST;
    if (!error && news->leader_epoch != -1 && news->leader_epoch < ledger->leader_epoch)
        error = KE_FENCED_LEADER_EPOCH;
    if (!error && news->state_epoch != -1 && news->state_epoch != ledger->state_epoch)
        error = KE_FENCED_STATE_EPOCH; /* A higher one is that of an earlier group of this name. */
    for (size_t i = 0; !error && i < news->count; i++)
        if (news->batches[i].first < 0 || news->batches[i].last < news->batches[i].first ||
            news->batches[i].last == INT64_MAX)
            error = KE_INVALID_REQUEST;
    mark_if(error == KE_FENCED_LEADER_EPOCH, "share-groups",
            "a former leader's WriteShareGroupState is fenced");
    mark_if(error == KE_FENCED_STATE_EPOCH, "share-groups",
            "WriteShareGroupState is fenced by a state epoch");
    if (error)
        return error;
    if (news->leader_epoch > ledger->leader_epoch)
        ledger->leader_epoch = news->leader_epoch;
    /* An old letter of the same leader, held up on the way, must not take back what later ones said. */
    if (news->start >= ledger->start) {
        ledger->start = news->start;
        ledger->done = news->done;
    }
    share_merge(&ledger->batches, ledger->start, news->batches, news->count);
    put_update(ledgers, ledger, news);
    prune(ledgers);
    return KE_NONE;
}

int16_t ledger_end(struct ledgers *ledgers, struct share_id id)
{
    struct ledger *ledger = ledger_find(ledgers, id);
    if (ledger)
        put_end(ledgers, ledger);
    return KE_NONE;
}

static void end_topic(struct ledgers *ledgers, const struct topic *topic)
{
    topic_links links = {0};
    topic_index_find(&ledgers->by_topic, topic_index_key(&topic->id), &links);

    for (size_t i = 0; i < links.count; i++) {
        put_end(ledgers, container_of(links.items[i], struct ledger, by_topic));
        if (coordinator_batch_is_full(ledgers->shard))
            coordinator_write(ledgers->shard);
    }
    vec_free(&links);
}

void ledgers_topics_gone(struct coordinators *coordinators, const struct former_topics *gone)
{
    struct shard *shard;
    for (size_t at = 0; map_next(&coordinators->shards[COORDINATOR_SHARE], &at, &shard);) {
        const struct topic *topic;
        mark_if(shard->loading || !coordinator_writable(shard), "share-groups,topic-deletion",
                "a coordinator cannot remove a deleted topic's share state");
        if (shard->loading || !coordinator_writable(shard))
            continue; /* They go when the next coordinator has loaded them. */
        for (size_t next = 0; map_next(&gone->by_id, &next, &topic);)
            end_topic(shard->state, topic);
        coordinator_write(shard);
    }
}

/* ---- the kind ---- */

static void *create(struct shard *shard)
{
    struct ledgers *ledgers = mem_zalloc(sizeof *ledgers);
    ledgers->shard = shard;
    return ledgers;
}

static void destroy(struct shard *shard, void *state)
{
    struct ledgers *ledgers = state;
    struct ledger *ledger;
    (void)shard;
    for (size_t at = 0; map_next(&ledgers->by_key, &at, &ledger);)
        forget(ledgers, ledger);
    map_free(&ledgers->by_key);
    topic_index_free(&ledgers->by_topic);
    mem_free(ledgers);
}

static void replay_snapshot(struct ledgers *ledgers, struct share_id id,
                            const struct share_snapshot_value *value, int64_t offset)
{
    struct ledger *ledger = make(ledgers, id);
    ledger->snapshot_epoch = value->snapshot_epoch;
    ledger->state_epoch = value->state_epoch;
    ledger->leader_epoch = value->leader_epoch;
    ledger->start = value->start_offset;
    ledger->done = value->delivery_complete_count;
    ledger->created_ms = value->create_timestamp;
    ledger->written_ms = value->write_timestamp;
    ledger->updates = 0;
    note_snapshot(ledgers, ledger, offset);
    ledger->batches.count = 0;
    share_merge(&ledger->batches, value->start_offset, (const void *)value->state_batches.items,
                (size_t)value->state_batches.count);
}

static void replay_update(struct ledger *ledger, const struct share_update_value *value)
{
    ledger->leader_epoch = value->leader_epoch;
    if (value->start_offset >= 0)
        ledger->start = value->start_offset;
    ledger->done = value->delivery_complete_count;
    ledger->updates++;
    share_merge(&ledger->batches, ledger->start, (const void *)value->state_batches.items,
                (size_t)value->state_batches.count);
}

static void replay(void *state, const struct record *record, const struct record_batch *batch)
{
    struct ledgers *ledgers = state;
    struct arena arena = coordinator_arena(record, batch);
    const struct share_snapshot_key *key =
        coordinator_decode(&share_snapshot_key_message, record->key, &arena);
    const struct share_update_key *changed =
        coordinator_decode(&share_update_key_message, record->key, &arena);
    const void *value = NULL;
    if (key) {
        struct share_id id = {key->group_id, key->topic_id, key->partition};
        struct ledger *ledger = ledger_find(ledgers, id);
        if (record->value.size >= 0)
            value = coordinator_decode(&share_snapshot_value_message, record->value, &arena);
        if (value)
            replay_snapshot(ledgers, id, value, record->offset);
        else if (ledger && record->value.size < 0)
            forget(ledgers, ledger);
    } else if (changed && record->value.size >= 0) {
        struct ledger *ledger =
            ledger_find(ledgers, (struct share_id){changed->group_id, changed->topic_id, changed->partition});
        value = coordinator_decode(&share_update_value_message, record->value, &arena);
        if (ledger && value)
            replay_update(ledger, value);
    }
    arena_free(&arena);
}

/* Topics may have gone while nobody looked after their ledgers. */
static void loaded(void *state)
{
    struct ledgers *ledgers = state;
    const struct image *image = ledgers->shard->coordinators->settings->image;
    struct ledger *ledger;
    mark_if(!coordinator_writable(ledgers->shard), "share-groups",
            "a share coordinator has loaded and cannot write");
    if (!coordinator_writable(ledgers->shard))
        return;
    for (size_t at = 0; map_next(&ledgers->by_key, &at, &ledger);)
        if (!image_topic_by_id(image, ledger->topic_id))
            put_end(ledgers, ledger);
    coordinator_write(ledgers->shard);
}

const struct coordinator_kind share_kind = {"__share_group_state", create, destroy, replay, NULL, loaded};
