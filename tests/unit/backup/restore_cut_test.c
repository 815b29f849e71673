/* restore_cut_test.c - whatever was uploaded when a cluster was lost, the cut keeps whole transactions only.
 */
#include "broker/base/metadata/tiers.h"
#include "broker/services/restore/topic_backup.h"
#include "common/prng.h"
#include "storage/tier_cut.h"
#include "tests/unit/memory_disk.h"

#include <criterion/criterion.h>
#include <stdio.h>

enum { SEEDS = 150, STEPS = 300, PARTS = 3, WRITERS = 4, RESTORE_EPOCH = 9 };

struct txn {
    int64_t decided_ms; /* 0: it is open. */
    bool commit, needs_marker[PARTS];
    int written[PARTS], kept[PARTS];
};

struct part {
    struct plog *log;
    struct tier_state state;
    int64_t ends[STEPS + 1]; /* By time. */
};

struct world {
    struct store store; /* First. */
    struct map objects; /* Key -> struct buf */
    struct memory_disk disk;
    struct prng prng;
    struct uuid topic_id;
    int64_t now_ms;
    struct part parts[PARTS];
    struct txn txns[STEPS + WRITERS]; /* The number is the producer id. */
    int current[WRITERS], txn_count;
};

static int draw(struct world *world, int below)
{
    return (int)(prng_next(&world->prng) % (uint64_t)below);
}

/* ---- the store ---- */

static enum err put(struct store *store, const char *key, const struct store_body *body, struct buf *why)
{
    struct buf *bytes = mem_zalloc(sizeof *bytes);
    size_t got;
    (void)why;
    buf_put_zero(bytes, (size_t)body->size);
    if (body->data)
        memcpy(bytes->data, body->data, bytes->size);
    else
        cr_assert_eq(body->file->ops->read(body->file, body->pos, bytes->data, bytes->size, &got), OK);
    cr_assert_null(map_put_str(&((struct world *)store)->objects, str_of(key), bytes));
    return OK;
}

static enum err get(struct store *store, const char *key, int64_t pos, const struct iovec *parts, int count,
                    struct buf *why)
{
    const struct buf *bytes = map_get_str(&((struct world *)store)->objects, str_of(key));
    (void)why;
    for (int i = 0; bytes && i < count; pos += (int64_t)parts[i++].iov_len) {
        if ((size_t)pos + parts[i].iov_len > bytes->size)
            return ERR_RANGE;
        memcpy(parts[i].iov_base, bytes->data + pos, parts[i].iov_len);
    }
    return bytes ? OK : ERR_MISSING;
}

/* A partition's objects are written in the order of their keys, but for the two of one segment. */
static enum err list(struct store *store, const char *prefix, const char *after,
                     bool (*each)(void *context, const struct store_object *object), void *context,
                     struct buf *why)
{
    struct str name;
    const struct buf *bytes;
    char key[STORE_KEY_MAX];
    (void)after;
    (void)why;
    for (size_t at = 0; map_next_key(&((struct world *)store)->objects, &at, &name, &bytes);) {
        text_join(key, sizeof key, name, "");
        if (strncmp(key, prefix, strlen(prefix)) == 0)
            each(context, &(struct store_object){key, (int64_t)bytes->size});
    }
    return OK;
}

static void drop_object(struct world *world, struct str key)
{
    struct buf *bytes = map_remove_str(&world->objects, key);
    buf_free(bytes);
    mem_free(bytes);
}

/* ---- the cluster that is lost ---- */

static struct plog *open_log(struct world *world, const char *name, int index)
{
    static const struct logger silent;
    static const struct plog_config config = {.segment_bytes = 1 << 20,
                                              .segment_ms = INT64_MAX,
                                              .index_interval_bytes = 4096,
                                              .segment_index_bytes = 1 << 20};
    char dir[32];
    struct plog *log;
    snprintf(dir, sizeof dir, "%s-%d", name, index);
    const struct plog_how how = {.disk = &world->disk.disk, .logger = &silent, .dir = dir, .config = &config};
    cr_assert_eq(plog_open(&how, &log), OK);
    return log;
}

static void open_access(struct world *world, int index, const struct tier_state *state,
                        struct tier_access *access)
{
    tier_access_init(access, &world->store, &(struct tier_place){"cluster", world->topic_id, index}, state);
}

