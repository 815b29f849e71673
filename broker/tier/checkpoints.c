/* checkpoints.c - see checkpoints.h. */
#include "broker/checkpoint/encryption.h"
#include "broker/coordinator/owners.h"
#include "broker/group/group.h"
#include "broker/quorum/channel.h"
#include "broker/registry/snapshot.h"
#include "broker/replica/ownership.h"
#include "broker/restore/cut.h"
#include "broker/tier/checkpoint_secrets.h"
#include "broker/tier/checkpoint_shares.h"
#include "broker/tier/work.h"

/* In one remote.log.upload.interval.ms: */
enum { ROUNDS = 4, TICKS = 16 };
enum { TICK_MS_MIN = 25, ASK_MS = 10000, APPLIED_MS = 10, COMPLAIN_MS = 30000 };
enum { EXTRA_MS = 250, RETRY_MS = 2000, FINAL_ASK_MS = 750 };

static int64_t interval_ms(const struct tiers *tiers)
{
    return broker_setting_int(&tiers->view->settings, "remote.log.upload.interval.ms");
}

static int64_t wall_ms(const struct tiers *tiers)
{
    int64_t ms = replicas_cut_time(tiers->replicas);
    return ms > 0 ? ms : 0;
}

/* ---- coverage ---- */

void checkpoints_sample(struct tier_work *work)
{
    const struct partition *partition = work->partition;
    if (partition->role == PARTITION_LEADER && partition->log)
        coverage_sample(&work->coverage,
                        (struct end_sample){wall_ms(work->tiers), partition_figures(partition).end_offset});
}

/* Records that are deleted count as uploaded. */
static void advance_coverage(struct tier_work *work, int64_t asked_ms)
{
    const struct partition *partition = work->partition;
    struct coverage_proof proof = {-1, asked_ms};
    if (partition->log) {
        int64_t start = partition_figures(partition).start_offset;
        int64_t stable_end = partition->tier->state.head.stable_end;
        proof.stable_end = stable_end > start ? stable_end : start;
    }
    coverage_advance(&work->coverage, proof);
}

static void take_over_coverage(struct tiers *tiers, const struct buf *bytes)
{
    struct tier_checkpoint last;
    enum err err = checkpoint_decode(bytes->data, bytes->size, &last);
    for (size_t i = 0; !err && i < last.partitions.count; i++) {
        const struct checkpoint_partition *entry = &last.partitions.items[i];
        struct partition *partition = replicas_peek(tiers->replicas, entry->topic_id, entry->index);
        if (partition && partition->tier)
            partition->tier->work->coverage.covered_ms = checkpoint_covered_ms(&last, entry->covered_ms);
    }
    if (!err)
        backups_take_over(tiers, &last);
    checkpoint_free(&last);
}

/* ---- the content ---- */

static void add_topics(const struct tiers *tiers, struct tier_checkpoint *state)
{
    const struct topic *topic;
    for (size_t at = 0; map_next(&tiers->view->image->topics, &at, &topic);)
        if (image_is_uploaded(tiers->view->image, topic))
            vec_push(&state->topics, ((struct checkpoint_topic){topic->id, topic->partition_count}));
}

/* A former leader keeps its entry: the next one may take long to know any time at all. */
static void add_partitions(struct tiers *tiers, struct tier_checkpoint *state)
{
    list_each(&tiers->all, link) {
        struct tier_work *work = container_of(link, struct tier_work, in_all);
        const struct partition *partition = work->partition;
        advance_coverage(work, state->stamp.confirmed_ms);
        int64_t covered_ms = work->coverage.covered_ms;
        if (covered_ms || partition->role == PARTITION_LEADER)
            vec_push(&state->partitions,
                     ((struct checkpoint_partition){
                         partition->topic_id, partition->index,
                         covered_ms == state->stamp.confirmed_ms ? COVERED_UNTIL_STAMP : covered_ms,
                         partition->tier->state}));
    }
}

static void add_offsets(const struct image *image, const struct group *group, struct checkpoint_groups *out)
{
    const struct group_offset *offset;
    for (size_t at = 0; map_next(&group->offsets, &at, &offset);) {
        const struct topic *topic = image_topic(image, str_of(offset->topic));
        if (!topic_partition(topic, offset->partition) || strlen(offset->metadata) > INT16_MAX ||
            (!uuid_is_zero(offset->topic_id) && !uuid_eq(offset->topic_id, topic->id)))
            continue;
        vec_push(&out->offsets,
                 ((struct checkpoint_offset){str_of(group->id), str_of(offset->metadata), topic->id,
                                             offset->partition, offset->offset, offset->transactional}));
    }
}

