/* checkpoints.c - see checkpoints.h. */
#include "broker/services/backup/checkpoints.h"
#include "broker/base/metadata/deleted_topics.h"
#include "broker/base/metadata/store_holds.h"
#include "broker/coordinators/coordinator/owners.h"
#include "broker/coordinators/group/group.h"
#include "broker/core/quorum/channel.h"
#include "broker/core/replica/ownership.h"
#include "broker/core/replica/wall_clock.h"
#include "broker/services/backup/backup_work.h"
#include "broker/services/checkpoint/encryption.h"
#include "broker/services/registry/snapshot.h"
#include "broker/services/restore/cut.h"
#include "common/bugs.h"
#include "common/marks.h"
#include "common/minmax.h"

/* In one remote.log.upload.interval.ms: */
enum { ROUNDS = 4, TICKS = 16 };
enum { TICK_MS_MIN = 25, ASK_MS = 10000, APPLIED_MS = 10, COMPLAIN_MS = 30000 };
enum { EXTRA_MS = 250, RETRY_MS = 2000, FINAL_ASK_MS = 750 };
enum { INTERVALS_OUTDATED = 2, PAUSES_IN_OUTDATED_TIME = 4 };

static int64_t interval_ms(const struct backups *backups)
{
    return broker_setting_int(&backups->view->settings, "remote.log.upload.interval.ms");
}

static int64_t wall_ms(const struct backups *backups)
{
    int64_t ms = replicas_cut_time(backups->replicas);
    return max_of(ms, 0);
}

/* ---- coverage ---- */

/* Records that are deleted count as uploaded. */
static void advance_coverage(struct remote_work *work, int64_t asked_ms)
{
    const struct partition *partition = work->partition;
    struct coverage_proof proof = {-1, asked_ms};
    if (partition->log) {
        int64_t start = partition_figures(partition).start_offset;
        int64_t stable_end = partition->tier->state.head.stable_end;
        proof.stable_end = max_of(stable_end, start);
    }
    coverage_advance(&work->coverage, proof);
}

static void take_over_coverage(struct backups *backups, const struct buf *bytes)
{
    struct tier_checkpoint last;
    enum err err = checkpoint_decode(bytes->data, bytes->size, &last);
    for (size_t i = 0; !err && i < last.partitions.count; i++) {
        const struct checkpoint_partition *entry = &last.partitions.items[i];
        struct partition *partition = replicas_peek(backups->replicas, entry->topic_id, entry->index);
        mark_if(partition && partition->tier, "tiers",
                "a broker recovers tiered coverage from its checkpoint");
        if (partition && partition->tier)
            backups->remote->tiered.kind->work_of(partition)->coverage.covered_ms =
                checkpoint_covered_ms(&last, entry->covered_ms);
    }
    if (!err) {
        wall_clock_note_reached(backups->replicas, last.stamp.written_ms);
        backups_take_over(backups, &last);
    }
    checkpoint_free(&last);
}

/* ---- the content ---- */

static void add_topics(const struct backups *backups, struct tier_checkpoint *state)
{
    const struct topic *topic;
    for (size_t at = 0; map_next(&backups->view->image->topics, &at, &topic);)
        if (image_is_uploaded(backups->view->image, topic))
            vec_push(&state->topics, ((struct checkpoint_topic){topic->id, topic->partition_count}));
}

/* A former leader keeps its entry: the next one may take long to know any time at all. */
static void add_partitions(struct backups *backups, struct tier_checkpoint *state)
{
    list_each(&backups->remote->tiered.all, link) {
        struct remote_work *work = container_of(link, struct remote_work, in_all);
        const struct partition *partition = work->partition;
        advance_coverage(work, state->stamp.confirmed_ms);
        int64_t covered_ms = work->coverage.covered_ms;
        if (covered_ms || partition->role == PARTITION_LEADER || closing_replaces_metadata(backups))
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
        const struct topic *topic = image_topic_of_offset(image, str_of(offset->topic), offset->topic_id);
        if (!topic_partition(topic, offset->partition) || strlen(offset->metadata) > INT16_MAX)
            continue;
        vec_push(&out->offsets, ((struct checkpoint_offset){str_of(group->id), str_of(offset->metadata),
                                                            topic->id, offset->partition,
                                                            offset->offset + has_bug(BUG_CHECKPOINTED_AHEAD),
                                                            offset->transactional}));
    }
}

