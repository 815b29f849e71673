/* checkpoint_writer_test.c - a broker keeps the checkpoints from which the restore point was found. */
#define _GNU_SOURCE
#include "broker/services/checkpoint/checkpoint_set.h"
#include "broker/services/checkpoint/checkpoint_writer.h"
#include "broker/services/checkpoint/key_survey.h"
#include "broker/shell/store/store.h"

#include <criterion/criterion.h>
#include <stdlib.h>
#include <unistd.h>

enum { ROUND_MS = 100, INTERVAL_MS = 4 * ROUND_MS, RENEWALS = 20, MANY_ROUNDS = 300, KEPT_MAX = 512 };

static char root[] = "/dev/shm/cairn-checkpoints-XXXXXX";
static struct checkpoint_writer writer;
static int64_t now_ms;
static int64_t delay_ms;

static void begin(void)
{
    cr_assert(mkdtemp(root));
    writer = (struct checkpoint_writer){.store = &store_dir_open(root, false)->store, .broker_id = 1};
    checkpoint_prefix("cluster", 1, writer.prefix);
    cr_assert_eq(checkpoint_writer_open(&writer), OK);
}

static void end(void)
{
    char key[STORE_KEY_MAX];
    const char *const keys[] = {key};
    for (size_t i = 0; i < writer.names.count; i++) {
        checkpoint_key(writer.prefix, &writer.names.items[i], key);
        cr_expect_eq(writer.store->ops->remove(writer.store, keys, 1, &writer.why), OK);
    }

    rmdir(root);
    shell_store_close(writer.store);
    checkpoint_writer_free(&writer);
}

TestSuite(checkpoint_writer, .init = begin, .fini = end);

struct content {
    int32_t partition;   /* The only one that the broker has. It is covered until the round. */
    int64_t examined_ms; /* These two are of the restore point that the broker knows. */
    int64_t point_ms;
    int32_t fresh_epoch;
    struct image *image; /* NULL: the round writes no metadata. */
};

static void write_round(struct content content)
{
    now_ms += ROUND_MS;
    struct checkpoint_round round = {.stamp = {now_ms, 1, now_ms, INTERVAL_MS},

                                     .prunes = true,
                                     .now_ms = now_ms,
                                     .delay_ms = delay_ms,
                                     .point_ms = content.point_ms,
                                     .examined_ms = content.examined_ms,
                                     .fresh_epoch = content.fresh_epoch,
                                     .has_metadata = content.image != NULL,
                                     .image = content.image};
    struct tier_checkpoint state = {.kind = CHECKPOINT_STATE, .stamp = round.stamp};

    round.id = checkpoint_make_id(&round.stamp, 0);
    vec_push(&state.backups,
             ((struct checkpoint_backup){.index = content.partition, .covered_ms = COVERED_UNTIL_STAMP}));
    checkpoint_encode(&state, &round.state);
    cr_assert_eq(checkpoint_writer_write(&writer, &round), OK);

    checkpoint_free(&state);
    buf_free(&round.state);
}

struct stored {
    int64_t covered_ms; /* Of partition 0, as a restore finds it. */
    size_t count;
};

static struct stored load(void)
{
    struct checkpoint_set set = {0};
    cr_assert_eq(checkpoint_set_load(&set, writer.store, writer.prefix, LOAD_ALL, &writer.why), OK);

    struct stored stored = {.count = set.checkpoints.count};
    for (size_t i = 0; i < set.checkpoints.count; i++) {
        const struct tier_checkpoint *state = &set.checkpoints.items[i].content;
        if (state->backups.count && state->backups.items[0].index == 0 &&
            state->stamp.confirmed_ms > stored.covered_ms)
            stored.covered_ms = state->stamp.confirmed_ms;
    }

    checkpoint_set_free(&set);
    return stored;
}

/* Partition 0 is idle until the restore point is found, and then leaves the broker. */
static void check_proof_stays(int rounds_per_state)
{
    for (int i = 0; i <= RENEWALS; i++)
        write_round((struct content){.partition = 0, .examined_ms = now_ms});
    int64_t examined_ms = now_ms;

    for (int i = 0; i < MANY_ROUNDS; i++)
        write_round((struct content){.partition = 1 + i / rounds_per_state, .examined_ms = examined_ms});
    cr_expect_eq(load().covered_ms, examined_ms);

    for (int64_t until_ms = now_ms + delay_ms + MANY_ROUNDS * ROUND_MS; now_ms < until_ms;)
        write_round((struct content){.partition = MANY_ROUNDS + 1 + (int32_t)(now_ms / ROUND_MS),
                                     .examined_ms = now_ms});
    cr_expect_eq(load().covered_ms, 0, "later restore points do not free it");
}

Test(checkpoint_writer, the_renewal_that_the_restore_point_is_from_stays)
{
    check_proof_stays(RENEWALS);
}

Test(checkpoint_writer, the_state_that_the_restore_point_is_from_stays)
{
    check_proof_stays(1);
}

Test(checkpoint_writer, they_stay_with_a_delay_that_keeps_only_some_rounds)
{
    delay_ms = 100 * INTERVAL_MS;
    check_proof_stays(3);
}

