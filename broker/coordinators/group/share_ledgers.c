/* share_ledgers.c - which partitions a share group has ledgers for; see share_group.h. */
#include "broker/coordinators/group/group.h"

#include "common/marks.h"

/* Adds a topic id to a map that serves as a set. Returns whether it is new there. */
static bool note_topic(struct map *topics, struct uuid topic_id)
{
    return !map_put(topics, &topic_id, sizeof topic_id, topics);
}

/* It frees `topics`. */
static void forget_ending(struct share_group *share, struct map *topics)
{
    size_t before = share->ending.count;
    share->ending.count = 0;
    for (size_t i = 0; i < before; i++)
        if (!map_get(topics, &share->ending.items[i], sizeof(struct uuid)))
            share->ending.items[share->ending.count++] = share->ending.items[i];

    map_free(topics);
}

/* One by one, each partition would shift the rest of the set. `more` may be in any order. */
static void add_all(struct partition_set *set, const struct partition_set *more)
{
    for (size_t i = 0; i < more->list.count; i++)
        vec_push(&set->list, more->list.items[i]);
    pset_sort(set);
}

/* Likewise. It sorts `unwanted`. */
static void remove_all(struct partition_set *set, struct partition_set *unwanted)
{
    struct partition_set rest = {0};
    pset_sort(unwanted);
    pset_split(set, unwanted, NULL, &rest);
    pset_take(set, &rest);
}

/* What members read and has no ledger yet. */
static void add_missing(struct group *group, struct partition_set *missing)
{
    struct share_group *share = group->share;
    const struct image *image = coordinators_of(group->groups)->settings->image;
    struct share_member *member;
    struct map seen = {0};
    topic_list topics = {0};
    for (size_t at = 0; map_next(&share->members, &at, &member);) {
        names_resolve(&member->names, image, &topics);
        for (size_t t = 0; t < topics.count; t++) {
            struct uuid id = topics.items[t].id;
            if (map_put(&seen, &id, sizeof id, member))
                continue;
            for (int32_t p = pset_count_leading(&share->ready, id); p < topics.items[t].partitions; p++)
                if (!pset_has(&share->ready, partition_of(id, p)))
                    vec_push(&missing->list, partition_of(id, p));
        }
    }
    pset_sort(missing);
    map_free(&seen);
    vec_free(&topics);
}

/* ---- letters ---- */

static void on_begun(struct share_round *round);

static struct share_round *make_busy(struct group *group, int16_t key, size_t count,
                                     void (*done)(struct share_round *round))
{
    struct share_round *round = share_round_new(coordinators_of(group->groups), key, (int32_t)count);
    round->context = group;
    round->done = done;
    group->share->busy = round;
    list_push(&group->share->rounds, &round->link);
    return round;
}

static void list_stops(struct share_round *round, const struct partition_set *partitions)
{
    for (int32_t i = 0; i < round->count; i++) {
        round->stops[i].topic_id = partitions->list.items[i].topic_id;
        round->stops[i].partition = partitions->list.items[i].index;
    }
}

static void on_sure(struct shard_wait *wait, int16_t error)
{
    struct share_round *round = container_of(wait, struct share_round, sure);
    const struct group *group = round->context;
    mark_if(error || group->groups->shard->lost, "share-groups",
            "a share group's partition metadata is not committed");
    if (!error && !group->groups->shard->lost)
        share_round_send(round, str_of(group->id), round->sure_epoch);
}

/*
 * What cannot be undone waits until the group's own record of it is committed. Otherwise the next coordinator
 * could believe in ledgers that are gone, and one that has been replaced could take them from a living group,
 * or begin them anew by an epoch that nobody else has heard of.
 */
static void send_when_sure(struct share_round *round)
{
    struct group *group = round->context;
    share_put_ledgers(group);
    round->sure_epoch = group->share->epoch;
    round->sure.done = on_sure;
    coordinator_wait(group->groups->shard, &round->sure);
}

/* An earlier group of this name has left them. Now they are gone. */
static void on_cleared(struct share_round *round)
{
    struct group *group = round->context;
    group->share->busy = NULL;
    group->share->resolved = false;
    if (coordinator_writable(group->groups->shard))
        share_group_begin_ledgers(group);
}

