/* survey.c - joins the metadata and the brokers' reports: sizes, room, and what is moving; see planner.h. */
#include "broker/core/balancer/planner.h"

#include "common/bugs.h"
#include "common/minmax.h"

enum { DOWN_PERCENT_MAX = 40, PERCENT = 100 };

int32_t planner_place(const struct planner *planner, int32_t broker_id)
{
    intptr_t place = (intptr_t)map_get_int(&planner->places, broker_id);
    verify(place > 0);
    return (int32_t)place - 1;
}

int32_t planner_slot(const struct planner_partition *partition, int32_t place)
{
    for (int32_t slot = 0; slot < partition->places.count; slot++)
        if (partition->places.ids[slot] == place)
            return slot;
    return -1;
}

static bool has_slot(uint16_t bits, int32_t slot)
{
    return bits & 1U << slot;
}

/* ---- brokers and partitions ---- */

/* Directories on one file system may still have quotas of their own. */
static bool is_same_disk(const reported_disk *a, const reported_disk *b)
{
    return a->device == b->device &&
           balance_is_same_disk(a->total_bytes, a->usable_bytes, b->total_bytes, b->usable_bytes);
}

static void add_broker(struct planner *planner)
{
    const struct plan_broker *broker = &planner->plan->brokers.items[planner->brokers.count];
    size_t count = broker->report ? broker->report->disks.count : 0;
    struct planner_disk *disks = arena_zalloc(&planner->memory, (count + 1) * sizeof *disks);

    for (size_t i = 0; i < count; i++) {
        const reported_disk *all = broker->report->disks.items;
        size_t first = 0;
        while (!is_same_disk(&all[first], &all[i]))
            first++;
        disks[i].same_as = first < i ? disks[first].same_as : (int32_t)i;
        disks[disks[i].same_as].leaving_bytes += all[i].freeing_bytes;
    }

    vec_push(&planner->brokers, ((struct planner_broker){.disks = disks}));
    map_put_int(&planner->places, broker->id, (void *)planner->brokers.count);
}

/* A replica can be on a broker that is not registered. The balancer watches it from the next plan on. */
static int32_t place_or_add(struct planner *planner, int32_t broker_id)
{
    intptr_t place = (intptr_t)map_get_int(&planner->places, broker_id);
    if (place)
        return (int32_t)place - 1;

    vec_push(&planner->plan->brokers,
             ((struct plan_broker){.id = broker_id, .rack = STR_NULL, .is_down = true}));
    add_broker(planner);
    return (int32_t)planner->brokers.count - 1;
}

static bool is_excluded(const struct balancer_settings *settings, const struct map *names, const char *topic)
{
    struct str prefix;
    for (const char *at = settings->excluded_prefixes; list_next(&at, &prefix);)
        if (strncmp(topic, prefix.data, (size_t)prefix.size) == 0)
            return true;
    return names->count && map_get_str(names, str_of(topic));
}

static void add_partition(struct planner *planner, int32_t topic, const struct meta_partition *state,
                          bool excluded)
{
    int32_t index = planner->balance.partition_count++;
    struct planner_partition *partition = &planner->partitions[index];
    struct balance_partition *placed = &planner->balance.partitions[index];

    /* With fewer replicas than min.insync.replicas, a partition rejects acks=all while it moves. */
    excluded |= state->replicas.count < planner->plan->topics.items[topic].min_isr;
    *partition =
        (struct planner_partition){.state = state, .has_leader = state->leader >= 0, .is_excluded = excluded};
    memset(partition->disk, -1, sizeof partition->disk);
    if (meta_is_moving(state))
        partition->copied = arena_zalloc(&planner->memory, REPLICAS_MAX * sizeof *partition->copied);

    *placed = (struct balance_partition){.topic = topic};
    for (int32_t slot = 0; slot < state->replicas.count; slot++) {
        int32_t id = state->replicas.ids[slot], place = place_or_add(planner, id);
        struct plan_broker *broker = &planner->plan->brokers.items[place];

        partition->places.ids[partition->places.count++] = place;
        partition->removing |= (uint16_t)(ids_has(&state->removing, id) << slot);
        partition->offline |= (uint16_t)(ids_has(&state->offline, id) << slot);
        if (!has_slot(partition->removing, slot))
            ids_add(&placed->before, place);

        broker->replica_count++;
        broker->has_offline_replicas |= has_slot(partition->offline, slot);
        planner->is_replicated &= ids_has(&state->isr, id) || ids_has(&state->adding, id);
    }
}

