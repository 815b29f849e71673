/* shutdown_window_test.c - how far a shutdown extends the window of `--at`. */
#include "broker/services/restore/topic_backup.h"

#include <criterion/criterion.h>

enum { COVERED_MS = 100000, CLOSED_MS = 200000, CUT_MS = 201000, PRODUCER_ID = 7 };

static int64_t window_end_ms(int64_t at_ms, bool is_committing)
{
    static const struct config config;
    static const struct checkpoint_tail tail;
    static const struct checkpoint_set set;
    const struct uuid id = {{1}};
    struct cut_partition known = {.covered_ms = COVERED_MS, .tail = &tail};
    struct image *image = image_new();
    image_apply(image, &(struct meta_record){.type = META_TOPIC, .topic = {.id = id, .name = STR("t")}});
    image_apply(image, &(struct meta_record){.type = META_PARTITION, .partition = {.topic_id = id}});

    struct topic_backup backup = {.at_ms = at_ms,
                                  .topic = image_topic_by_id(image, id),
                                  .cut = {.set = &set,
                                          .settings = {&config, image, -1},
                                          .is_shut_down = true,
                                          .closed_ms = CLOSED_MS,
                                          .cut_ms = CUT_MS}};
    map_put(&backup.cut.topics, &id, sizeof id, &known);
    if (is_committing)
        vec_push(&backup.cut.committing, PRODUCER_ID);

    int64_t end_ms = topic_backup_window_end_ms(&backup, 0);
    vec_free(&backup.cut.committing);
    map_free(&backup.cut.topics);
    image_free(image);
    return end_ms;
}

Test(shutdown_window, it_reaches_the_shutdown)
{
    cr_assert_eq(window_end_ms(CLOSED_MS - 1, false), CUT_MS);
}

Test(shutdown_window, an_interrupted_commit_leaves_only_the_times_that_are_covered_or_after_the_shutdown)
{
    cr_assert_leq(window_end_ms(CLOSED_MS - 1, true), COVERED_MS);
    cr_assert_eq(window_end_ms(CLOSED_MS, true), CUT_MS);
}