static void on_begun(struct share_round *round)
{
    struct group *group = round->context;
    struct share_group *share = group->share;
    struct partition_set stale = {0}, answered = {0}, begun = {0};
    share->busy = NULL;
    share->resolved = false;
    mark_if(!coordinator_writable(group->groups->shard), "share-groups",
            "a group coordinator cannot record initialized share state");
    if (!coordinator_writable(group->groups->shard))
        return; /* The next heartbeat asks anew. */
    for (int32_t i = 0; i < round->count; i++) {
        const struct share_stop *stop = &round->stops[i];
        struct group_partition partition = partition_of(stop->topic_id, stop->partition);
        mark_if(stop->error == KE_FENCED_STATE_EPOCH, "share-groups",
                "InitializeShareGroupState is fenced by a state epoch");
        mark_if(stop->error == KE_COORDINATOR_NOT_AVAILABLE, "share-groups",
                "InitializeShareGroupState times out");
        if (stop->error == KE_FENCED_STATE_EPOCH)
            pset_add(&stale, partition);
        if (stop->error == KE_FENCED_STATE_EPOCH || stop->error == KE_COORDINATOR_NOT_AVAILABLE)
            continue;
        vec_push(&answered.list, partition);
        if (!stop->error)
            vec_push(&begun.list, partition);
    }
    remove_all(&share->beginning, &answered);
    add_all(&share->ready, &begun);
    pset_free(&answered);
    pset_free(&begun);

    if (share->beginning.list.count == 0)
        pset_free(&share->firsts);
    if (stale.list.count) {
        list_stops(make_busy(group, API_DELETE_SHARE_GROUP_STATE, stale.list.count, on_cleared), &stale);
        send_when_sure(share->busy);
    } else {
        share_put_ledgers(group);
        /* Those that did not answer, and what was asked for meanwhile. */
        share_group_begin_ledgers(group);
    }
    pset_free(&stale);
    share->target_ms = 0; /* Who has waited for ledgers does not wait for a target besides. */
    share_group_retarget(group, false);
    coordinator_write(group->groups->shard);
    if (!share->busy)
        share_group_answer_callers(group, false);
}

/*
 * A partition that has come to a topic which the group reads already is read from its first record on,
 * whatever share.auto.offset.reset says: what was written before anybody looked would be lost (KAFKA-20742).
 * A coordinator that finds one unfinished cannot tell which kind it is, and rather delivers too much.
 */
static int64_t start_of(const struct share_group *share, struct group_partition partition)
{
    return pset_has(&share->ready, partition_of(partition.topic_id, 0)) &&
                   !pset_has(&share->firsts, partition)
               ? 0
               : -1;
}

static void begin_missing(struct group *group, const struct partition_set *missing)
{
    struct share_group *share = group->share;
    struct share_round *round =
        make_busy(group, API_INITIALIZE_SHARE_GROUP_STATE, missing->list.count, on_begun);
    struct map topics = {0};
    list_stops(round, missing);
    for (size_t i = 0; i < missing->list.count; i++) {
        round->stops[i].start = start_of(share, missing->list.items[i]);
        pset_add(&share->beginning, missing->list.items[i]);
        if (round->stops[i].start < 0)
            pset_add(&share->firsts, missing->list.items[i]);
        note_topic(&topics, missing->list.items[i].topic_id);
    }
    forget_ending(share, &topics);
    send_when_sure(round);
}

bool share_group_begin_ledgers(struct group *group)
{
    struct share_group *share = group->share;
    struct partition_set missing = {0};
    if (share->busy)
        return true;
    if (share->resolved && share->beginning.list.count == 0 &&
        share->topics_version == coordinators_of(group->groups)->settings->image->topics_version)
        return false;
    add_missing(group, &missing);
    bool any = missing.list.count > 0;
    if (any)
        begin_missing(group, &missing);
    pset_free(&missing);
    return any;
}

/* ---- administration ---- */