static void add_groups(const struct tiers *tiers, struct tier_checkpoint *state)
{
    const struct shard *shard;
    for (struct shard_cursor at = {0};
         (shard = coordinators_next(tiers->coordinators, COORDINATOR_GROUP, &at));) {
        if (shard->loading || shard->lost)
            continue;
        const struct groups *groups = shard->state;
        const struct group *group;
        struct checkpoint_groups *out = vec_add(&state->groups);
        out->index = shard->partition->index;
        out->leader_epoch = shard->leader_epoch;
        for (size_t i = 0; map_next(&groups->by_id, &i, &group);)
            if (strlen(group->id) <= INT16_MAX)
                add_offsets(tiers->view->image, group, out);
    }
}

/* ---- the job ---- */

static void run_job(struct job *job)
{
    struct checkpoints *self = container_of(job, struct checkpoints, job);
    self->err = self->round.id ? checkpoint_writer_write(&self->writer, &self->round)
                               : checkpoint_writer_open(&self->writer);
}

static void free_round(struct checkpoint_round *round)
{
    buf_free(&round->state);
    registry_snapshot_free(round->schemas);
    image_free(round->image);
    *round = (struct checkpoint_round){0};
}

static void complain(struct tiers *tiers)
{
    struct checkpoints *self = &tiers->checkpoints;
    struct buf text = {0};
    tiers_describe_error(self->err, &self->writer.why, &text);
    buf_printf(&self->problem, "its checkpoints for `cairn restore` fail: %.*s", (int)text.size,
               (char *)text.data);
    buf_put_u8(&self->problem, 0);

    if (env_now(tiers->runtime->env) >= self->complain_ms) {
        self->complain_ms = env_now(tiers->runtime->env) + COMPLAIN_MS;
        log_event(&tiers->runtime->logger, LOG_WARN, "tier",
                  "cannot write a checkpoint to the remote store; retrying. Until then `cairn restore` would "
                  "use an "
                  "older one",
                  "error=\"%.*s\"", (int)text.size, (char *)text.data);
    }
    buf_free(&text);
}

static void tick_now(struct tiers *tiers)
{
    if (tiers->checkpoints.tick.fire && !tiers->runtime->closing)
        timer_set(&tiers->runtime->timers, &tiers->checkpoints.tick, env_now(tiers->runtime->env));
}

static void take_written(struct tiers *tiers)
{
    struct checkpoints *self = &tiers->checkpoints;
    self->has_written = true;
    self->has_final = self->final == FINAL_WRITING;
    self->written_ms = self->round.stamp.confirmed_ms;
    if (!self->round.has_metadata)
        return;

    restore_point_survey(tiers, &self->round);
    self->written_offset = self->round.stamp.metadata_offset;
    if (self->wants_extra)
        tiers_pass_now(tiers);
    self->wants_extra = false;
}

static void on_job_done(struct job *job)
{
    struct tiers *tiers = container_of(job, struct tiers, checkpoints.job);
    struct checkpoints *self = &tiers->checkpoints;
    verify(self->phase == ROUND_OPENING || self->phase == ROUND_WRITING);

    self->problem.size = 0;
    if (self->err) {
        complain(tiers);
        self->extra_ms = env_now(tiers->runtime->env) + RETRY_MS;
    } else if (self->lacks_key) {
        checkpoint_secrets_describe_lack(&self->problem);
    }
    if (self->phase == ROUND_OPENING && !self->err) {
        self->opened = true;
        take_over_coverage(tiers, &self->writer.last_state);
    }
    if (self->round.is_written)
        take_written(tiers);
    if (self->final == FINAL_WRITING || (self->is_stopping && !self->opened))
        self->final = FINAL_DONE;

    free_round(&self->round);
    self->phase = ROUND_IDLE;
}

static void start_job(struct tiers *tiers, enum round_phase phase)
{
    struct checkpoints *self = &tiers->checkpoints;
    self->phase = phase;
    self->job = (struct job){.work = run_job, .done = on_job_done, .lane = self};
    tiers->runtime->env->ops->submit(tiers->runtime->env, &self->job);
}

