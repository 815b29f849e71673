/* tier_test.c - uploads, the list, searches, retention and sweeps, against a model and on a store in memory.
 */
#include "broker/base/metadata/tiers.h"
#include "common/crc32c.h"
#include "protocol/list_offsets.h"
#include "protocol/record_iter.h"
#include "storage/tier.h"
#include "storage/tier_survey.h"
#include "tests/unit/storage/log_world.h"

#include <criterion/criterion.h>

enum { SEEDS = 40, STEPS = 60, GENERATION = 7 };

struct model {
    struct store store; /* First. */
    struct map objects; /* Key -> struct buf */
    bool loses_reply;   /* A put takes effect, and fails. */
    bool passes_lost;
    struct map away; /* Key -> struct buf, of the objects that are lost for now. */
    struct world world;
    struct tier_place place;
    struct tier_state state;
    VEC(struct remote_segment) list;
    int32_t page_segments;
};

/* ---- the store ---- */

static enum err put(struct store *store, const char *key, const struct store_body *body, struct buf *why)
{
    struct model *model = container_of(store, struct model, store);
    struct buf *bytes = mem_zalloc(sizeof *bytes);
    (void)why;
    buf_reserve(bytes, (size_t)body->size);
    if (body->data)
        buf_put(bytes, body->data, (size_t)body->size);
    else
        cr_assert_eq(
            body->file->ops->read(body->file, body->pos, bytes->data, (size_t)body->size, &bytes->size), OK);
    cr_assert_eq(crc32c(0, bytes->data, bytes->size), body->crc);
    cr_assert_null(map_put_str(&model->objects, str_of(key), bytes), "%s is overwritten", key);
    return model->loses_reply ? ERR_TIMEOUT : OK;
}

static enum err get(struct store *store, const char *key, int64_t pos, const struct iovec *parts, int count,
                    struct buf *why)
{
    const struct buf *bytes = map_get_str(&container_of(store, struct model, store)->objects, str_of(key));
    (void)why;
    for (int i = 0; bytes && i < count; pos += (int64_t)parts[i++].iov_len) {
        if ((size_t)pos + parts[i].iov_len > bytes->size)
            return ERR_RANGE;
        memcpy(parts[i].iov_base, bytes->data + pos, parts[i].iov_len);
    }
    return bytes ? OK : ERR_MISSING;
}

static int compare_keys(const void *a, const void *b)
{
    return strcmp(*(char *const *)a, *(char *const *)b);
}

static enum err list(struct store *store, const char *prefix, const char *after,
                     bool (*each)(void *context, const struct store_object *object), void *context,
                     struct buf *why)
{
    VEC(char *) keys = {0};
    struct str key;
    struct buf *bytes;
    bool goes_on = true;
    (void)why;
    for (size_t at = 0; map_next_key(&container_of(store, struct model, store)->objects, &at, &key, &bytes);)
        vec_push(&keys, mem_copy_str(key));
    if (keys.count)
        qsort(keys.items, keys.count, sizeof *keys.items, compare_keys);
    for (size_t i = 0; i < keys.count; i++) {
        bytes = map_get_str(&container_of(store, struct model, store)->objects, str_of(keys.items[i]));
        if (goes_on && strncmp(keys.items[i], prefix, strlen(prefix)) == 0 &&
            strcmp(keys.items[i], after) > 0)
            goes_on = each(context, &(struct store_object){keys.items[i], (int64_t)bytes->size});
        mem_free(keys.items[i]);
    }
    vec_free(&keys);
    return OK;
}

static enum err remove_keys(struct store *store, const char *const *keys, size_t count, struct buf *why)
{
    (void)why;
    for (size_t i = 0; i < count; i++) {
        struct buf *bytes =
            map_remove_str(&container_of(store, struct model, store)->objects, str_of(keys[i]));
        buf_free(bytes);
        mem_free(bytes);
    }
    return OK;
}

static void begin(struct model *model, uint64_t seed)
{
    static const struct store_ops ops = {.put = put, .get = get, .list = list, .remove = remove_keys};
    *model = (struct model){.store = {&ops, "memory"}, .place = {"cluster", {{1}}, 0}};
    begin_world(&model->world, seed);
    model->page_segments = 2 + draw(&model->world, 5);
}

static void end(struct model *model)
{
    struct buf *bytes;
    for (size_t at = 0; map_next(&model->objects, &at, &bytes);) {
        buf_free(bytes);
        mem_free(bytes);
    }
    map_free(&model->objects);
    vec_free(&model->list);
    end_world(&model->world);
}

/* ---- steps ---- */

