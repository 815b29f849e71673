/*
 * table_truth.c - follows the tables' records in the metadata, and their objects in the store; see table.h.
 *
 *   W2  a commit is that of the leader of partition 0, while the topic has iceberg.enable=true, and it has
 *       the next sequence number
 *   W3  every object that a kept snapshot names exists and is never changed, until its table is dropped; a
 *       snapshot is kept until a published commit leaves it out
 *   W4  every metadata.json is that of a commit
 *   W5  a table belongs to one topic id and begins empty, and a restored cluster continues none
 *   W6  a cluster gives up its tables if the store has a claim of another copy of it, and only then
 *
 * P15 includes that each enabled table catches up and is published, and that a drop ends.
 */
#include "broker/base/metadata/deleted_topics.h"
#include "tests/sim/controller/brokers.h"
#include "tests/sim/excuses.h"
#include "tests/sim/table/table.h"
#include "tests/sim/tier/store.h"

#include <stdio.h>

void table_truth_begin(struct world *world)
{
    if (!world->plan.tables.seed)
        return;

    world->truth->tables = mem_zalloc(sizeof *world->truth->tables);
    world->truth->tables->world = world;
    table_store_begin(world);
    table_admin_begin(world);
    table_records_begin(world);
}

void table_truth_end(struct world *world)
{
    struct table_truth *self = world->truth->tables;
    struct checked_table *table;
    struct named_object *object;
    if (!self)
        return;

    for (size_t at = 0; map_next(&self->tables, &at, (void *)&table);) {
        vec_free(&table->commits);
        mem_free((void *)table->files.items);
        table_map_free(table);
        arena_free(&table->arena);
        mem_free(table);
    }
    for (size_t at = 0; map_next(&self->objects, &at, (void *)&object);) {
        vec_free(&object->rows.list);
        vec_free(&object->deletes);
        mem_free((void *)object->members.items);
        mem_free(object->key);
        mem_free(object);
    }

    map_free(&self->tables);
    map_free(&self->objects);
    table_records_end(world);
    table_store_end(world);
    mem_free(self);
}

static struct checked_table *find_table(const struct world *world, struct uuid id)
{
    return map_get(&world->truth->tables->tables, &id, sizeof id);
}

/* ---- W2 and W5: the records ---- */

static void check_writer(const struct world *world, const struct checked_table *table, const char *state_key)
{
    const struct image *image = brokers_image(world);
    const struct topic *topic = image_topic_by_id(image, table->record.topic_id);
    int64_t sequence = table->record.commit.sequence;
    int author = table_store_author(world, state_key);

    if (sequence != (int64_t)table->commits.count + 1)
        world_fail(world, "W2", "%s gets commit %lld after commit %zu", table->prefix, (long long)sequence,
                   table->commits.count);
    if (!topic || topic->is_deleted || !topic_wants_table(image, str_of(topic->name)) ||
        table->record.role != TABLE_CURRENT)
        world_fail(world, "W2", "%s gets a commit, and is not in use", table->prefix);
    if (author && author != topic->partitions[0].leader)
        world_fail(world, "W2", "n%d commits to %s, and n%d is its writer", author, table->prefix,
                   topic->partitions[0].leader);
}

static void note_commit(struct world *world, struct checked_table *table)
{
    const struct table_commit *commit = &table->record.commit;
    struct object_name name = {OBJECT_STATE, commit->sequence, commit->nonce, 0};
    struct arena arena = {0};
    world_say(world, "%s has commit %lld with %lld rows in %lld files, and %lld gaps", table->prefix,
              (long long)commit->sequence, (long long)commit->rows, (long long)commit->files,
              (long long)commit->gaps);

    const char *key = table_need(world, table, name)->key;
    const struct buf *stored = table_store_peek(world, key);
    check_writer(world, table, key);

    uint8_t *copy = memcpy(arena_alloc(&arena, stored->size), stored->data, stored->size);
    const struct table_state *state = state_decode((struct bytes){copy, (int32_t)stored->size}, name, &arena);
    if (!state || state->snapshots.count == 0 || (int64_t)stored->size != commit->state_size)
        world_fail(world, "W3", "%s is not the state of its commit", key);

    const struct named_object *list = table_check_snapshot(world, table, state);
    vec_push(&table->commits,
             ((struct checked_commit){commit->nonce, state->snapshots.items[0].sequence, list}));
    arena_free(&table->arena);
    table->arena = arena;
    table->state = state;
}