static int16_t check_change(const struct group *group)
{
    return !coordinator_writable(group->groups->shard) || group->share->busy ? KE_COORDINATOR_NOT_AVAILABLE
           : group->share->members.count > 0                                 ? KE_NON_EMPTY_GROUP
                                                                             : KE_NONE;
}

static void tell_caller(struct share_round *round, int32_t count)
{
    struct share_change *change = round->caller;
    change->done(change->context, round->stops, count);
    mem_free(change);
}

static void on_lost(struct share_round *round)
{
    mark_reached("share-groups", "a coordinator unloads during a change of share offsets");
    tell_caller(round, -1);
}

/* Of two changes the later one counts, whichever comes last: it has a higher epoch. */
static void begin_change(struct share_round *round, struct share_change change)
{
    struct group *group = round->context;
    round->caller = mem_copy(&change, sizeof change);
    round->lost = on_lost;
    group->share->epoch = epoch_after(group->share->epoch);
    share_put_epoch(group);
    send_when_sure(round);
}

static void end_change(struct share_round *round)
{
    struct group *group = round->context;
    group->share->busy = NULL;
    group->share->resolved = false;
    share_put_ledgers(group);
    share_group_begin_ledgers(group); /* For members that have joined meanwhile. */
    coordinator_write(group->groups->shard);
    tell_caller(round, round->count);
}

static void on_moved(struct share_round *round)
{
    struct share_group *share = ((struct group *)round->context)->share;
    struct partition_set moved = {0};
    for (int32_t i = 0; i < round->count; i++) {
        struct group_partition partition = partition_of(round->stops[i].topic_id, round->stops[i].partition);
        mark_if(round->stops[i].error, "share-groups", "a change of a share partition's start offset fails");
        if (!round->stops[i].error)
            vec_push(&moved.list, partition);
    }

    remove_all(&share->beginning, &moved);
    add_all(&share->ready, &moved);
    pset_free(&moved);
    end_change(round);
}

static void on_removed(struct share_round *round)
{
    struct share_group *share = ((struct group *)round->context)->share;
    struct map topics = {0};
    for (int32_t i = 0, next; i < round->count; i = next) { /* Those of a topic stand side by side. */
        bool gone = true;
        for (next = i; next < round->count && uuid_eq(round->stops[next].topic_id, round->stops[i].topic_id);
             next++)
            gone &= !round->stops[next].error;
        mark_if(!gone, "share-groups", "DeleteShareGroupState fails for a topic");
        if (gone)
            note_topic(&topics, round->stops[i].topic_id);
    }
    forget_ending(share, &topics);
    end_change(round);
}

int16_t share_group_move(struct group *group, const struct share_stop *stops, int32_t count,
                         struct share_change change)
{
    int16_t error = check_change(group);
    if (error)
        return error;
    struct share_round *round = make_busy(group, API_INITIALIZE_SHARE_GROUP_STATE, (size_t)count, on_moved);
    struct partition_set fresh = {0};
    struct map topics = {0};
    for (int32_t i = 0; i < count; i++) {
        struct group_partition partition = partition_of(stops[i].topic_id, stops[i].partition);
        round->stops[i].topic_id = stops[i].topic_id;
        round->stops[i].partition = stops[i].partition;
        round->stops[i].start = stops[i].start;
        note_topic(&topics, stops[i].topic_id);
        if (!pset_has(&group->share->ready, partition))
            vec_push(&fresh.list, partition);
    }

    forget_ending(group->share, &topics);
    add_all(&group->share->beginning, &fresh);
    pset_free(&fresh);
    begin_change(round, change);
    return KE_NONE;
}

static bool is_meant(const struct map *topics, struct uuid topic_id)
{
    return !topics || map_get(topics, &topic_id, sizeof topic_id);
}

