/* closing.c - see closing.h. */
#include "broker/metadata/registry_topic.h"
#include "broker/tier/closing_part.h"

#include "broker/replica/ownership.h"
#include "broker/restore/cut.h"

enum { METADATA_WAIT_MS = 500, STALL_MS = 10000 };

static int64_t now_of(const struct tiers *tiers)
{
    return env_now(tiers->runtime->env);
}

/* ---- which partitions ---- */

/* From then on the controller elects this broker no more, so the metadata shows all that it has led. */
static bool metadata_shows_shutdown(const struct tiers *tiers)
{
    const struct meta_broker *self = image_broker(tiers->view->image, tiers->runtime->id);
    return self && self->epoch == tiers->replicas->broker_epoch && (self->in_shutdown || self->fenced);
}

static bool may_be_last(const struct tiers *tiers, const struct meta_partition *state)
{
    int32_t id = tiers->runtime->id;
    bool has_all = ids_has(&state->isr, id) || ids_has(&state->eligible, id);
    bool has_no_successor = state->leader == id || state->leader < 0 || !metadata_shows_shutdown(tiers);
    return has_all && has_no_successor;
}

/* The closing's checkpoint then has the schemas. */
static bool may_have_last_schemas(const struct tiers *tiers)
{
    const struct partition *partition = replicas_peek_named(tiers->replicas, STR(REGISTRY_TOPIC), 0);
    return partition && topic_is_registry_managed(tiers->view->image, STR(REGISTRY_TOPIC)) &&
           may_be_last(tiers, &partition->state);
}

/* All loops are paused. */
static void add_parts(struct tiers *tiers)
{
    const struct partition *partition;
    for (size_t at = 0; map_next(&tiers->replicas->partitions, &at, &partition);) {
        if (!may_be_last(tiers, &partition->state) || !closing_part_is_wanted(partition))
            continue;

        struct closing_part *part = mem_zalloc(sizeof *part);
        part->tiers = tiers;
        part->key = (struct partition_key){partition->topic_id, partition->index};
        part->reads_transactions = !partition->tier && !partition->backup;
        list_push(&tiers->closing.waiting, &part->link);
    }
}

/* A shutdown leaves replicas uncreated (replica/backlog.h). A restore has to know that they are empty. */
static void add_empty_parts(struct tiers *tiers, const struct topic *topic)
{
    if (!image_is_uploaded(tiers->view->image, topic) && strcmp(topic->name, CLOSING_TXN_TOPIC) != 0)
        return;

    for (int32_t i = 0; i < topic->partition_count; i++) {
        if (!backlog_has_creation(tiers->replicas, topic->id, i) ||
            !may_be_last(tiers, &topic->partitions[i]))
            continue;

        struct closing_part *part = mem_zalloc(sizeof *part);
        part->tail = (struct checkpoint_tail){.topic_id = topic->id, .index = i, .last_epoch = -1};
        list_push(&tiers->closing.done, &part->link);
    }
}

/* ---- the uploads ---- */

static void start_parts(struct tiers *tiers);

static void on_part_done(struct job *job)
{
    struct closing_part *part = container_of(job, struct closing_part, job);
    struct tiers *tiers = part->tiers;
    struct closing *self = &tiers->closing;

    tier_slot_return(&tiers->slots, part->slot);
    if (!part->err)
        self->progress_ms = now_of(tiers);
    closing_part_take(part);

    list_unlink(&part->link);
    list_push(&self->waiting, &part->link);
    if (self->phase == CLOSING_UPLOADING && !tiers->runtime->closing)
        start_parts(tiers);
}

static void start_part(struct tiers *tiers, struct closing_part *part)
{
    struct closing *self = &tiers->closing;
    struct partition *partition = replicas_peek(tiers->replicas, part->key.id, part->key.index);
    if (now_of(tiers) < part->due_ms || !partition_try_pause(partition))
        return;

    enum part_step step = closing_part_step(part, partition);
    if (step == PART_WAITS)
        return;
    if (step == PART_FAILED) {
        self->failed++;
        closing_part_free(part);
        return;
    }

    list_unlink(&part->link);
    list_push(step == PART_DONE ? &self->done : &self->running, &part->link);
    if (step == PART_DONE)
        return;
    part->job.done = on_part_done;
    part->slot = tier_slot_take(&tiers->slots, &part->job);
    tiers->runtime->env->ops->submit(tiers->runtime->env, &part->job);
}

/* The quota does not hold, as the broker has no other work. */
static void start_parts(struct tiers *tiers)
{
    enum { THREADS_MIN = 16 };
    int threads = tiers->slot_limit > THREADS_MIN ? tiers->slot_limit : THREADS_MIN;

    list_each_safe(&tiers->closing.waiting, link) {
        if (tiers->slots.count >= threads || !fence_may_write(tiers))
            break;
        start_part(tiers, container_of(link, struct closing_part, link));
    }
}

/* ---- the phases ---- */