static void note_table(struct world *world, const struct table_record *record)
{
    struct checked_table *table = mem_zalloc(sizeof *table);
    char id[UUID_TEXT];
    table->record = *record;
    (void)snprintf(table->prefix, sizeof table->prefix, "%s/%s/", record->first_name,
                   uuid_print(record->id, id));
    map_put(&world->truth->tables->tables, &record->id, sizeof record->id, table);

    struct table_record other;
    if (record->commit.sequence != 0 || image_current_table(brokers_image(world), record->topic_id, &other))
        world_fail(world, "W5", "%s begins with a commit, or beside another table of its topic",
                   table->prefix);
}

static void note_record(struct world *world, const struct table_record *record)
{
    struct checked_table *table = find_table(world, record->id);
    if (!table) {
        note_table(world, record);
        return;
    }

    bool is_given_up = record->role == TABLE_INHERITED;
    if (is_given_up && !world->truth->tables->has_other_copy)
        world_fail(world, "W6", "%s is given up, and no other copy of the cluster has a claim",
                   table->prefix);
    if (!uuid_eq(table->record.topic_id, record->topic_id) ||
        (table->record.role == TABLE_DROPPING && !is_given_up))
        world_fail(world, "W5", "%s is continued by another topic, or after its drop", table->prefix);

    if (record->role == TABLE_DROPPING)
        table_check_dropping(world, table);

    size_t unpadded = offsetof(struct table_commit, mode) + sizeof record->commit.mode;
    bool is_commit = memcmp(&table->record.commit, &record->commit, unpadded) != 0;
    table->record = *record;
    table->was_dropping |= record->role == TABLE_DROPPING;
    if (is_commit)
        note_commit(world, table);
}

void table_on_metadata(struct world *world, const struct meta_record *record)
{
    if (world->truth->tables)
        table_watch_move(world, record);
    if (!world->truth->tables || record->type != META_CONFIG || record->config.type != RESOURCE_TABLE)
        return;

    /* An image of this record alone parses it. It is empty if the record removes a table. */
    struct image *image = image_new();
    struct table_record parsed;
    size_t at = 0;

    image_apply(image, record);
    if (image_next_table(image, &at, &parsed))
        note_record(world, &parsed);
    image_free(image);
}

void table_check_restored(const struct world *world, const struct image *restored)
{
    struct table_record record;
    const struct topic *topic;
    if (!world->truth->tables)
        return;

    for (size_t at = 0; image_next_table(restored, &at, &record);)
        if (record.role != TABLE_INHERITED && (record.commit.sequence != 0 || find_table(world, record.id)))
            world_fail(world, "W5", "a restored cluster writes or deletes the old table of %s",
                       record.first_name);

    for (size_t at = 0; map_next(&restored->topics, &at, (void *)&topic);)
        if (topic_wants_table(restored, str_of(topic->name)) &&
            !image_current_table(restored, topic->id, &record))
            world_fail(world, "W5", "%s is restored without a new table", topic->name);
}

/* ---- W3 and W4: the store ---- */

static struct checked_table *table_of_key(const struct world *world, const char *key,
                                          struct object_name *name)
{
    struct checked_table *table;
    for (size_t at = 0; map_next(&world->truth->tables->tables, &at, (void *)&table);) {
        size_t size = strlen(table->prefix);
        if (strncmp(key, table->prefix, size) == 0 && object_name_parse(key + size, name))
            return table;
    }
    world_fail(world, "W5", "%s is the key of no table", key);
}

static bool is_committed(const struct checked_table *table, struct object_name name)
{
    return name.sequence <= (int64_t)table->commits.count &&
           table->commits.items[name.sequence - 1].nonce == name.nonce;
}

static bool is_needed(const struct world *world, const struct checked_table *table, const char *key,
                      struct object_name name)
{
    int64_t published = table->published_sequence;
    if (name.kind == OBJECT_METADATA)
        return name.sequence == published;