static void start_opening(struct tiers *tiers)
{
    const struct image *image = tiers->view->image;
    struct checkpoint_writer *writer = &tiers->checkpoints.writer;
    checkpoint_writer_free(writer);
    *writer = (struct checkpoint_writer){.store = tiers->store};
    tiers->checkpoints.generation = image_tier_generations(image).ids[0];
    writer->broker_id = tiers->runtime->id;
    checkpoint_prefix(image->cluster_id, image_tier_generations(image).ids[0], writer->prefix);
    start_job(tiers, ROUND_OPENING);
}

static bool may_write(const struct tiers *tiers)
{
    return fence_may_write(tiers) && tiers->checkpoints.generation == tiers->fence.view.generation;
}

/* Another broker has found the restore point, by its own clock. Without a backup there is none. */
static int64_t earliest_examined_ms(const struct tiers *tiers)
{
    const struct image *image = tiers->view->image;
    if (!image_backup_since_ms(image))
        return INT64_MAX;
    return image_restore_point(image).examined_ms - cut_margin_ms(interval_ms(tiers)) - 1;
}

static void start_writing(struct tiers *tiers)
{
    struct checkpoints *self = &tiers->checkpoints;
    struct checkpoint_round *round = &self->round;
    const struct image *image = tiers->view->image;
    struct env *env = tiers->runtime->env;
    uint64_t random;
    round->stamp =
        (struct checkpoint_stamp){self->confirmed_ms, image->next_offset, wall_ms(tiers), interval_ms(tiers)};
    env->ops->random(env, &random, sizeof random);
    round->id = checkpoint_make_id(&round->stamp, (uint32_t)random);
    schema_backup_take(tiers, round);

    struct tier_checkpoint state = {
        .kind = CHECKPOINT_STATE, .stamp = round->stamp, .renews[CHECKPOINT_SCHEMAS] = round->schemas_id};
    add_topics(tiers, &state);
    add_partitions(tiers, &state);
    add_groups(tiers, &state);
    checkpoint_add_shares(tiers->coordinators, image, &state);
    backups_add_entries(tiers, &state);
    closing_add_tails(tiers, &state);
    checkpoint_encode(&state, &round->state);
    checkpoint_free(&state);

    round->prunes = fence_may_delete(tiers);
    round->now_ms = env_now(env);
    round->delay_ms = backup_delete_delay_ms(&tiers->view->settings);
    round->point_ms = image_restore_point(image).cut_ms;
    round->fresh_epoch = image->fresh_epoch;
    round->examined_ms = earliest_examined_ms(tiers);
    round->has_metadata = image_checkpoint_broker(image) == tiers->runtime->id || fence_made_claim(tiers) ||
                          self->wants_extra || self->is_stopping;
    checkpoint_secrets_prepare(tiers, round);
    if (self->asked_final)
        self->final = FINAL_WRITING;

    bool replaces_key = round->encryption_key && checkpoint_writer_keeps_former_key(&self->writer);
    if (replaces_key ||
        (round->has_metadata && checkpoint_writer_wants_image(&self->writer, image->next_offset)))
        round->image = image_clone(image);
    start_job(tiers, ROUND_WRITING);
}

/* ---- rounds ---- */

static bool try_pause_coordinators(const struct tiers *tiers)
{
    bool has_groups = coordinators_try_pause(tiers->coordinators, COORDINATOR_GROUP);
    return coordinators_try_pause(tiers->coordinators, COORDINATOR_SHARE) && has_groups;
}

static bool wants_extra_round(const struct checkpoints *self)
{
    return (self->wants_extra || self->problem.size) && !self->lacks_key;
}

static void on_applied(struct timer *timer)
{
    struct tiers *tiers = container_of(timer, struct tiers, checkpoints.applied);
    struct checkpoints *self = &tiers->checkpoints;
    verify(self->phase == ROUND_CATCHING_UP);
    if (!may_write(tiers)) {
        schema_backup_cancel(&self->schemas);
        self->phase = ROUND_IDLE;
        self->due_ms = 0;
    } else if (tiers->view->image->next_offset >= self->wanted_offset && schema_backup_is_ready(tiers)) {
        if (!try_pause_coordinators(tiers) && loops_defer_timer(tiers->loops, ALL_LOOPS, timer))
            return;
        self->confirmed_ms = self->asked_ms;
        start_writing(tiers);
    } else {
        timer_set(&tiers->runtime->timers, timer, env_now(tiers->runtime->env) + APPLIED_MS);
    }
}