static void open_access(struct model *model, struct tier_access *access)
{
    tier_access_init(access, &model->store, &model->place, &model->state);
    access->walk.get_list = model->passes_lost ? tier_get_list : NULL;
}

/* As the metadata would: by its text. */
static void commit(struct model *model, const struct tier_state *next)
{
    struct buf text = {0};
    tier_state_print(next, &text);
    cr_assert(tier_state_parse((struct str){(char *)text.data, (int32_t)text.size}, &model->state));
    cr_assert(model->state.start == next->start && model->state.head.id == next->head.id);
    buf_free(&text);
}

static void upload(struct model *model, bool commits)
{
    struct world *world = &model->world;
    const struct tier_state *state = &model->state;
    struct tier_upload task = {
        .base = state->head.end > state->start ? state->head.end : state->start,
        .limit = stable_offset(world->log),
        .disk = &world->disk.disk,
        .chunk_bytes = 64 + draw(world, 600),
        .page_segments = model->page_segments,
        .name = {.generation = GENERATION, .id = prng_next(&world->prng), .leader_epoch = world->epoch}};
    struct tier_access access;
    if (task.base >= task.limit)
        return;
    cr_assert_eq(plog_read(world->log,
                           &(struct plog_want){task.base, task.limit, 1 + draw(world, 1500), true, false},
                           &task.slice),
                 OK);
    cr_assert_eq(plog_aborted(world->log, task.base, task.limit, &task.aborted), OK);
    plog_snapshot_path(world->log, task.slice.base, task.snapshot_path);
    open_access(model, &access);
    model->loses_reply = !commits && draw(world, 2);
    cr_assert_eq(tier_upload(&access, &task), model->loses_reply ? ERR_TIMEOUT : OK);
    if (commits) {
        cr_assert_eq(task.next.version, state->version + 1);
        model->list.count = task.base == state->head.end ? model->list.count : 0;
        vec_push(&model->list, task.next.head);
        commit(model, &task.next);
    }
    tier_upload_free(&task);
    tier_access_free(&access);
}

static void retain(struct model *model)
{
    struct world *world = &model->world;
    struct tier_retention retention = {.before_ms =
                                           draw(world, 2) ? INT64_MIN : world->wall_ms - draw(world, 9000),
                                       .excess_bytes = draw(world, 2) * draw(world, 1500)};
    struct tier_access access;
    int64_t bytes = 0, start = model->state.start;
    open_access(model, &access);
    cr_assert_eq(tier_plan_retention(&access, &retention), OK);
    while (model->list.count) {
        const struct remote_segment *oldest = &model->list.items[0];
        bytes += oldest->size;
        if (oldest->end > start && oldest->max_timestamp >= retention.before_ms &&
            bytes > retention.excess_bytes)
            break;
        start = oldest->end > start ? oldest->end : start;
        vec_remove(&model->list, 0);
    }
    cr_assert_eq(retention.next.start, start);
    cr_assert_eq(retention.oldest.id, model->list.count ? model->list.items[0].id : 0);
    commit(model, &retention.next);
    tier_access_free(&access);
}

static void sweep(struct model *model, int32_t leader_epoch)
{
    struct tier_sweep task = {
        .generation = GENERATION, .is_own = true, .leader_epoch = leader_epoch, .to = INT64_MAX};
    struct tier_access access;
    open_access(model, &access);
    cr_assert_eq(tier_sweep(&access, &task), OK);
    tier_access_free(&access);
}

/* ---- what must hold ---- */

static void check_segment(struct model *model, struct tier_access *access,
                          const struct remote_segment *segment)
{
    struct plog *log = model->world.log;
    struct remote_segment found;
    const struct tier_index *index;
    struct buf local = {0};
    aborted_list aborted = {0};
    int64_t offset = segment->base + draw(&model->world, (int)(segment->end - segment->base));
    cr_assert_eq(tier_find_offset(&access->walk, offset, &found), OK);
    cr_assert_eq(found.id, segment->id);
    cr_assert_eq(access->walk.get(&access->walk, &found, &index), OK);
    size_t number = tier_index_chunk_at(index, offset);
    const struct remote_chunk *chunk = &index->chunks.items[number];
    int64_t base = number ? chunk[-1].end : segment->base;
    struct iovec part = {mem_alloc((size_t)chunk->size), (size_t)chunk->size};
    cr_assert(base <= offset && offset < chunk->end);
    cr_assert_eq(tier_get_chunks(access, index, number, &part, 1), OK);
    cr_assert_eq(plog_read_into(log, &(struct plog_want){base, chunk->end, chunk->size, true, false}, &local),
                 OK);
    cr_assert(local.size == part.iov_len && memcmp(local.data, part.iov_base, local.size) == 0);
    cr_assert_eq(plog_aborted(log, segment->base, segment->end, &aborted), OK);
    cr_assert_eq(index->aborted.count, aborted.count);
    for (size_t i = 0; i < aborted.count; i++)
        cr_assert_eq(index->aborted.items[i].last_offset, aborted.items[i].last_offset);
    vec_free(&aborted);
    buf_free(&local);
    mem_free(part.iov_base);
}