static void append(struct plog *log, struct buf *batch)
{
    batch_stamp(batch->data, log->end_offset, 1);
    cr_assert_eq(plog_append(log, batch->data, batch->size, 0), OK);
    producers_replicated(&log->producers, log->end_offset);
    buf_free(batch);
}

/* Producers choose their records' timestamps, so those say nothing about the cut. */
static void write_records(struct world *world, int index, int64_t producer_id)
{
    struct batch_writer writer = {0};
    struct batch_meta meta = {.producer_id = producer_id,
                              .attributes = producer_id < 0 ? 0 : BATCH_TRANSACTIONAL};
    struct buf batch = {0};
    for (int i = draw(world, 3); i >= 0; i--)
        batch_add(&writer, &(struct record_data){.timestamp = draw(world, 8) ? 0 : draw(world, 2 * STEPS)});
    batch_finish(&writer, &meta, &batch);
    buf_free(&writer.records);
    append(world->parts[index].log, &batch);
}

static void step_writer(struct world *world, int *current, int index)
{
    struct txn *txn = &world->txns[*current];
    struct buf batch = {0};
    if (!txn->decided_ms && draw(world, 3)) {
        write_records(world, index, *current);
        txn->written[index]++;
        txn->needs_marker[index] = true;
        return;
    }
    if (!txn->decided_ms) {
        txn->decided_ms = world->now_ms;
        txn->commit = draw(world, 4) > 0;
    }
    for (int i = 0; i < PARTS; i++)
        if (txn->needs_marker[(index + i) % PARTS]) {
            txn->needs_marker[(index + i) % PARTS] = false;
            txn_marker_write(*current, 0, (struct txn_marker){txn->commit, 0}, txn->decided_ms, &batch);
            append(world->parts[(index + i) % PARTS].log, &batch);
            return;
        }
    *current = world->txn_count++;
}

static void upload_some(struct world *world, int index)
{
    struct part *part = &world->parts[index];
    struct plog *log = part->log;
    int64_t unstable = producers_first_unstable(&log->producers);
    struct tier_upload upload = {.base = part->state.head.end,
                                 .limit = unstable < log->end_offset ? unstable : log->end_offset,
                                 .disk = log->disk,
                                 .chunk_bytes = 100,
                                 .page_segments = 3,
                                 .name = {.id = prng_next(&world->prng), .uploaded_ms = world->now_ms}};
    struct tier_access access;
    if (upload.limit <= upload.base)
        return;
    const struct plog_want want = {upload.base, upload.limit, 100 + draw(world, 1500), true, false};
    cr_assert_eq(plog_read(log, &want, &upload.slice), OK);
    cr_assert_eq(plog_aborted(log, upload.base, upload.limit, &upload.aborted), OK);
    epochs_note(&upload.epochs, 1, 0);
    open_access(world, index, &part->state, &access);
    cr_assert_eq(tier_upload(&access, &upload), OK);
    part->state = upload.next;
    tier_upload_free(&upload);
    tier_access_free(&access);
}

/* Returns the cut, by the rule of broker/services/backup/checkpoints.h. */
static int64_t run_cluster(struct world *world)
{
    int64_t cut_ms = STEPS;
    for (int i = 0; i < PARTS; i++)
        world->parts[i].log = open_log(world, "lost", i);
    for (int i = 0; i < WRITERS; i++)
        world->current[i] = world->txn_count++;
    for (world->now_ms = 1; world->now_ms <= STEPS; world->now_ms++) {
        int index = draw(world, PARTS), what = draw(world, 10);
        if (what < 7)
            step_writer(world, &world->current[draw(world, WRITERS)], index);
        else if (what < 8)
            write_records(world, index, -1);
        else
            upload_some(world, index);
        for (int i = 0; i < PARTS; i++)
            world->parts[i].ends[world->now_ms] = world->parts[i].log->end_offset;
    }
    for (int i = 0; i < PARTS; i++)
        while (world->parts[i].ends[cut_ms] > world->parts[i].state.head.stable_end)
            cut_ms--;
    return cut_ms;
}

/* ---- the restored one ---- */

static void read_range(struct plog *log, int64_t from, int64_t to, struct buf *out)
{
    if (from < to)
        cr_assert_eq(plog_read_into(log, &(struct plog_want){from, to, 1 << 20, true, false}, out), OK);
}