static void collect(const struct group *group, const struct map *topics, struct partition_set *partitions)
{
    const struct share_group *share = group->share;
    const struct partition_set *sets[] = {&share->ready, &share->beginning};
    for (size_t s = 0; s < countof(sets); s++)
        for (size_t i = 0; i < sets[s]->list.count; i++)
            if (is_meant(topics, sets[s]->list.items[i].topic_id))
                vec_push(&partitions->list, sets[s]->list.items[i]);
    for (size_t i = 0; i < share->ending.count; i++) { /* An earlier attempt did not get to its end. */
        const struct topic *topic =
            image_topic_by_id(coordinators_of(group->groups)->settings->image, share->ending.items[i]);
        for (int32_t p = 0; topic && is_meant(topics, topic->id) && p < topic->partition_count; p++)
            vec_push(&partitions->list, partition_of(topic->id, p));
    }
    pset_sort(partitions);
}

static void add_ending(struct share_group *share, const struct partition_set *partitions)
{
    struct map topics = {0};
    for (size_t i = 0; i < share->ending.count; i++)
        note_topic(&topics, share->ending.items[i]);

    for (size_t i = 0; i < partitions->list.count; i++)
        if (note_topic(&topics, partitions->list.items[i].topic_id))
            vec_push(&share->ending, partitions->list.items[i].topic_id);
    map_free(&topics);
}

int16_t share_group_clear(struct group *group, const struct map *topics, struct share_change change)
{
    struct share_group *share = group->share;
    struct partition_set partitions = {0};
    int16_t error = check_change(group);
    if (error)
        return error;
    for (size_t i = share->ending.count; i > 0; i--) /* Deleted while nothing could be written here. */
        if (!image_topic_by_id(coordinators_of(group->groups)->settings->image, share->ending.items[i - 1]))
            vec_remove(&share->ending, i - 1);
    collect(group, topics, &partitions);
    if (partitions.list.count == 0)
        return KE_UNKNOWN_TOPIC_OR_PARTITION;
    add_ending(share, &partitions);
    remove_all(&share->ready, &partitions);
    remove_all(&share->beginning, &partitions);
    struct share_round *round =
        make_busy(group, API_DELETE_SHARE_GROUP_STATE, partitions.list.count, on_removed);
    list_stops(round, &partitions);
    pset_free(&partitions);
    begin_change(round, change);
    return KE_NONE;
}

/* ---- topics ---- */

static void add_topic(struct group *group, struct map *seen, struct uuid id)
{
    if (note_topic(seen, id))
        vec_push(&group->share->topics, ((struct indexed_topic){.group = group, .id = id}));
}

void share_group_index_topics(struct group *group)
{
    struct share_group *share = group->share;
    struct topic_index *index = &group->groups->share_topics;
    const struct partition_set *sets[] = {&share->ready, &share->beginning};
    struct map seen = {0};

    for (size_t i = 0; i < share->topics.count; i++)
        topic_index_remove(index, topic_index_key(&share->topics.items[i].id), &share->topics.items[i].link);
    vec_free(&share->topics);

    for (size_t s = 0; s < countof(sets); s++)
        for (size_t i = 0; i < sets[s]->list.count; i++)
            add_topic(group, &seen, sets[s]->list.items[i].topic_id);
    for (size_t i = 0; i < share->ending.count; i++)
        add_topic(group, &seen, share->ending.items[i]);
    map_free(&seen);

    /* Only now, since a vector moves while it grows. */
    for (size_t i = 0; i < share->topics.count; i++)
        topic_index_add(index, topic_index_key(&share->topics.items[i].id), &share->topics.items[i].link);
}

static bool drop_topics(struct partition_set *set, const struct former_topics *gone)
{
    size_t before = set->list.count;
    set->list.count = 0;
    for (size_t i = 0; i < before; i++)
        if (!former_topics_have(gone, set->list.items[i].topic_id))
            set->list.items[set->list.count++] = set->list.items[i];
    return set->list.count != before;
}

void share_group_topics_gone(struct group *group, const struct former_topics *gone)
{
    struct share_group *share = group->share;
    size_t ending = share->ending.count;
    for (size_t i = ending; i > 0; i--)
        if (former_topics_have(gone, share->ending.items[i - 1]))
            vec_remove(&share->ending, i - 1);
    bool known = share->ending.count != ending;
    known |= drop_topics(&share->ready, gone);
    known |= drop_topics(&share->beginning, gone);
    if (!known)
        return;
    share->resolved = false;
    share_put_ledgers(group);
}