/* By looking at each record from the start on. */
static struct plog_time find_time(const struct model *model, int64_t timestamp)
{
    struct plog_time best = {-1, -1, -1};
    struct record_batch batch;
    struct record_iter iter;
    struct record record;
    struct buf bytes = {0};
    int64_t start = model->state.start, end = model->list.count ? model->state.head.end : 0;
    for (int64_t next = start; next < end; next = batch_next_offset(&batch), bytes.size = 0) {
        cr_assert(!plog_read_into(model->world.log, &(struct plog_want){next, end, 1, true, false}, &bytes) &&
                  !batch_view(bytes.data, bytes.size, &batch) &&
                  !record_iter_init(&iter, &batch, BATCH_UNPACKED_MAX));
        while (record_next(&iter, &record))
            if (record.offset >= start &&
                (timestamp == OFFSET_MAX_TIMESTAMP ? record.timestamp > best.timestamp
                                                   : best.offset < 0 && record.timestamp >= timestamp))
                best = (struct plog_time){record.offset, record.timestamp, batch.leader_epoch};
        record_iter_free(&iter);
    }
    buf_free(&bytes);
    return best;
}

static void check(struct model *model)
{
    const int64_t times[] = {OFFSET_MAX_TIMESTAMP, model->world.wall_ms - draw(&model->world, 3000)};
    struct tier_access access;
    struct plog_time found;
    int64_t bytes = 0;
    open_access(model, &access);
    cr_assert_eq(tier_segment_count(&model->state), (int64_t)model->list.count);
    for (size_t i = 0; i < model->list.count; i++) {
        check_segment(model, &access, &model->list.items[i]);
        bytes += model->list.items[i].size;
    }
    cr_assert_eq(tier_size(&model->state), bytes);
    for (size_t i = 0; i < countof(times); i++) {
        struct plog_time expected = find_time(model, times[i]);
        cr_assert_eq(tier_find_time(&access, times[i], &found), OK);
        cr_assert(found.offset == expected.offset && found.timestamp == expected.timestamp,
                  "time %lld: offset %lld instead of %lld", (long long)times[i], (long long)found.offset,
                  (long long)expected.offset);
    }
    tier_access_free(&access);
}

static void take_step(struct model *model)
{
    struct world *world = &model->world;
    int choice = draw(world, 20);
    write_some(world, draw(world, 4));
    if (choice == 0)
        retain(model);
    else if (choice == 1) /* DeleteRecords */
        model->state.start += draw(world, (int)(world->log->end_offset - model->state.start) + 1);
    else if (choice == 2)
        sweep(model, world->epoch);
    else if (choice == 3)
        world->epoch++;
    else if (choice < 7)
        settle(world);
    else
        upload(model, choice > 8);
}

Test(tier, the_store_has_what_the_model_has_and_after_a_sweep_nothing_else)
{
    struct model model;
    size_t longest = 0;
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        begin(&model, seed);
        for (int step = 1; step <= STEPS; step++) {
            take_step(&model);
            longest = model.list.count > longest ? model.list.count : longest;
            if (step % 5 == 0)
                check(&model);
        }
        sweep(&model, model.world.epoch + 1);
        check(&model);
        cr_assert_eq(model.objects.count, 2 * model.list.count, "seed %d", (int)seed);
        end(&model);
    }
    cr_expect_gt(longest, 15, "some lists have several pages");
}

static void upload_more(struct model *model, bool commits)
{
    write_some(&model->world, 5);
    settle(&model->world);
    upload(model, commits);
}

Test(tier, a_sweep_keeps_what_may_still_be_committed)
{
    struct model model;
    begin(&model, 1);
    upload_more(&model, true);
    struct tier_state known = model.state;
    upload_more(&model, false);
    size_t count = model.objects.count;
    sweep(&model, model.world.epoch);
    cr_expect_eq(model.objects.count, count, "an upload of its own epoch");
    model.world.epoch++;
    upload_more(&model, true);
    model.state = known;
    sweep(&model, model.world.epoch - 1);
    cr_expect_eq(model.objects.count, count + 2, "an upload of a later leader");
    end(&model);
}