static void add_groups(const struct backups *backups, struct tier_checkpoint *state)
{
    const struct shard *shard;
    for (struct shard_cursor at = {0};
         (shard = coordinators_next(backups->coordinators, COORDINATOR_GROUP, &at));) {
        mark_if(shard->loading || shard->lost, "backup,groups",
                "a checkpoint omits a group coordinator that is not loaded");
        if (shard->loading || shard->lost)
            continue;
        const struct groups *groups = shard->state;
        const struct group *group;
        struct checkpoint_groups *out = vec_add(&state->groups);
        out->index = shard->partition->index;
        out->leader_epoch = shard->leader_epoch;
        for (size_t i = 0; map_next(&groups->by_id, &i, &group);)
            if (strlen(group->id) <= INT16_MAX)
                add_offsets(backups->view->image, group, out);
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

static void complain(struct backups *backups)
{
    struct checkpoints *self = &backups->checkpoints;
    struct buf text = {0};
    remote_describe_error(self->err, &self->writer.why, &text);
    buf_printf(&self->problem, "its checkpoints for `cairn restore` fail: %.*s", (int)text.size,
               (char *)text.data);
    buf_put_u8(&self->problem, 0);

    if (env_now(backups->runtime->env) >= self->complain_ms) {
        self->complain_ms = env_now(backups->runtime->env) + COMPLAIN_MS;
        log_event(&backups->runtime->logger, LOG_WARN, "tier",
                  "cannot write a checkpoint to the remote store; retrying. Until then `cairn restore` would "
                  "use an "
                  "older one",
                  "error=\"%.*s\"", (int)text.size, (char *)text.data);
    }
    buf_free(&text);
}

static void tick_now(struct backups *backups)
{
    if (backups->checkpoints.tick.fire && !backups->runtime->closing)
        timer_set(&backups->runtime->timers, &backups->checkpoints.tick, env_now(backups->runtime->env));
}

static void take_written(struct backups *backups)
{
    struct checkpoints *self = &backups->checkpoints;
    self->has_written = true;
    self->has_final = self->final == FINAL_WRITING;
    self->written_ms = self->round.stamp.confirmed_ms;
    if (!self->round.has_metadata)
        return;

    restore_point_survey(backups, &self->round);
    self->written_offset = self->round.stamp.metadata_offset;
    if (self->wants_extra)
        remote_pass_now(backups->remote);
    self->wants_extra = false;
}

static void on_job_done(struct job *job)
{
    struct backups *backups = container_of(job, struct backups, checkpoints.job);
    struct checkpoints *self = &backups->checkpoints;
    verify(self->phase == ROUND_OPENING || self->phase == ROUND_WRITING);

    self->problem.size = 0;
    if (self->err) {
        mark_if(self->phase == ROUND_OPENING, "backup", "a broker cannot read its last checkpoint");
        mark_if(self->final == FINAL_WRITING, "backup", "a checkpoint fails during a shutdown");
        complain(backups);
        self->extra_ms = env_now(backups->runtime->env) + RETRY_MS;
    } else if (self->lacks_key) {
        checkpoint_secrets_describe_lack(&self->problem);
    }
    if (self->phase == ROUND_OPENING && !self->err) {
        self->opened = true;
        take_over_coverage(backups, &self->writer.last_state);
    }
    if (self->round.is_written)
        take_written(backups);
    if (self->final == FINAL_WRITING || (self->is_stopping && !self->opened))
        self->final = FINAL_DONE;

    free_round(&self->round);
    self->phase = ROUND_IDLE;
}

static void start_job(struct backups *backups, enum round_phase phase)
{
    struct checkpoints *self = &backups->checkpoints;
    self->phase = phase;
    self->job = (struct job){.work = run_job, .done = on_job_done, .lane = self};
    backups->runtime->env->ops->submit(backups->runtime->env, &self->job);
}

static void start_opening(struct backups *backups)
{
    const struct image *image = backups->view->image;
    struct checkpoint_writer *writer = &backups->checkpoints.writer;
    checkpoint_writer_free(writer);
    *writer = (struct checkpoint_writer){.store = backups->remote->store};
    backups->checkpoints.generation = image_tier_generations(image).ids[0];
    writer->broker_id = backups->runtime->id;
    checkpoint_prefix(image->cluster_id, image_tier_generations(image).ids[0], writer->prefix);
    start_job(backups, ROUND_OPENING);
}

static bool may_write(const struct backups *backups)
{
    return fence_may_write(backups->remote) &&
           backups->checkpoints.generation == backups->remote->fence.view.generation;
}

/* Another broker has found the restore point, by its own clock. Without a backup there is none. */
static int64_t earliest_examined_ms(const struct backups *backups)
{
    const struct image *image = backups->view->image;
    if (!image_backup_since_ms(image))
        return INT64_MAX;
    return image_restore_point(image).examined_ms - cut_margin_ms(interval_ms(backups)) - 1;
}

static void start_writing(struct backups *backups)
{
    struct checkpoints *self = &backups->checkpoints;
    struct checkpoint_round *round = &self->round;
    const struct image *image = backups->view->image;
    struct env *env = backups->runtime->env;
    uint64_t random;
    round->stamp = (struct checkpoint_stamp){self->confirmed_ms, image->next_offset, wall_ms(backups),
                                             interval_ms(backups)};
    env->ops->random(env, &random, sizeof random);
    round->id = checkpoint_make_id(&round->stamp, (uint32_t)random);
    schema_backup_take(backups, round);

    struct tier_checkpoint state = {
        .kind = CHECKPOINT_STATE, .stamp = round->stamp, .renews[CHECKPOINT_SCHEMAS] = round->schemas_id};
    add_topics(backups, &state);
    add_partitions(backups, &state);
    add_groups(backups, &state);
    checkpoint_add_shares(backups->coordinators, image, &state);
    backups_add_entries(backups, &state);
    closing_add_tails(backups, &state);
    checkpoint_encode(&state, &round->state);
    checkpoint_free(&state);

    round->prunes = fence_may_delete(backups->remote);
    round->has_holds = image_store_holds(image) != NULL;
    round->moved_ms = image_oldest_move_ms(image);
    round->hold_ms = broker_setting_int(&backups->view->settings, HOLD_DELAY);
    round->now_ms = env_now(env);
    round->delay_ms = backup_delete_delay_ms(&backups->view->settings);
    round->point_ms = image_restore_point(image).cut_ms;
    round->fresh_epoch = image->fresh_epoch;
    round->examined_ms = earliest_examined_ms(backups);
    round->has_metadata = image_checkpoint_broker(image) == backups->runtime->id ||
                          fence_made_claim(backups->remote) || self->wants_extra || self->is_stopping;
    checkpoint_secrets_prepare(backups, round);
    if (self->asked_final)
        self->final = FINAL_WRITING;

    bool replaces_key = round->encryption_key && checkpoint_writer_keeps_former_key(&self->writer);
    if (replaces_key ||
        (round->has_metadata && checkpoint_writer_wants_image(&self->writer, image->next_offset)))
        round->image = image_clone(image);
    start_job(backups, ROUND_WRITING);
}

/* ---- rounds ---- */

static bool try_pause_coordinators(const struct backups *backups)
{
    bool has_groups = coordinators_try_pause(backups->coordinators, COORDINATOR_GROUP);
    return coordinators_try_pause(backups->coordinators, COORDINATOR_SHARE) && has_groups;
}

static bool wants_extra_round(const struct checkpoints *self)
{
    return (self->wants_extra || self->problem.size) && !self->lacks_key;
}

static void on_applied(struct timer *timer)
{
    struct backups *backups = container_of(timer, struct backups, checkpoints.applied);
    struct checkpoints *self = &backups->checkpoints;
    verify(self->phase == ROUND_CATCHING_UP);
    if (!may_write(backups)) {
        mark_reached("backup", "a checkpoint is cancelled because the store's claim is lost");
        schema_backup_cancel(&self->schemas);
        self->phase = ROUND_IDLE;
        self->due_ms = 0;
    } else if (backups->view->image->next_offset >= self->wanted_offset && schema_backup_is_ready(backups)) {
        if (!try_pause_coordinators(backups) && loops_defer_timer(backups->loops, ALL_LOOPS, timer))
            return;
        self->confirmed_ms = self->asked_ms;
        start_writing(backups);
    } else {
        timer_set(&backups->runtime->timers, timer, env_now(backups->runtime->env) + APPLIED_MS);
    }
}

static void on_confirmed(void *context, enum err err, void *body, struct arena *arena)
{
    struct backups *backups = context;
    struct checkpoints *self = &backups->checkpoints;
    const struct update_tier_response *response = body;
    (void)arena;
    if (self->final != FINAL_COLLECTING) /* The final round has not waited for this. */
        return;
    verify(self->phase == ROUND_ASKING);
    if (err || response->error_code || response->metadata_end_offset < 0 || backups->runtime->closing) {
        mark_reached("backup", "the controller does not confirm a checkpoint");
        self->phase = ROUND_IDLE;
        self->due_ms = 0;
        return;
    }
    self->phase = ROUND_CATCHING_UP;
    self->wanted_offset = response->metadata_end_offset;
    timer_set(&backups->runtime->timers, &self->applied, env_now(backups->runtime->env));
}

static void ask_controller(struct backups *backups)
{
    struct arena arena = {0};
    struct update_tier_request *request = wire_new(&arena, update_tier_request);
    request->broker_id = backups->runtime->id;
    request->broker_epoch = backups->replicas->broker_epoch;
    request->encryption = (int8_t)encryption_choice_of(backups->runtime->config);
    backups->checkpoints.phase = ROUND_ASKING;
    channel_call(backups->remote->quorum, &(struct call){on_confirmed, backups, API_UPDATE_TIER, 0, ASK_MS},
                 request);
    arena_free(&arena);
}

static int64_t tick_ms(const struct backups *backups)
{
    int64_t ms = interval_ms(backups) / TICKS;
    return max_of(ms, TICK_MS_MIN);
}

void checkpoints_review_point(struct backups *backups)
{
    struct checkpoints *self = &backups->checkpoints;
    const struct image *image = backups->view->image;
    if (!self->tick.fire)
        return;

    int64_t since_ms = image_backup_since_ms(image);
    int64_t age_ms = wall_ms(backups) - max_of(image_restore_point(image).cut_ms, since_ms);
    bool is_outdated = since_ms && age_ms > INTERVALS_OUTDATED * interval_ms(backups);
    if (!is_outdated || !fence_may_write(backups->remote)) {
        self->outdated_ms = 0;
    } else if (!self->outdated_ms) {
        self->outdated_ms = env_now(backups->runtime->env) + 1;
        tasks_look_again(backups->remote, LOOK_FOR_UPLOADS);
        remote_pass_now(backups->remote);
        tick_now(backups);
    }
}

/* While the restore point is outdated, a tick that comes early begins a round. */
static int64_t pause_ms(const struct backups *backups)
{
    int64_t outdated_ms = backups->checkpoints.outdated_ms;
    if (!outdated_ms)
        return tick_ms(backups);

    int64_t waited_ms = env_now(backups->runtime->env) - outdated_ms;
    return min_of(EXTRA_MS + waited_ms / PAUSES_IN_OUTDATED_TIME, tick_ms(backups));
}

/*
 * A restored cluster first uploads the records that it has only locally: its first checkpoint makes later
 * restores prefer it to its source.
 */
static bool has_restored_tail(const struct backups *backups)
{
    const struct image *image = backups->view->image;
    const struct checkpoints *self = &backups->checkpoints;
    if (self->has_written || self->writer.last_state.size ||
        !image_config(image, RESOURCE_TIER_CLUSTER, STR(""), TIER_KEY_RESTORED))
        return false;

    list_each(&backups->remote->tiered.all, link) {
        const struct partition *partition = container_of(link, struct remote_work, in_all)->partition;
        const struct plog *log = partition->log;
        if (!log || !partition->tier->copies)
            continue;
        if (!partition_try_pause(partition))
            return true;

        int64_t next = partition->tier->state.head.end;
        next = max_of(next, log->start_offset);
        if (next < log->end_offset && epochs_at(&log->epochs, next) < image->fresh_epoch)
            return true;
    }
    return false;
}

static bool is_round_due(const struct backups *backups)
{
    const struct checkpoints *self = &backups->checkpoints;
    int64_t now = env_now(backups->runtime->env);
    bool is_wanted = wants_extra_round(self) || pause_ms(backups) < tick_ms(backups);
    bool is_extra = self->is_stopping || (is_wanted && now >= self->extra_ms);
    return now >= self->due_ms || (is_extra && !has_restored_tail(backups));
}

static void on_tick(struct timer *timer)
{
    struct backups *backups = container_of(timer, struct backups, checkpoints.tick);
    struct checkpoints *self = &backups->checkpoints;
    int64_t now = env_now(backups->runtime->env);
    checkpoints_review_point(backups);

    bool may_begin = self->phase == ROUND_IDLE && self->final == FINAL_COLLECTING &&
                     fence_may_write(backups->remote) &&
                     (backups->runtime->state == NODE_RUNNING || self->is_stopping);
    if (may_begin && !may_write(backups)) { /* The cluster has a new generation. */
        self->opened = false;
        self->written_offset = self->written_ms = 0;
    }

    bool asks = may_begin && self->opened && is_round_due(backups);
    timer_set(&backups->runtime->timers, timer, now + pause_ms(backups));
    if (asks)
        self->asked_ms = wall_ms(backups);
    int64_t count = task_queue_sample(&backups->remote->tiered);
    count += task_queue_sample(&backups->remote->backed_up);

    if (may_begin && !self->opened) {
        self->due_ms = now + interval_ms(backups) / ROUNDS; /* See has_restored_tail(). */
        start_opening(backups);
    } else if (asks) {
        self->due_ms = now + interval_ms(backups) / ROUNDS;
        self->extra_ms = now + EXTRA_MS + count; /* A round costs more with many partitions. */
        self->asked_final = self->is_stopping;
        ask_controller(backups);
    }
}

bool checkpoints_require(struct backups *backups, struct remote_work *work)
{
    struct checkpoints *self = &backups->checkpoints;
    struct coverage *coverage = &work->coverage;
    const struct tier_state *state = &work->partition->tier->state;
    if (tier_segment_count(state) == 0)
        return false;

    if (!coverage->upload_offset)
        coverage->upload_offset = backups->view->image->next_offset;
    bool is_restorable = self->written_offset >= coverage->upload_offset;
    self->wants_extra |= !is_restorable && (work->partition->tier->wanted_local_start ||
                                            work->partition->role == PARTITION_LEADER);

    bool is_wanted = wants_extra_round(self);
    if (is_wanted && self->phase == ROUND_IDLE && env_now(backups->runtime->env) >= self->extra_ms)
        tick_now(backups);
    return is_restorable;
}

void checkpoints_hurry(struct backups *backups)
{
    if (!backups->checkpoints.tick.fire)
        return;
    backups->checkpoints.wants_extra = true;
    tick_now(backups);
}

enum final_checkpoint checkpoints_finish(struct backups *backups)
{
    struct checkpoints *self = &backups->checkpoints;
    int64_t now = env_now(backups->runtime->env);
    if (!self->is_stopping)
        self->stopping_ms = now;
    self->is_stopping = true;
    if (self->final != FINAL_COLLECTING)
        return self->final;

    if (!backups->remote->fence.tick.fire ||
        (!fence_may_write(backups->remote) && backups->remote->fence.problem.size))
        return FINAL_DONE;

    bool has_job = self->phase == ROUND_OPENING || self->phase == ROUND_WRITING;
    if (has_job || !self->opened || !may_write(backups) || now - self->stopping_ms < FINAL_ASK_MS) {
        tick_now(backups);
        return FINAL_COLLECTING;
    }

    if (!is_round_due(backups))
        return FINAL_DONE;
    if (!try_pause_coordinators(backups))
        return FINAL_COLLECTING;
    mark_reached("backup", "a final checkpoint is written without confirmation");
    timer_cancel(&backups->runtime->timers, &self->applied);
    self->asked_final = true;
    start_writing(backups);
    return self->final;
}

bool checkpoints_write_closing(struct backups *backups)
{
    struct checkpoints *self = &backups->checkpoints;
    verify(self->final == FINAL_DONE);
    if (!may_write(backups) || !loops_try_pause(backups->loops, ALL_LOOPS))
        return false;

    self->has_final = false;
    start_writing(backups);
    return true;
}

void checkpoints_log_end(const struct backups *backups)
{
    if (backups->remote->fence.tick.fire && !backups->checkpoints.has_final)
        log_event(&backups->runtime->logger, LOG_WARN, "tier",
                  "shutting down without a final checkpoint in the remote store; `cairn restore` would use "
                  "an earlier one",
                  "url=%s", backups->remote->store->url);
}

void checkpoints_refresh(struct backups *backups)
{
    struct checkpoints *self = &backups->checkpoints;
    if (!backups->remote->store || backups->runtime->closing ||
        !image_tier_generations(backups->view->image).count)
        return;
    int64_t now = env_now(backups->runtime->env), latest_ms = now + interval_ms(backups) / ROUNDS;
    self->due_ms = min_of(self->due_ms, latest_ms);
    self->tick.fire = on_tick;
    self->applied.fire = on_applied;
    timer_set(&backups->runtime->timers, &self->tick, now);
}

void checkpoints_free(struct backups *backups)
{
    struct checkpoints *self = &backups->checkpoints;
    timer_cancel(&backups->runtime->timers, &self->tick);
    timer_cancel(&backups->runtime->timers, &self->applied);
    schema_backup_cancel(&self->schemas);
    free_round(&self->round);
    checkpoint_writer_free(&self->writer);
    buf_free(&self->problem);
}

void checkpoints_check(const struct backups *backups)
{
    const struct checkpoints *self = &backups->checkpoints;
    verify(timer_is_set(&self->applied) == (self->phase == ROUND_CATCHING_UP));
    verify((self->round.id != 0) == (self->phase == ROUND_WRITING));
    verify(implies(self->final == FINAL_WRITING, self->phase == ROUND_WRITING));
    verify(implies(self->schemas.phase != BACKUP_IDLE, self->phase == ROUND_CATCHING_UP));
    verify(implies(self->phase > ROUND_OPENING, self->opened));
}