Test(checkpoint_writer, only_they_stay_while_the_restore_point_does_not_move)
{
    for (int i = 0; i <= RENEWALS; i++)
        write_round((struct content){.examined_ms = now_ms, .point_ms = now_ms});
    int64_t point_ms = now_ms;

    for (int32_t i = 1; i <= 2 * KEPT_MAX; i++)
        write_round((struct content){.partition = i, .examined_ms = now_ms, .point_ms = point_ms});
    cr_expect_eq(load().covered_ms, point_ms);
    cr_expect_lt(load().count, 30);
}

Test(checkpoint_writer, a_state_is_not_renewed_across_the_deletion_of_a_topic)
{
    write_round((struct content){0});
    write_round((struct content){0});
    cr_expect_eq(vec_last(&writer.names).kind, CHECKPOINT_RENEWAL);

    write_round((struct content){.fresh_epoch = 1});
    cr_expect_eq(vec_last(&writer.names).kind, CHECKPOINT_STATE);
}

static void write_image(struct image *image, int rounds)
{
    for (int i = 0; i < rounds; i++)
        write_round((struct content){.examined_ms = now_ms, .image = image});
}

static bool has_metadata_of(int64_t sequence)
{
    for (size_t i = 0; i < writer.names.count; i++)
        if (writer.names.items[i].kind == CHECKPOINT_METADATA && writer.names.items[i].sequence == sequence)
            return true;
    return false;
}

static void set_config(struct image *image, int32_t type)
{
    image_apply(image,
                &(struct meta_record){.type = META_CONFIG, .config = {type, STR("t"), STR("key"), STR("7")}});
}

/* Otherwise every 25th round stays. */
Test(checkpoint_writer, the_metadata_around_a_change_stays_for_the_delay_and_across_a_restart)
{
    struct image *image = image_new();
    delay_ms = 400 * INTERVAL_MS;
    write_image(image, 5);
    set_config(image, RESOURCE_TOPIC);
    write_image(image, 5);
    set_config(image, RESOURCE_BACKUP);
    write_image(image, 10);

    struct store *store = writer.store;
    checkpoint_writer_free(&writer);
    writer = (struct checkpoint_writer){.store = store, .broker_id = 1};
    checkpoint_prefix("cluster", 1, writer.prefix);
    cr_assert_eq(checkpoint_writer_open(&writer), OK);
    write_image(image, 10);
    for (int64_t sequence = 1; sequence <= 15; sequence++)
        cr_expect_eq(has_metadata_of(sequence), sequence == 1 || sequence == 5 || sequence == 6, "round %d",
                     (int)sequence);

    delay_ms = 20 * INTERVAL_MS;
    write_image(image, 100);
    cr_expect(!has_metadata_of(1) && !has_metadata_of(5) && !has_metadata_of(6));
    image_free(image);
}

Test(checkpoint_writer, their_number_is_limited_while_no_restore_point_is_found)
{
    for (int32_t i = 0; i < KEPT_MAX + MANY_ROUNDS; i++)
        write_round((struct content){.partition = i, .examined_ms = 0});

    cr_expect_eq(load().count, KEPT_MAX + 1, "besides the current one");
    cr_expect_leq(writer.unexamined.marks.count, KEPT_MAX);
}

/* A later renewal would make the coverage in the earlier bytes look recent. */
Test(checkpoint_writer, the_bytes_of_another_checkpoint_count_as_damage)
{
    struct checkpoint_set set = {0};
    struct buf first = {0};
    char key[STORE_KEY_MAX];
    write_round((struct content){0});
    buf_put(&first, writer.last_state.data, writer.last_state.size);

    write_round((struct content){.partition = 1});
    checkpoint_key(writer.prefix, &vec_last(&writer.names), key);
    cr_assert_eq(checkpoint_put(writer.store, key, &first, &writer.why), OK);

    cr_assert_eq(checkpoint_set_load(&set, writer.store, writer.prefix, LOAD_ALL, &writer.why), OK);
    cr_assert_eq(set.damaged.count, 1);
    cr_expect_str_eq(set.damaged.items[0], key);
    cr_assert_eq(checkpoint_writer_open(&writer), OK);
    cr_expect_eq(writer.last_state.size, 0);

    checkpoint_set_free(&set);
    buf_free(&first);
}

/* Its text would otherwise stand in front of that of a later error. */
Test(checkpoint_writer, a_key_survey_passes_a_truncated_checkpoint_without_an_error)
{
    struct buf bytes = {0};
    char key[STORE_KEY_MAX];
    write_round((struct content){0});
    struct checkpoint_name name = vec_last(&writer.names);
    name.kind = CHECKPOINT_METADATA;
    vec_push(&writer.names, name);

    checkpoint_key(writer.prefix, &name, key);
    buf_put_u64(&bytes, 0);
    cr_assert_eq(checkpoint_put(writer.store, key, &bytes, &writer.why), OK);

    key_survey survey = {0};
    cr_expect_eq(key_survey_read(&survey, writer.store, writer.prefix, &writer.why), OK);
    cr_expect_eq(survey.count, 1);
    cr_expect_eq(writer.why.size, 0);

    vec_free(&survey);
    buf_free(&bytes);
}