/* As a read_committed consumer of the remote segments and then the local log. */
static void consume(struct world *world, int index, const struct buf *restored)
{
    const struct part *part = &world->parts[index];
    int pending[STEPS + WRITERS] = {0};
    struct record_batch batch = {0};
    struct txn_marker marker;
    struct buf original = {0};
    read_range(part->log, 0, part->state.head.end, &original);
    cr_assert_geq(restored->size, original.size);
    for (size_t at = 0; at < restored->size; at += (size_t)batch.size) {
        int64_t next = at ? batch_next_offset(&batch) : 0;
        cr_assert_eq(batch_view(restored->data + at, restored->size - at, &batch), OK);
        cr_assert(batch_crc_ok(&batch) && batch.base_offset == next);
        if (!(batch.attributes & BATCH_CONTROL)) {
            cr_assert(at < original.size && memcmp(batch.data, original.data + at, (size_t)batch.size) == 0);
            if (batch.producer_id >= 0)
                pending[batch.producer_id]++;
            continue;
        }
        cr_assert(txn_marker_read(&batch, &marker));
        world->txns[batch.producer_id].kept[index] += marker.commit ? pending[batch.producer_id] : 0;
        pending[batch.producer_id] = 0;
    }
    for (size_t i = 0; i < countof(pending); i++)
        cr_assert_eq(pending[i], 0, "a transaction is still open");
    buf_free(&original);
}

static struct tier_cut plan_cut(struct world *world, int index, int64_t cut_ms)
{
    struct tier_cut cut = {.cut_ms = cut_ms, .producers_kept_ms = (int64_t)draw(world, 2) * 4 * STEPS};
    struct tier_access access;
    struct tier_state parsed;
    struct buf text = {0};
    open_access(world, index, &world->parts[index].state, &access);
    cr_assert_eq(tier_plan_cut(&access, &cut), OK);
    tier_access_free(&access);
    tier_state_print(&cut.kept, &text);
    cr_assert(tier_state_parse((struct str){(char *)text.data, (int32_t)text.size}, &parsed));
    buf_free(&text);
    return cut;
}

static struct plog *copy_tail(struct world *world, int index, const struct tier_cut *cut, const char *name)
{
    struct plog *log = open_log(world, name, index);
    struct tier_tail tail = {
        .kept = cut->kept, .cut_ms = cut->cut_ms, .leader_epoch = RESTORE_EPOCH, .later = cut->later};
    struct tier_access access;
    open_access(world, index, &cut->tail, &access);
    if (cut->tail.head.sequence || cut->later.count)
        cr_assert_eq(tier_copy_tail(&access, &tail, log), OK);
    tier_access_free(&access);
    return log;
}

static void restore_part(struct world *world, int index, int64_t cut_ms)
{
    struct tier_cut cut = plan_cut(world, index, cut_ms);
    struct plog *log = copy_tail(world, index, &cut, "restored");
    struct buf restored = {0};
    read_range(world->parts[index].log, 0, cut.kept.head.end, &restored);
    read_range(log, log->start_offset, log->end_offset, &restored);
    consume(world, index, &restored);
    buf_free(&restored);
    plog_close(log);
}

/* Copies the batches of records to `out`. No transaction stays open, or is committed unless it was before the
 * cut. */
static void take_records(const struct world *world, const struct buf *batches, int64_t cut_ms,
                         struct buf *out)
{
    bool is_open[STEPS + WRITERS] = {0};
    struct record_batch batch;
    struct txn_marker marker;
    for (size_t at = 0; at < batches->size; at += (size_t)batch.size) {
        cr_assert_eq(batch_view(batches->data + at, batches->size - at, &batch), OK);
        bool is_marker = batch.attributes & BATCH_CONTROL;
        if (batch.producer_id >= 0)
            is_open[batch.producer_id] = !is_marker;
        if (!is_marker)
            buf_put(out, batch.data, (size_t)batch.size);
        else if (cut_ms >= 0 && txn_marker_read(&batch, &marker) && marker.commit)
            cr_assert(world->txns[batch.producer_id].commit &&
                      world->txns[batch.producer_id].decided_ms < cut_ms);
    }
    cr_assert(cut_ms < 0 || !memchr(is_open, true, sizeof is_open));
}