Test(tier, a_log_that_is_truncated_to_its_local_start_keeps_its_producers)
{
    struct model model;
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        begin(&model, seed);
        struct plog *log = model.world.log;
        log->config.tiered = true;
        write_some(&model.world, 20);
        if (seed % 2)
            settle(&model.world);
        int64_t start = log->end_offset;
        size_t count = log->producers.by_id.count, open = log->producers.open.count;
        write_some(&model.world, 5);
        plog_cut_start(log, start);
        cr_assert_eq(plog_cut_end(log, start), OK);
        cr_assert(log->start_offset == start && log->end_offset == start);
        cr_assert(count > 0 && log->producers.by_id.count == count && log->producers.open.count == open);
        end(&model);
    }
}

Test(tier, any_changed_bit_of_an_index_is_noticed)
{
    struct model model;
    struct tier_index *index;
    char key[STORE_KEY_MAX];
    begin(&model, 2);
    upload_more(&model, true);
    tier_key(&model.place, &model.state.head, ".index", key);
    struct buf *bytes = map_get_str(&model.objects, str_of(key));
    for (int32_t bit = 0; bit < 8 * model.state.head.index_size; bit++) {
        bytes->data[bit / 8] ^= (uint8_t)(1 << bit % 8);
        cr_assert_eq(
            tier_index_decode(&model.state.head, bytes->data, (size_t)model.state.head.index_size, &index),
            ERR_CORRUPT);
        bytes->data[bit / 8] ^= (uint8_t)(1 << bit % 8);
    }
    end(&model);
}

Test(tier, the_sweep_after_disabling_spares_later_epochs_and_later_partitions)
{
    struct model model;
    struct tier_access access;
    struct tier_sweep task = {
        .generation = GENERATION, .is_own = true, .leader_epoch = 2, .partition_count = 2};
    begin(&model, 3);
    for (int32_t i = 0; i < 4; i++) {
        model.state = (struct tier_state){0};
        model.place.index = (int32_t[]){0, 1, 10, 0}[i];
        model.world.epoch = i < 3 ? 1 : 2;
        upload_more(&model, true);
    }
    model.place.index = -1;
    open_access(&model, &access);
    cr_assert_eq(tier_sweep_topic(&access, &task), OK);
    cr_expect(task.removed == 4 && model.objects.count == 4);
    tier_access_free(&access);
    end(&model);
}

/* ---- lost indexes ---- */

static bool is_lost(const struct model *model, const struct remote_segment *segment)
{
    char key[STORE_KEY_MAX];
    tier_key(&model->place, segment, ".index", key);
    return map_get_str(&model->away, str_of(key)) != NULL;
}

/* It is removed, cut short, or has one wrong bit. */
static void lose_index(struct model *model, const struct remote_segment *segment)
{
    char key[STORE_KEY_MAX];
    int how = draw(&model->world, 3), at = draw(&model->world, segment->index_size);
    tier_key(&model->place, segment, ".index", key);
    struct buf *good = map_remove_str(&model->objects, str_of(key));
    map_put_str(&model->away, str_of(key), good);
    if (how == 0)
        return;

    struct buf *bad = mem_zalloc(sizeof *bad);
    buf_put(bad, good->data, good->size);
    bad->data[at] ^= (uint8_t)(1 << draw(&model->world, 8));
    bad->size = how == 1 ? (size_t)at : bad->size;
    map_put_str(&model->objects, str_of(key), bad);
}

static void put_back(struct model *model)
{
    struct str key;
    struct buf *good;
    for (size_t at = 0; map_next_key(&model->away, &at, &key, &good);) {
        struct buf *bad = map_put_str(&model->objects, key, good);
        if (bad)
            buf_free(bad);
        mem_free(bad);
    }
    map_free(&model->away);
}

/* Retention may stop early only at a lost index, and never goes too far. */
static void retain_with_losses(struct model *model)
{
    struct world *world = &model->world;
    struct tier_retention retention = {.before_ms =
                                           draw(world, 2) ? INT64_MIN : world->wall_ms - draw(world, 9000),
                                       .excess_bytes = draw(world, 3000)};
    struct tier_access access;
    open_access(model, &access);
    cr_assert_eq(tier_plan_retention(&access, &retention), OK);

    for (; model->list.count && model->list.items[0].sequence < retention.next.first_sequence;
         vec_remove(&model->list, 0))
        cr_assert(tier_is_expired(&model->state, &model->list.items[0], &retention));
    if (model->list.count && !is_lost(model, &model->list.items[0]))
        cr_assert_not(tier_is_expired(&model->state, &model->list.items[0], &retention));
    commit(model, &retention.next);
    tier_access_free(&access);
}