static void on_confirmed(void *context, enum err err, void *body, struct arena *arena)
{
    struct tiers *tiers = context;
    struct checkpoints *self = &tiers->checkpoints;
    const struct update_tier_response *response = body;
    (void)arena;
    if (self->final != FINAL_COLLECTING) /* The final round has not waited for this. */
        return;
    verify(self->phase == ROUND_ASKING);
    if (err || response->error_code || response->metadata_end_offset < 0 || tiers->runtime->closing) {
        self->phase = ROUND_IDLE;
        self->due_ms = 0;
        return;
    }
    self->phase = ROUND_CATCHING_UP;
    self->wanted_offset = response->metadata_end_offset;
    timer_set(&tiers->runtime->timers, &self->applied, env_now(tiers->runtime->env));
}

static void ask_controller(struct tiers *tiers)
{
    struct arena arena = {0};
    struct update_tier_request *request = wire_new(&arena, update_tier_request);
    request->broker_id = tiers->runtime->id;
    request->broker_epoch = tiers->replicas->broker_epoch;
    request->encryption = (int8_t)encryption_choice_of(tiers->runtime->config);
    tiers->checkpoints.phase = ROUND_ASKING;
    channel_call(tiers->quorum, &(struct call){on_confirmed, tiers, API_UPDATE_TIER, 0, ASK_MS}, request);
    arena_free(&arena);
}

static int64_t tick_ms(const struct tiers *tiers)
{
    int64_t ms = interval_ms(tiers) / TICKS;
    return ms > TICK_MS_MIN ? ms : TICK_MS_MIN;
}

/*
 * A restored cluster first uploads the records that it has only locally: its first checkpoint makes later
 * restores prefer it to its source.
 */
static bool has_restored_tail(const struct tiers *tiers)
{
    const struct image *image = tiers->view->image;
    const struct checkpoints *self = &tiers->checkpoints;
    if (self->has_written || self->writer.last_state.size ||
        !image_config(image, RESOURCE_TIER_CLUSTER, STR(""), TIER_KEY_RESTORED))
        return false;

    list_each(&tiers->all, link) {
        const struct partition *partition = container_of(link, struct tier_work, in_all)->partition;
        const struct plog *log = partition->log;
        if (!log || !partition->tier->copies)
            continue;
        if (!partition_try_pause(partition))
            return true;

        int64_t next = partition->tier->state.head.end;
        next = next > log->start_offset ? next : log->start_offset;
        if (next < log->end_offset && epochs_at(&log->epochs, next) < image->fresh_epoch)
            return true;
    }
    return false;
}

static bool is_round_due(const struct tiers *tiers)
{
    const struct checkpoints *self = &tiers->checkpoints;
    int64_t now = env_now(tiers->runtime->env);
    bool is_extra = self->is_stopping || (wants_extra_round(self) && now >= self->extra_ms);
    return now >= self->due_ms || (is_extra && !has_restored_tail(tiers));
}

static void on_tick(struct timer *timer)
{
    struct tiers *tiers = container_of(timer, struct tiers, checkpoints.tick);
    struct checkpoints *self = &tiers->checkpoints;
    int64_t now = env_now(tiers->runtime->env), count = 0;

    bool may_begin = self->phase == ROUND_IDLE && self->final == FINAL_COLLECTING && fence_may_write(tiers) &&
                     (tiers->runtime->state == NODE_RUNNING || self->is_stopping);
    if (may_begin && !may_write(tiers)) { /* The cluster has a new generation. */
        self->opened = false;
        self->written_offset = self->written_ms = 0;
    }

    bool asks = may_begin && self->opened && is_round_due(tiers);
    timer_set(&tiers->runtime->timers, timer, now + tick_ms(tiers));
    if (asks)
        self->asked_ms = wall_ms(tiers);
    list_each(&tiers->all, link) {
        checkpoints_sample(container_of(link, struct tier_work, in_all));
        count++;
    }
    count += backups_sample(tiers);

    if (may_begin && !self->opened) {
        self->due_ms = now + interval_ms(tiers) / ROUNDS; /* See has_restored_tail(). */
        start_opening(tiers);
    } else if (asks) {
        self->due_ms = now + interval_ms(tiers) / ROUNDS;
        self->extra_ms = now + EXTRA_MS + count; /* A round costs more with many partitions. */
        self->asked_final = self->is_stopping;
        ask_controller(tiers);
    }
}