/* Any one object after the oldest segment is cut short. That costs the records of a .log, and none for an
 * .index. */
static void restore_without_one(struct world *world, int index, int64_t cut_ms)
{
    const struct part *part = &world->parts[index];
    struct remote_segment lost = {0};
    struct tier_access access;
    char key[STORE_KEY_MAX];
    bool is_log = draw(world, 2);
    open_access(world, index, &part->state, &access);
    if (part->state.head.sequence)
        cr_assert_eq(tier_find_offset(&access.walk, draw(world, (int)part->state.head.end), &lost), OK);
    tier_key(&access.place, &lost, is_log ? ".log" : ".index", key);
    tier_access_free(&access);
    if (lost.sequence < 2)
        return;

    struct buf *object = map_get_str(&world->objects, str_of(key)), whole = *object;
    object->size = (size_t)draw(world, is_log ? (int)lost.size : lost.index_size);
    struct tier_cut cut = plan_cut(world, index, cut_ms);
    struct plog *log = copy_tail(world, index, &cut, "damaged");
    *object = whole;
    cr_assert(cut.losses.count == 1 && cut.losses.items->from == lost.base &&
              cut.losses.items->to == lost.end);
    cr_assert((cut.losses.items->kind != LOSS_INDEX) == is_log && cut.kept.head.end <= lost.base);

    struct buf batches = {0}, expected = {0}, found = {0};
    read_range(part->log, 0, lost.base, &batches);
    read_range(part->log, is_log ? lost.end : lost.base, part->state.head.end, &batches);
    take_records(world, &batches, -1, &expected);
    batches.size = 0;
    read_range(part->log, cut.kept.start, cut.kept.head.end, &batches);
    read_range(log, log->start_offset, log->end_offset, &batches);
    take_records(world, &batches, cut_ms, &found);
    cr_assert(str_eq((struct str){(char *)found.data, (int32_t)found.size},
                     (struct str){(char *)expected.data, (int32_t)expected.size}));

    buf_free(&batches);
    buf_free(&expected);
    buf_free(&found);
    tier_cut_free(&cut);
    plog_close(log);
}

/* Retention has deleted the oldest objects, perhaps one of a segment's two. */
static void restore_without_front(struct world *world, int index, int64_t cut_ms)
{
    const struct tier_state *state = &world->parts[index].state;
    int64_t left = draw(world, 2 * (int)state->head.sequence + 1), gone = (left + 1) / 2;
    char prefix[STORE_KEY_MAX];
    struct str key;
    void *bytes;
    tier_prefix(&(struct tier_place){"cluster", UUID_ZERO, index}, 0, prefix);
    for (size_t at = 0; left > 0 && map_next_key(&world->objects, &at, &key, &bytes);)
        if (strncmp(key.data, prefix, strlen(prefix)) == 0) {
            drop_object(world, key);
            left--;
        }
    struct tier_cut cut = plan_cut(world, index, cut_ms);
    cr_assert_eq(tier_segment_count(&cut.kept) + tier_segment_count(&cut.tail), state->head.sequence - gone);
    struct plog *log = copy_tail(world, index, &cut, "shorter");
    struct tier_access access;
    struct remote_segment segment = {.end = cut.kept.start};
    const struct tier_index *found;
    open_access(world, index, &cut.kept, &access);
    while (segment.end < cut.kept.head.end) {
        cr_assert_eq(tier_find_offset(&access.walk, segment.end, &segment), OK);
        cr_assert_eq(access.walk.get(&access.walk, &segment, &found), OK);
    }
    cr_assert_eq(cut.tail.head.sequence ? log->start_offset : state->head.end, segment.end);
    tier_cut_free(&cut);
    tier_access_free(&access);
    plog_close(log);
}

static struct world *new_world(uint64_t seed)
{
    static const struct store_ops ops = {put, get, list, NULL, NULL};
    struct world *world = mem_zalloc(sizeof *world);

    world->store = (struct store){&ops, "memory"};
    world->prng.state = seed;
    memory_disk_init(&world->disk);
    return world;
}

static void free_world(struct world *world)
{
    struct str key;
    void *bytes;

    for (size_t at = 0; map_next_key(&world->objects, &at, &key, &bytes);)
        drop_object(world, key);
    map_free(&world->objects);
    memory_disk_free(&world->disk);
    mem_free(world);
}

