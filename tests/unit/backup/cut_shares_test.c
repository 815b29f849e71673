/* cut_shares_test.c - a share group's restored start offset, against a model of the group. */
#include "broker/services/restore/cut_shares.h"
#include "common/prng.h"

#include <criterion/criterion.h>

/* Step N happens at the time N + FIRST_MS, and some steps end with a checkpoint. The cut has no margin. */
enum {
    SEEDS = 5000,
    STEPS = 24,
    FIRST_MS = 10,
    RECORDS_MAX = 9,
    INTERVAL_MS = 6,
    LOADING_STEPS = INTERVAL_MS / 2
};

static const struct uuid topic_id = {{1}};
static const struct config config;

struct model {
    struct prng prng;
    bool is_earliest, is_tiered;
    int coordinator_step, join_step, read_step, metadata_step, cut_step;

    int64_t end, uploaded, start;
    int64_t first_due;     /* The first offset that the group had not consumed at the cut. */
    int64_t last_start;    /* In the last checkpoint before the cut, or else in the first. */
    int64_t last_uploaded; /* In the same checkpoint. */
    int last_step;         /* Of the same checkpoint. */
    bool knows_groups;     /* A checkpoint has shown which groups there are. */
    struct checkpoint_set set;
};

static int draw(struct model *model, int64_t most)
{
    return (int)prng_below(&model->prng, (uint64_t)most + 1);
}

static struct checkpoint_stamp stamp_of(int step)
{
    return (struct checkpoint_stamp){.confirmed_ms = step + FIRST_MS,
                                     .metadata_offset = step,
                                     .written_ms = step + FIRST_MS,
                                     .interval_ms = INTERVAL_MS};
}

static void add_newest(struct checkpoint_set *set, const struct tier_checkpoint *state)
{
    vec_push(&set->checkpoints, (struct loaded_checkpoint){0});
    for (size_t i = set->checkpoints.count - 1; i > 0; i--)
        set->checkpoints.items[i] = set->checkpoints.items[i - 1];
    set->checkpoints.items[0] = (struct loaded_checkpoint){.content = *state};
}

static void write_checkpoint(struct model *model, int step)
{
    struct tier_checkpoint state = {.kind = CHECKPOINT_STATE, .stamp = stamp_of(step)};
    const struct tier_state list = {
        .head = {.sequence = 1, .end = model->uploaded, .stable_end = model->uploaded}};
    if (model->is_tiered)
        vec_push(&state.partitions, ((struct checkpoint_partition){.topic_id = topic_id, .state = list}));
    else
        vec_push(&state.backups, ((struct checkpoint_backup){.topic_id = topic_id, .state.log = list}));

    struct checkpoint_groups shares = {0};
    bool is_loaded = step >= model->coordinator_step;
    if (is_loaded && step >= model->join_step)
        vec_push(&shares.offsets, ((struct checkpoint_offset){
                                      .group = STR("g"), .topic_id = topic_id, .offset = model->start}));
    if (is_loaded)
        vec_push(&state.shares, shares);
    add_newest(&model->set, &state);

    int64_t running_ms = state.stamp.written_ms - vec_last(&model->set.checkpoints).content.stamp.written_ms;
    if (step < model->cut_step || (is_loaded && !model->knows_groups)) {
        model->knows_groups = is_loaded || running_ms >= LOADING_STEPS;
        model->last_step = step;
        model->last_start = model->start;
        model->last_uploaded = model->uploaded;
    }
}

static void play_step(struct model *model, int step)
{
    if (step == model->read_step)
        model->first_due = model->start = model->is_earliest ? 0 : model->end;

    model->end += draw(model, RECORDS_MAX);
    model->uploaded += draw(model, model->end - model->uploaded);
    if (model->start >= 0)
        model->start += draw(model, model->end - model->start);
    if (step < model->cut_step)
        model->first_due = model->start;

    if (step == STEPS || draw(model, 2) == 0)
        write_checkpoint(model, step);
}