bool checkpoints_require(struct tier_work *work)
{
    struct tiers *tiers = work->tiers;
    struct checkpoints *self = &tiers->checkpoints;
    struct coverage *coverage = &work->coverage;
    const struct tier_state *state = &work->partition->tier->state;
    if (tier_segment_count(state) == 0)
        return false;

    if (!coverage->upload_offset)
        coverage->upload_offset = tiers->view->image->next_offset;
    bool is_restorable = self->written_offset >= coverage->upload_offset;
    self->wants_extra |= !is_restorable && (work->partition->tier->wanted_local_start ||
                                            work->partition->role == PARTITION_LEADER);

    bool is_wanted = wants_extra_round(self);
    if (is_wanted && self->phase == ROUND_IDLE && env_now(tiers->runtime->env) >= self->extra_ms)
        tick_now(tiers);
    return is_restorable;
}

void checkpoints_hurry(struct tiers *tiers)
{
    if (!tiers->checkpoints.tick.fire)
        return;
    tiers->checkpoints.wants_extra = true;
    tick_now(tiers);
}

enum final_checkpoint checkpoints_finish(struct tiers *tiers)
{
    struct checkpoints *self = &tiers->checkpoints;
    int64_t now = env_now(tiers->runtime->env);
    if (!self->is_stopping)
        self->stopping_ms = now;
    self->is_stopping = true;
    if (self->final != FINAL_COLLECTING)
        return self->final;

    if (!tiers->fence.tick.fire || (!fence_may_write(tiers) && tiers->fence.problem.size))
        return FINAL_DONE;

    bool has_job = self->phase == ROUND_OPENING || self->phase == ROUND_WRITING;
    if (has_job || !self->opened || !may_write(tiers) || now - self->stopping_ms < FINAL_ASK_MS) {
        tick_now(tiers);
        return FINAL_COLLECTING;
    }

    if (!is_round_due(tiers))
        return FINAL_DONE;
    if (!try_pause_coordinators(tiers))
        return FINAL_COLLECTING;
    timer_cancel(&tiers->runtime->timers, &self->applied);
    self->asked_final = true;
    start_writing(tiers);
    return self->final;
}

bool checkpoints_write_closing(struct tiers *tiers)
{
    struct checkpoints *self = &tiers->checkpoints;
    verify(self->final == FINAL_DONE);
    if (!may_write(tiers) || !loops_try_pause(tiers->loops, ALL_LOOPS))
        return false;

    self->has_final = false;
    start_writing(tiers);
    return true;
}

void checkpoints_log_end(const struct tiers *tiers)
{
    if (tiers->fence.tick.fire && !tiers->checkpoints.has_final)
        log_event(&tiers->runtime->logger, LOG_WARN, "tier",
                  "shutting down without a final checkpoint in the remote store; `cairn restore` would use "
                  "an earlier one",
                  "url=%s", tiers->store->url);
}

void checkpoints_refresh(struct tiers *tiers)
{
    struct checkpoints *self = &tiers->checkpoints;
    if (!tiers->store || tiers->runtime->closing || !image_tier_generations(tiers->view->image).count)
        return;
    int64_t now = env_now(tiers->runtime->env), latest_ms = now + interval_ms(tiers) / ROUNDS;
    self->due_ms = self->due_ms < latest_ms ? self->due_ms : latest_ms;
    self->tick.fire = on_tick;
    self->applied.fire = on_applied;
    timer_set(&tiers->runtime->timers, &self->tick, now);
}

void checkpoints_free(struct tiers *tiers)
{
    struct checkpoints *self = &tiers->checkpoints;
    timer_cancel(&tiers->runtime->timers, &self->tick);
    timer_cancel(&tiers->runtime->timers, &self->applied);
    schema_backup_cancel(&self->schemas);
    free_round(&self->round);
    checkpoint_writer_free(&self->writer);
    buf_free(&self->problem);
}

void checkpoints_check(const struct tiers *tiers)
{
    const struct checkpoints *self = &tiers->checkpoints;
    verify(timer_is_set(&self->applied) == (self->phase == ROUND_CATCHING_UP));
    verify((self->round.id != 0) == (self->phase == ROUND_WRITING));
    verify(implies(self->final == FINAL_WRITING, self->phase == ROUND_WRITING));
    verify(implies(self->schemas.phase != BACKUP_IDLE, self->phase == ROUND_CATCHING_UP));
    verify(implies(self->phase > ROUND_OPENING, self->opened));
    list_each(&tiers->all, link)
        coverage_check(&container_of(link, struct tier_work, in_all)->coverage);
}