static void begin_uploads(struct tiers *tiers)
{
    struct closing *self = &tiers->closing;
    const struct topic *topic;
    bool has_waited = now_of(tiers) - self->begun_ms >= METADATA_WAIT_MS;
    if ((!metadata_shows_shutdown(tiers) && !has_waited) || !loops_try_pause(tiers->loops, ALL_LOOPS))
        return;

    add_parts(tiers);
    for (size_t at = 0; map_next(&tiers->view->image->topics, &at, &topic);)
        add_empty_parts(tiers, topic);
    self->progress_ms = now_of(tiers);

    /* The final checkpoint shows this broker in service, and may stay the newest one in the store. */
    bool has_parts = !list_empty(&self->waiting) || !list_empty(&self->done);
    if (!has_parts && metadata_shows_shutdown(tiers) && !may_have_last_schemas(tiers)) {
        self->phase = fence_may_write(tiers) ? CLOSING_WRITING : CLOSING_DONE;
        return;
    }

    self->phase = CLOSING_UPLOADING;
    tiers->replicas->is_frozen = true;
}

static void end_closing(struct tiers *tiers, const char *problem)
{
    struct closing *self = &tiers->closing;
    self->phase = CLOSING_DONE;

    if (problem)
        log_event(&tiers->runtime->logger, LOG_WARN, "backup",
                  "shutting down without the last uploads; if the whole cluster stops, its backup lacks the "
                  "newest records",
                  "error=\"%s\"", problem);
    else if (tiers->replicas->is_frozen)
        log_event(&tiers->runtime->logger, LOG_INFO, "backup",
                  "uploaded the last records of the partitions that no other broker takes over", "ms=%lld",
                  (long long)(now_of(tiers) - self->begun_ms));
}

static const char *problem_or(const struct tiers *tiers, const char *otherwise)
{
    return tiers_problem(tiers) ? tiers_problem(tiers) : otherwise;
}

static void write_checkpoint(struct tiers *tiers)
{
    struct closing *self = &tiers->closing;
    const struct checkpoints *checkpoints = &tiers->checkpoints;
    if (checkpoints->phase == ROUND_WRITING)
        return;

    if (!self->has_round)
        self->has_round = checkpoints_write_closing(tiers);
    else if (!checkpoints->has_final)
        end_closing(tiers, problem_or(tiers, "the checkpoint was not written"));
    else
        end_closing(tiers, self->failed ? problem_or(tiers, "some partitions could not be read") : NULL);
}

static void begin_closing(struct tiers *tiers)
{
    struct closing *self = &tiers->closing;

    /* Until the final checkpoint has ended, the store hangs or the shutdown is not a controlled one. */
    bool is_due = image_backup_since_ms(tiers->view->image) && tiers->checkpoints.final == FINAL_DONE &&
                  tiers->checkpoints.opened;
    self->phase = is_due ? CLOSING_WAITING : CLOSING_DONE;
    self->begun_ms = self->progress_ms = now_of(tiers);
}

bool closing_go_on(struct tiers *tiers)
{
    struct closing *self = &tiers->closing;
    int64_t timeout_ms = broker_setting_int(&tiers->view->settings, "remote.backup.shutdown.timeout.ms");
    if (self->phase == CLOSING_IDLE)
        begin_closing(tiers);

    if (self->phase == CLOSING_WAITING)
        begin_uploads(tiers);
    if (self->phase == CLOSING_UPLOADING)
        start_parts(tiers);
    if (self->phase == CLOSING_UPLOADING && list_empty(&self->waiting) && list_empty(&self->running)) {
        self->phase = CLOSING_WRITING;
        self->progress_ms = now_of(tiers);
    }
    if (self->phase == CLOSING_WRITING)
        write_checkpoint(tiers);

    if (self->phase != CLOSING_DONE && now_of(tiers) - self->begun_ms >= timeout_ms)
        end_closing(tiers, "they took longer than remote.backup.shutdown.timeout.ms");
    if (self->phase != CLOSING_DONE && now_of(tiers) - self->progress_ms >= STALL_MS)
        end_closing(tiers, problem_or(tiers, "the remote store does not respond"));
    return self->phase == CLOSING_DONE;
}

/* ---- the whole ---- */

void closing_add_tails(const struct tiers *tiers, struct tier_checkpoint *state)
{
    if (tiers->closing.phase != CLOSING_WRITING)
        return;

    state->is_closing = true;
    state->broker_epoch = tiers->replicas->broker_epoch;
    list_each(&tiers->closing.done, link)
        vec_push(&state->tails, container_of(link, struct closing_part, link)->tail);
}

void closing_init(struct tiers *tiers)
{
    list_init(&tiers->closing.waiting);
    list_init(&tiers->closing.running);
    list_init(&tiers->closing.done);
}

void closing_free(struct tiers *tiers)
{
    struct list *const lists[] = {&tiers->closing.waiting, &tiers->closing.running, &tiers->closing.done};
    for (size_t i = 0; i < countof(lists); i++)
        list_each_safe(lists[i], link)
            closing_part_free(container_of(link, struct closing_part, link));
}

void closing_check(const struct tiers *tiers)
{
    const struct closing *self = &tiers->closing;
    bool has_parts = !list_empty(&self->waiting) || !list_empty(&self->running) || !list_empty(&self->done);

    verify(implies(has_parts, tiers->replicas->is_frozen));
    verify(implies(tiers->replicas->is_frozen, self->phase >= CLOSING_UPLOADING));
    verify(implies(self->phase == CLOSING_WRITING, list_empty(&self->waiting) && list_empty(&self->running)));
    verify(implies(self->has_round, self->phase >= CLOSING_WRITING));
}