Test(restore_cut, keeps_exactly_the_transactions_committed_before_it)
{
    int whole = 0, aborted = 0;
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        struct world *world = new_world(seed);
        int64_t cut_ms = run_cluster(world);
        for (int i = 0; i < PARTS; i++) {
            restore_part(world, i, cut_ms);
            restore_without_one(world, i, cut_ms);
            restore_without_front(world, i, cut_ms);
            plog_close(world->parts[i].log);
        }
        for (const struct txn *txn = world->txns; txn < world->txns + world->txn_count; txn++) {
            bool stays = txn->commit && txn->decided_ms < cut_ms;
            for (int i = 0; i < PARTS; i++)
                cr_assert_eq(txn->kept[i], stays ? txn->written[i] : 0, "seed %d", (int)seed);
            whole += stays;
            aborted += txn->commit && !stays;
        }
        free_world(world);
    }
    cr_assert(whole > SEEDS && aborted > SEEDS);
}

/* ---- `cairn backup read` ---- */

struct counting {
    struct tier_reader reader;
    int64_t next;
};

static bool count_record(struct tier_reader *reader, const struct record *record)
{
    cr_assert_eq(record->offset, container_of(reader, struct counting, reader)->next++);
    return true;
}

static bool go_on(struct tier_reader *reader, int64_t size)
{
    (void)reader;
    return size > 0;
}

/* Returns how many records it delivers of the first partition, whose state in the checkpoint is this one. */
static int64_t read_backup(struct world *world, struct tier_state state)
{
    static const struct config config;
    const struct uuid id = world->topic_id;
    struct image *image = image_new();
    image->cluster_id = mem_copy_str(STR("cluster"));
    image_apply(image, &(struct meta_record){.type = META_TOPIC, .topic = {.id = id, .name = STR("t")}});
    image_apply(image, &(struct meta_record){.type = META_PARTITION, .partition = {.topic_id = id}});

    const struct restore_source source = {.set.metadata = &(struct tier_checkpoint){.image = image}};
    struct cut_partition known = {.state = state};
    struct topic_backup backup = {.restore = &(struct restore){.store = &world->store, .config = &config},
                                  .source = &source,
                                  .at_ms = INT64_MAX,
                                  .end_offset = INT64_MAX,
                                  .topic = image_topic_by_id(image, id),
                                  .cut = {.set = &source.set, .settings = {&config, image, -1}}};
    map_put(&backup.cut.topics, &id, sizeof id, &known);

    struct tier_range range;
    struct buf why = {0};
    struct counting counting = {.reader = {.store = &world->store,
                                           .place = cut_place(&backup.cut, backup.topic, 0),
                                           .range = &range,
                                           .on_record = count_record,
                                           .on_download = go_on}};
    cr_assert(topic_backup_plan(&backup, 0, &range));
    cr_assert_eq(tier_read_committed(&counting.reader, &why), OK);

    vec_free(&range.runs);
    map_free(&backup.cut.topics);
    image_free(image);
    return counting.next;
}

Test(restore_cut, a_read_has_the_segments_that_were_trimmed_or_uploaded_after_the_checkpoint)
{
    enum { SEGMENTS = 5 };
    struct world *world = new_world(1);
    struct part *part = &world->parts[0];
    world->topic_id = (struct uuid){{1}};
    part->log = open_log(world, "source", 0);
    for (int i = 0; i < SEGMENTS; i++) {
        write_records(world, 0, -1);
        upload_some(world, 0);
    }
    const struct tier_state checkpoint = part->state;

    struct tier_access access;
    struct tier_retention retention = {.before_ms = INT64_MIN,
                                       .excess_bytes = tier_size(&checkpoint) - checkpoint.head.size};
    open_access(world, 0, &checkpoint, &access);
    cr_assert_eq(tier_plan_retention(&access, &retention), OK);
    cr_assert_eq(tier_segment_count(&retention.next), 1);
    part->state = retention.next;
    tier_access_free(&access);

    write_records(world, 0, -1);
    upload_some(world, 0);
    cr_expect_eq(read_backup(world, checkpoint), part->log->end_offset);

    plog_close(part->log);
    free_world(world);
}