/* `firsts` gets each topic's id and the place of its first partition, plus one. */
static void add_partitions(struct planner *planner, struct map *firsts)
{
    const struct balancer_plan *plan = planner->plan;
    struct map names = {0};
    struct str name;
    size_t count = 1;

    for (const char *at = plan->settings.excluded_names; list_next(&at, &name);)
        map_put_str(&names, name, &names);
    for (size_t t = 0; t < plan->topics.count; t++)
        count += (size_t)plan->topics.items[t].topic->partition_count;
    planner->partitions = mem_alloc(count * sizeof *planner->partitions);
    planner->balance.partitions = mem_alloc(count * sizeof *planner->balance.partitions);
    planner->balance.topic_count = (int32_t)plan->topics.count;

    for (int32_t t = 0; t < planner->balance.topic_count; t++) {
        const struct topic *topic = plan->topics.items[t].topic;
        bool excluded = is_excluded(&plan->settings, &names, topic->name);
        if (topic->partition_count)
            map_put(firsts, &topic->id, sizeof topic->id,
                    (void *)((intptr_t)planner->balance.partition_count + 1));
        for (int32_t i = 0; i < topic->partition_count; i++)
            add_partition(planner, t, &topic->partitions[i], excluded);
    }
    map_free(&names);
}

/* ---- reports ---- */

/* -1: it has been deleted, or is newer than the plan. */
static int32_t find_partition(const struct planner *planner, const struct map *firsts,
                              const reported_replica *replica)
{
    int32_t first = (int32_t)(intptr_t)map_get(firsts, &replica->topic_id, sizeof replica->topic_id) - 1;
    int64_t index = (int64_t)first + replica->partition_index;
    if (first < 0 || index < first || index >= planner->balance.partition_count)
        return -1;
    return planner->balance.partitions[index].topic == planner->balance.partitions[first].topic
               ? (int32_t)index
               : -1;
}

static void note_replica(struct planner_broker *broker, struct planner_partition *partition, int32_t slot,
                         const reported_replica *replica)
{
    partition->disk[slot] = (int8_t)broker->disks[replica->disk].same_as;
    if (partition->copied)
        partition->copied[slot] = replica->size;

    if (replica->is_in_sync)
        partition->in_sync |= (uint16_t)(1U << slot);
    else if (!has_slot(partition->offline, slot))
        broker->pending_bytes -= replica->size;
}

static void read_report(struct planner *planner, const struct map *firsts, int32_t place)
{
    const struct plan_broker *broker = &planner->plan->brokers.items[place];
    struct planner_broker *own = &planner->brokers.items[place];

    for (size_t i = 0; i < broker->report->replicas.count; i++) {
        const reported_replica *replica = &broker->report->replicas.items[i];
        int32_t index = find_partition(planner, firsts, replica);
        struct planner_partition *partition = index < 0 ? NULL : &planner->partitions[index];
        int32_t slot = partition ? planner_slot(partition, place) : -1;

        if (slot < 0 || has_slot(partition->removing, slot))
            own->disks[own->disks[replica->disk].same_as].leaving_bytes += replica->size;
        if (!partition)
            continue;

        struct balance_partition *placed = &planner->balance.partitions[index];
        placed->size = max_of(replica->size, placed->size);
        partition->has_size |= replica->is_in_sync;
        if (slot >= 0 && partition->disk[slot] < 0)
            note_replica(own, partition, slot, replica);
    }
}

/* A replica that was not in sync at the report, or is newer than that, counts with its full size. */
static void count_pending(struct planner *planner, int32_t index)
{
    const struct planner_partition *partition = &planner->partitions[index];
    for (int32_t slot = 0; slot < partition->places.count; slot++)
        if (!has_slot(partition->in_sync | partition->offline, slot))
            planner->brokers.items[partition->places.ids[slot]].pending_bytes +=
                planner->balance.partitions[index].size;
}

static void note_running(struct planner *planner, int32_t index)
{
    struct balancer_plan *plan = planner->plan;
    const struct planner_partition *partition = &planner->partitions[index];
    const struct meta_partition *state = partition->state;
    struct running_move *move = arena_alloc(&plan->results, sizeof *move);

    *move = (struct running_move){.key = {state->topic_id, state->index}, .size = -1, .bytes_left = -1};
    if (partition->has_size) {
        move->size = planner->balance.partitions[index].size;
        move->bytes_left = 0;
        for (int32_t slot = 0; slot < state->replicas.count; slot++)
            if (ids_has(&state->adding, state->replicas.ids[slot]) &&
                !ids_has(&state->isr, state->replicas.ids[slot]))
                move->bytes_left += move->size - partition->copied[slot];
    }

    map_put(&plan->running, &move->key, sizeof move->key, move);
    if (state->move_reason != MOVE_MANUAL)
        vec_push(&plan->own_moves, move);

    bool is_optional = state->move_reason >= MOVE_RACK;
    planner->has_optional_moves |= is_optional;
    planner->has_needed_work |= !is_optional;
    planner->is_repairing |= state->move_reason == MOVE_REPAIR;
}

/* ---- room ---- */

struct room {
    int64_t best, all; /* On the emptiest open disk, and on all of them. */
    int64_t capacity;
};