static void play(struct model *model)
{
    model->is_earliest = draw(model, 1);
    model->is_tiered = draw(model, 1);
    model->read_step = draw(model, STEPS);
    model->join_step = draw(model, model->read_step);
    model->coordinator_step =
        draw(model, model->join_step > LOADING_STEPS ? model->join_step : LOADING_STEPS);
    model->metadata_step = draw(model, 1) ? STEPS : draw(model, STEPS);
    model->cut_step = draw(model, model->metadata_step);
    model->start = model->last_start = -1;

    vec_push(&model->set.writers, 0);
    for (int step = 0; step <= STEPS; step++)
        play_step(model, step);
}

/* The group gets its config when it joins. */
static struct image *image_of(const struct model *model)
{
    const struct meta_record records[] = {
        {.type = META_TOPIC, .topic = {.id = topic_id, .name = STR("t")}},
        {.type = META_PARTITION, .partition.topic_id = topic_id},
        {.type = META_CONFIG, .config = {RESOURCE_BACKUP, STR(""), STR(BACKUP_KEY_SINCE), STR("1")}},
    };
    const struct meta_record reset = {
        .type = META_CONFIG,
        .config = {RESOURCE_GROUP, STR("g"), STR("share.auto.offset.reset"), STR("earliest")}};
    struct image *image = image_new();

    for (size_t i = 0; i < countof(records); i++)
        image_apply(image, &records[i]);
    if (model->is_earliest && model->join_step <= model->metadata_step)
        image_apply(image, &reset);
    return image;
}

static struct cut_share_start restore(const struct model *model, int64_t *late_ms)
{
    struct image *image = image_of(model);
    struct cut_partition partition = {.end = model->end};
    struct cut cut = {.set = &model->set,
                      .settings = {&config, image, -1},
                      .stamp = stamp_of(model->metadata_step),
                      .cut_ms = model->cut_step + FIRST_MS};
    struct cut_shares shares;
    map_put(&cut.topics, &topic_id, sizeof topic_id, &partition);

    cut_shares_init(&shares, &cut, 1);
    struct cut_share_start start = cut_shares_start(&shares, &shares.newest[0]->offsets.items[0]);
    *late_ms = shares.late_ms;

    cut_shares_free(&shares);
    cut_free(&cut);
    image_free(image);
    return start;
}

Test(cut_shares, start_offsets_are_as_close_to_the_cut_as_the_checkpoints_allow)
{
    for (unsigned seed = 1; seed <= SEEDS; seed++) {
        struct model model = {.prng.state = seed};
        int64_t late_ms;
        play(&model);
        struct cut_share_start start = restore(&model, &late_ms);

        bool is_late = model.last_step >= model.cut_step && model.last_step >= model.join_step;
        cr_assert_eq(late_ms, is_late ? model.last_step + FIRST_MS : 0, "seed %u", seed);
        if (!is_late || model.last_start < 0)
            cr_assert(start.offset >= 0 && start.offset <= model.first_due, "seed %u", seed);

        if (model.last_start >= 0)
            cr_assert(start.offset == model.last_start && !start.is_estimate, "seed %u", seed);
        else if (!model.is_earliest && model.metadata_step == STEPS)
            cr_assert_eq(start.offset, model.last_uploaded, "seed %u", seed);
        checkpoint_set_free(&model.set);
    }
}

/* A coordinator that is cut off from the controller still writes checkpoints. */
Test(cut_shares, a_higher_leader_epoch_outranks_a_later_checkpoint)
{
    struct model model = {.metadata_step = STEPS, .cut_step = STEPS, .end = 9, .uploaded = 9};
    int64_t late_ms;
    vec_push(&model.set.writers, 0);

    model.start = 7;
    write_checkpoint(&model, 1);
    model.set.checkpoints.items[0].content.shares.items[0].leader_epoch = 1;
    model.start = 3;
    write_checkpoint(&model, 2);

    cr_expect_eq(restore(&model, &late_ms).offset, 7);
    checkpoint_set_free(&model.set);
}