static void check_with_losses(struct model *model)
{
    struct tier_retention all = {.before_ms = INT64_MAX};
    struct tier_access access;
    open_access(model, &access);
    for (size_t i = 0; i < model->list.count; i++)
        if (!is_lost(model, &model->list.items[i]))
            check_segment(model, &access, &model->list.items[i]);

    cr_assert_eq(tier_plan_retention(&access, &all), OK);
    cr_assert(tier_segment_count(&all.next) == 0 && tier_size(&all.next) == 0);
    tier_access_free(&access);
}

Test(tier, the_largest_timestamp_is_not_guessed_without_an_index)
{
    struct model model;
    int failures = 0;
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        struct tier_access access;
        struct plog_time expected, found;
        begin(&model, seed);
        while (model.list.count < 2)
            upload_more(&model, true);
        open_access(&model, &access);
        cr_assert_eq(tier_find_time(&access, OFFSET_MAX_TIMESTAMP, &expected), OK);
        tier_access_free(&access);

        lose_index(&model, &model.list.items[0]);
        open_access(&model, &access);
        enum err err = tier_find_time(&access, OFFSET_MAX_TIMESTAMP, &found);
        cr_assert(err || found.offset == expected.offset, "seed %d", (int)seed);
        failures += err != OK;

        tier_access_free(&access);
        put_back(&model);
        end(&model);
    }
    cr_expect_gt(failures, 0);
}

Test(tier, a_survey_takes_the_uploads_after_the_checkpoint_up_to_a_truncated_index)
{
    struct model model;
    struct tier_access access;
    struct tier_survey survey = {
        .generations = (uint64_t[]){GENERATION}, .generation_count = 1, .has_checksums = true};
    char key[STORE_KEY_MAX];
    begin(&model, 1);
    upload_more(&model, true);
    open_access(&model, &access);
    upload_more(&model, true);
    upload_more(&model, true);

    tier_key(&model.place, &model.state.head, ".index", key);
    struct buf *index = map_get_str(&model.objects, str_of(key));
    index->size = (size_t)model.state.head.index_size / 2;
    cr_assert_eq(tier_survey(&access, &survey), OK);
    cr_expect_eq(survey.segments.count, 2);
    cr_expect_eq(survey.unreachable, 1);
    cr_expect_eq(access.state.head.end, model.state.head.base);

    vec_free(&survey.segments);
    tier_access_free(&access);
    end(&model);
}

Test(tier, a_survey_takes_no_later_upload_with_a_damaged_index)
{
    struct model model;
    char key[STORE_KEY_MAX];
    begin(&model, 1);
    upload_more(&model, true);
    const struct tier_state checkpoint = model.state;
    upload_more(&model, true);
    tier_key(&model.place, &model.state.head, ".index", key);
    struct buf *index = map_get_str(&model.objects, str_of(key));

    int accepted = 0;
    for (int64_t at = 0; at < model.state.head.index_size; at++) {
        struct tier_access access;
        struct tier_survey survey = {
            .generations = (uint64_t[]){GENERATION}, .generation_count = 1, .has_checksums = true};
        open_access(&model, &access);
        access.state = checkpoint;
        index->data[at] ^= 1;
        accepted += !tier_survey(&access, &survey) && survey.unreachable == 0;
        index->data[at] ^= 1;
        vec_free(&survey.segments);
        tier_access_free(&access);
    }
    cr_expect_eq(accepted, 8, "only the places of its own size and CRC are not read");
    end(&model);
}

Test(tier, lost_indexes_stop_nothing_and_all_is_readable_when_they_are_back)
{
    struct model model;
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        begin(&model, seed);
        model.passes_lost = true;
        for (int step = 1; step <= STEPS / 2; step++) {
            upload_more(&model, true);
            int choice = draw(&model.world, 10), count = (int)model.list.count;
            const struct remote_segment *victim =
                &model.list.items[choice < 2 ? count - 1 : draw(&model.world, count)];
            if (choice < 4 && !is_lost(&model, victim))
                lose_index(&model, victim);
            else if (choice == 4)
                retain_with_losses(&model);
            else if (choice == 5)
                sweep(&model, model.world.epoch);
            if (step % 5 == 0)
                check_with_losses(&model);
        }

        put_back(&model);
        model.passes_lost = false;
        sweep(&model, model.world.epoch);
        check(&model);
        cr_assert_eq(model.objects.count, 2 * model.list.count, "seed %d", (int)seed);
        end(&model);
    }
}