static bool is_open(const struct usage_report *report, const struct planner_disk *disks, int32_t disk)
{
    for (size_t i = 0; i < report->disks.count; i++) {
        const reported_disk *dir = &report->disks.items[i];
        if (disks[i].same_as == disk && dir->is_open && !dir->is_full && dir->total_bytes > 0)
            return true;
    }
    return false;
}

static struct room room_of(const struct planner *planner, int32_t place, double margin)
{
    const struct usage_report *report = planner->plan->brokers.items[place].report;
    const struct planner_broker *own = &planner->brokers.items[place];
    struct room room = {.best = -1};

    for (size_t i = 0; report && i < report->disks.count; i++) {
        const reported_disk *disk = &report->disks.items[i];
        if (!is_open(report, own->disks, (int32_t)i))
            continue;

        int64_t bytes = disk_room_below(disk->total_bytes, disk->usable_bytes,
                                        planner->plan->settings.disk_load_max - margin);
        if (has_bug(BUG_DISK_OVERFILLED))
            bytes = disk->total_bytes;
        room.best = max_of(bytes, room.best);
        room.all += max_of(bytes, 0);
        room.capacity += disk->total_bytes;
    }

    room.all = (room.best < 0 ? -1 : room.all) - own->pending_bytes;
    return room;
}

static void measure_disks(struct planner *planner, int32_t place)
{
    struct plan_broker *broker = &planner->plan->brokers.items[place];
    broker->disk_percent = -1;

    for (size_t i = 0; broker->report && i < broker->report->disks.count; i++) {
        const reported_disk *disk = &broker->report->disks.items[i];
        if (disk->total_bytes <= 0)
            continue;

        double used = (double)(disk->total_bytes - disk->usable_bytes) / (double)disk->total_bytes;
        if ((int32_t)(used * PERCENT) > broker->disk_percent)
            broker->disk_percent = (int32_t)(used * PERCENT);
        planner->brokers.items[place].disks[i].room =
            disk_room_below(disk->total_bytes, disk->usable_bytes, planner->plan->settings.disk_load_max);
    }
}

static struct balance_broker describe_broker(struct planner *planner, int32_t place)
{
    struct plan_broker *broker = &planner->plan->brokers.items[place];
    struct planner_broker *own = &planner->brokers.items[place];
    struct room needed = room_of(planner, place, NEEDED_MARGIN),
                optional = room_of(planner, place, OPTIONAL_MARGIN);

    measure_disks(planner, place);
    broker->needed_room = needed.best - own->pending_bytes;
    broker->optional_room = optional.best - own->pending_bytes;
    own->needed_room = needed.all;
    own->optional_room = optional.all;
    own->optional_size_max = optional.best;

    bool takes = broker->report && !broker->is_down && !broker->is_stopping && !broker->is_cordoned;
    return (struct balance_broker){.rack = broker->rack,
                                   .role = takes ? BALANCE_TAKES : BALANCE_KEEPS,
                                   .room = needed.all,
                                   .capacity = needed.capacity,
                                   .size_max = needed.best > 0 ? needed.best : 1};
}

/* A broker that is down and has nothing left does not count. */
static void describe_brokers(struct planner *planner)
{
    struct balancer_plan *plan = planner->plan;
    int32_t count = (int32_t)plan->brokers.count, down = 0, counted = 0;

    planner->balance.brokers =
        arena_alloc(&planner->memory, ((size_t)count + 1) * sizeof(struct balance_broker));
    planner->balance.broker_count = count;
    plan->has_all_sizes = true;

    for (int32_t place = 0; place < count; place++) {
        const struct plan_broker *broker = &plan->brokers.items[place];
        planner->balance.brokers[place] = describe_broker(planner, place);
        plan->has_all_sizes &= broker->is_down || broker->report;
        down += broker->is_down && broker->replica_count > 0;
        counted += !broker->is_down || broker->replica_count > 0;
    }
    planner->are_too_many_down = down * PERCENT > counted * DOWN_PERCENT_MAX;
}

void planner_survey(struct planner *planner)
{
    struct balancer_plan *plan = planner->plan;
    struct map firsts = {0};

    planner->is_replicated = true;
    while (planner->brokers.count < plan->brokers.count)
        add_broker(planner);
    add_partitions(planner, &firsts);

    for (size_t place = 0; place < plan->brokers.count; place++)
        if (plan->brokers.items[place].report)
            read_report(planner, &firsts, (int32_t)place);
    map_free(&firsts);

    for (int32_t index = 0; index < planner->balance.partition_count; index++) {
        count_pending(planner, index);
        planner->lacks_size |= !planner->partitions[index].has_size;
        if (planner->partitions[index].copied)
            note_running(planner, index);
    }
    plan->partition_count = planner->balance.partition_count;
    describe_brokers(planner);
}

void planner_free(struct planner *planner)
{
    mem_free(planner->partitions);
    mem_free(planner->balance.partitions);
    vec_free(&planner->brokers);
    map_free(&planner->places);
    arena_free(&planner->memory);
}