    const struct named_object *object = map_get_str(&world->truth->tables->objects, str_of(key));
    return object &&
           (!published || object->last_sequence >= table->commits.items[published - 1].oldest_sequence);
}

void table_on_object(struct world *world, const char *key, const struct buf *bytes, int machine)
{
    struct object_name name;
    if (strncmp(key, TABLE_CLAIMS_FOLDER, strlen(TABLE_CLAIMS_FOLDER)) == 0) {
        table_on_claim(world, key, bytes != NULL);
        return;
    }

    struct checked_table *table = table_of_key(world, key, &name);
    const struct buf *old = table_store_peek(world, key);

    if (!bytes && old)
        table_check_held(world, table, key, name);
    if (!bytes && old && table->is_shared && is_needed(world, table, key, name))
        world_fail(world, "W6", "n%d removes %s, which another copy of the cluster may need", machine, key);
    if (!bytes && old && table->record.role != TABLE_DROPPING && is_needed(world, table, key, name) &&
        !excused(table->was_dropping, "W3: a table was given up while its files were being deleted"))
        world_fail(world, "W3", "n%d removes %s, which a kept snapshot needs", machine, key);
    if (bytes && old && (old->size != bytes->size || memcmp(old->data, bytes->data, old->size) != 0))
        world_fail(world, "W3", "n%d changes %s", machine, key);
    if (!bytes || name.kind != OBJECT_METADATA)
        return;

    if (!is_committed(table, name))
        world_fail(world, "W4", "n%d publishes %s, which is not committed", machine, key);
    if (name.sequence <= table->published_sequence)
        return;

    table->published_sequence = name.sequence;
    if (world->truth->tables->records && !table->was_dropping)
        table_check_published(world, table, &table->commits.items[name.sequence - 1], bytes);
}

/* ---- P15 ---- */

static int64_t position_of(const struct checked_table *table, int32_t index)
{
    if (!table->state)
        return -1;
    return index < table->state->positions.count ? table->state->positions.items[index].offset : 0;
}

static bool has_caught_up(const struct world *world, const struct topic *topic, struct buf *why)
{
    struct table_record record;
    if (!image_current_table(brokers_image(world), topic->id, &record)) {
        buf_printf(why, "%s has no table", topic->name);
        return false;
    }

    const struct checked_table *table = find_table(world, record.id);
    for (int32_t i = 0; i < topic->partition_count; i++) {
        int64_t end = truth_end(world, (struct place){topic->id, i});
        if (position_of(table, i) != end) {
            buf_printf(why, "%s is at %lld of partition %d, which ends at %lld", table->prefix,
                       (long long)position_of(table, i), i, (long long)end);
            return false;
        }
    }

    if (table->published_sequence != record.commit.sequence)
        buf_printf(why, "the last commit of %s is not published", table->prefix);
    return table->published_sequence == record.commit.sequence;
}

bool table_hold_may_last(const struct world *world)
{
    return excused(moves_may_outlast_run(world),
                   "P15: clocks that differ prolong the wait of a drop (also W9)");
}

bool tables_are_well(const struct world *world, struct buf *why)
{
    const struct image *image = brokers_image(world);
    const struct topic *topic;
    struct table_record record;
    if (!world->truth->tables)
        return true;
    if (!table_claim_is_well(world, why))
        return false;

    for (size_t at = 0; image_next_table(image, &at, &record);)
        if (record.role == TABLE_DROPPING || (record.role == TABLE_WAITING && !table_hold_may_last(world))) {
            buf_printf(why, "%s is still being dropped", find_table(world, record.id)->prefix);
            return false;
        }

    for (size_t at = 0; map_next(&image->topics, &at, (void *)&topic);) {
        bool is_enabled = plan_has_topic(topic->name) || topic_wants_table(image, str_of(topic->name));
        if (is_enabled && !topic->is_deleted && !has_caught_up(world, topic, why))
            return false;
    }
    return true;
}

int64_t tables_position_sum(const struct world *world)
{
    const struct table_truth *self = world->truth->tables;
    const struct checked_table *table;
    int64_t sum = 0;

    for (size_t at = 0; self && map_next(&self->tables, &at, (void *)&table);)
        for (int32_t i = 0; table->state && i < table->state->positions.count; i++)
            sum += position_of(table, i);
    return sum;
}
