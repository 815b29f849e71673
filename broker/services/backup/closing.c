/* closing.c - see closing.h. */
#include "broker/base/metadata/registry_topic.h"
#include "broker/services/backup/closing_part.h"

#include "broker/base/metadata/levels.h"
#include "broker/core/replica/ownership.h"
#include "broker/services/backup/checkpoints.h"
#include "broker/services/checkpoint/checkpoint.h"
#include "broker/services/restore/cut.h"
#include "common/bugs.h"
#include "common/marks.h"
#include "common/minmax.h"

enum { METADATA_WAIT_MS = 500, STALL_MS = 10000 };

static int64_t now_of(const struct backups *backups)
{
    return env_now(backups->runtime->env);
}

/* ---- which partitions ---- */

/* From then on the controller elects this broker no more, so the metadata shows all that it has led. */
static bool metadata_shows_shutdown(const struct backups *backups)
{
    const struct meta_broker *self = image_broker(backups->view->image, backups->runtime->id);
    return self && self->epoch == backups->replicas->broker_epoch && (self->in_shutdown || self->fenced);
}

static bool may_be_last(const struct backups *backups, const struct meta_partition *state)
{
    int32_t id = backups->runtime->id;
    bool has_all = ids_has(&state->isr, id) || ids_has(&state->eligible, id);
    bool has_no_successor = state->leader == id || state->leader < 0 || !metadata_shows_shutdown(backups);
    return has_all && has_no_successor;
}

/* The closing's checkpoint then has the schemas. */
static bool may_have_last_schemas(const struct backups *backups)
{
    const struct partition *partition = replicas_peek_named(backups->replicas, STR(REGISTRY_TOPIC), 0);
    return partition && topic_is_registry_managed(backups->view->image, STR(REGISTRY_TOPIC)) &&
           may_be_last(backups, &partition->state);
}

/* All loops are paused. */
static void add_parts(struct backups *backups)
{
    const struct partition *partition;
    for (size_t at = 0; map_next(&backups->replicas->partitions, &at, &partition);) {
        if (!may_be_last(backups, &partition->state) || !closing_part_is_wanted(partition))
            continue;

        struct closing_part *part = mem_zalloc(sizeof *part);
        part->backups = backups;
        part->key = (struct partition_key){partition->topic_id, partition->index};
        part->reads_transactions = !partition->tier && !partition->backup;
        list_push(&backups->closing.waiting, &part->link);
    }
}

static bool needs_tails(const struct backups *backups, const struct topic *topic)
{
    return image_is_uploaded(backups->view->image, topic) || strcmp(topic->name, CLOSING_TXN_TOPIC) == 0;
}

/* A shutdown leaves replicas uncreated (replica/backlog.h). A restore has to know that they are empty. */
static void add_empty_parts(struct backups *backups, const struct topic *topic)
{
    if (!needs_tails(backups, topic))
        return;

    for (int32_t i = 0; i < topic->partition_count; i++) {
        if (!backlog_has_creation(backups->replicas, topic->id, i) ||
            !may_be_last(backups, &topic->partitions[i]))
            continue;

        struct closing_part *part = mem_zalloc(sizeof *part);
        part->tail = (struct checkpoint_tail){.topic_id = topic->id, .index = i, .last_epoch = -1};
        list_push(&backups->closing.done, &part->link);
    }
}

/* ---- the uploads ---- */

static void start_parts(struct backups *backups);

static void on_part_done(struct job *job)
{
    struct closing_part *part = container_of(job, struct closing_part, job);
    struct backups *backups = part->backups;
    struct closing *self = &backups->closing;

    tier_slot_return(&backups->remote->slots, part->slot);
    if (!part->err)
        self->progress_ms = now_of(backups);
    closing_part_take(part);

    list_unlink(&part->link);
    list_push(&self->waiting, &part->link);
    if (self->phase == CLOSING_UPLOADING && !backups->runtime->closing)
        start_parts(backups);
}

static void start_part(struct backups *backups, struct closing_part *part)
{
    struct closing *self = &backups->closing;
    struct partition *partition = replicas_peek(backups->replicas, part->key.id, part->key.index);
    if (now_of(backups) < part->due_ms || !partition_try_pause(partition))
        return;

    enum part_step step = closing_part_step(part, partition);
    if (step == PART_WAITS)
        return;
    if (step == PART_FAILED) {
        mark_reached("backup", "a shutdown gives up the last upload of a partition");
        self->failed++;
        closing_part_free(part);
        return;
    }

    list_unlink(&part->link);
    list_push(step == PART_DONE ? &self->done : &self->running, &part->link);
    if (step == PART_DONE)
        return;
    part->job.done = on_part_done;
    part->slot = tier_slot_take(&backups->remote->slots, &part->job);
    backups->runtime->env->ops->submit(backups->runtime->env, &part->job);
}

/* The quota does not hold, as the broker has no other work. */
static void start_parts(struct backups *backups)
{
    enum { THREADS_MIN = 16 };
    int threads = max_of(backups->remote->slot_limit, THREADS_MIN);

    list_each_safe(&backups->closing.waiting, link) {
        if (backups->remote->slots.count >= threads || !fence_may_write(backups->remote))
            break;
        start_part(backups, container_of(link, struct closing_part, link));
    }
}

/* ---- the phases ---- */

static void begin_uploads(struct backups *backups)
{
    struct closing *self = &backups->closing;
    const struct topic *topic;
    bool has_waited = now_of(backups) - self->begun_ms >= METADATA_WAIT_MS;
    if ((!metadata_shows_shutdown(backups) && !has_waited) || !loops_try_pause(backups->loops, ALL_LOOPS))
        return;

    add_parts(backups);
    for (size_t at = 0; map_next(&backups->view->image->topics, &at, &topic);)
        add_empty_parts(backups, topic);
    self->progress_ms = now_of(backups);

    /* The final checkpoint shows this broker in service, and may stay the newest one in the store. */
    bool has_parts = !list_empty(&self->waiting) || !list_empty(&self->done);
    if (!has_parts && metadata_shows_shutdown(backups) && !may_have_last_schemas(backups)) {
        self->phase = fence_may_write(backups->remote) ? CLOSING_WRITING : CLOSING_DONE;
        return;
    }

    self->phase = CLOSING_UPLOADING;
    backups->replicas->is_frozen = true;
}

/* It cannot know what the brokers with a key have written, nor whether they go on. */
static void warn_of_missing_key(const struct backups *backups)
{
    const char *lacks = image_checks_nodes(backups->view->image)
                            ? "the topics, partitions, configs, users and ACLs that changed after the last "
                              "broker with the key stopped, and the records of such new partitions"
                            : "the newest records, and what changed in the metadata after the last broker "
                              "with the key stopped";

    log_event(&backups->runtime->logger, LOG_WARN, "backup",
              "shutting down without writing the metadata to the remote store, as this broker has no "
              "remote.backup.encryption.key; if it is the last one to stop, the backup is incomplete",
              "may_lack=\"%s\"", lacks);
}

static void end_closing(struct backups *backups, const char *problem)
{
    struct closing *self = &backups->closing;
    self->phase = CLOSING_DONE;

    mark_if(problem, "backup", "a broker shuts down without its last uploads");
    if (problem)
        log_event(&backups->runtime->logger, LOG_WARN, "backup",
                  "shutting down without the last uploads; if the whole cluster stops, its backup lacks the "
                  "newest records",
                  "error=\"%s\"", problem);
    else if (backups->replicas->is_frozen)
        log_event(&backups->runtime->logger, LOG_INFO, "backup",
                  "uploaded the last records of the partitions that no other broker takes over", "ms=%lld",
                  (long long)(now_of(backups) - self->begun_ms));

    if (checkpoint_secrets_lack_key(backups))
        warn_of_missing_key(backups);
}

static const char *problem_or(const struct backups *backups, const char *otherwise)
{
    return remote_problem(backups->remote) ? remote_problem(backups->remote) : otherwise;
}

static void write_checkpoint(struct backups *backups)
{
    struct closing *self = &backups->closing;
    const struct checkpoints *checkpoints = &backups->checkpoints;
    if (checkpoints->phase == ROUND_WRITING)
        return;

    if (!self->has_round)
        self->has_round = checkpoints_write_closing(backups);
    else if (!checkpoints->has_final)
        end_closing(backups, problem_or(backups, "the checkpoint was not written"));
    else
        end_closing(backups, self->failed ? problem_or(backups, "some partitions could not be read") : NULL);
}

static void begin_closing(struct backups *backups)
{
    struct closing *self = &backups->closing;

    /* Until the final checkpoint has ended, the store hangs or the shutdown is not a controlled one. */
    bool is_due = image_backup_since_ms(backups->view->image) && backups->checkpoints.final == FINAL_DONE &&
                  backups->checkpoints.opened;
    self->phase = is_due ? CLOSING_WAITING : CLOSING_DONE;
    self->begun_ms = self->progress_ms = now_of(backups);
}

bool closing_go_on(struct backups *backups)
{
    struct closing *self = &backups->closing;
    int64_t timeout_ms = broker_setting_int(&backups->view->settings, "remote.backup.shutdown.timeout.ms");
    if (self->phase == CLOSING_IDLE)
        begin_closing(backups);

    if (self->phase == CLOSING_WAITING)
        begin_uploads(backups);
    if (self->phase == CLOSING_UPLOADING)
        start_parts(backups);
    if (self->phase == CLOSING_UPLOADING && list_empty(&self->waiting) && list_empty(&self->running)) {
        self->phase = CLOSING_WRITING;
        self->progress_ms = now_of(backups);
    }
    if (self->phase == CLOSING_WRITING)
        write_checkpoint(backups);

    if (self->phase != CLOSING_DONE && now_of(backups) - self->begun_ms >= timeout_ms)
        end_closing(backups, "they took longer than remote.backup.shutdown.timeout.ms");
    if (self->phase != CLOSING_DONE && now_of(backups) - self->progress_ms >= STALL_MS)
        end_closing(backups, problem_or(backups, "the remote store does not respond"));
    return self->phase == CLOSING_DONE;
}

/* ---- the whole ---- */

static bool is_empty_here(const struct backups *backups, struct partition_key key)
{
    const struct partition *partition = replicas_peek(backups->replicas, key.id, key.index);
    if (partition && closing_part_is_wanted(partition))
        return partition->log->end_offset == 0;
    return backlog_has_creation(backups->replicas, key.id, key.index);
}

/* The checkpoint also lists the partitions that were created during the uploads. All loops are paused. */
static void add_new_tails(const struct backups *backups, const struct topic *topic, const struct map *done,
                          struct tier_checkpoint *state)
{
    for (int32_t i = 0; i < topic->partition_count; i++) {
        const struct partition_key key = {topic->id, i};
        if (may_be_last(backups, &topic->partitions[i]) && !map_get(done, &key, sizeof key) &&
            is_empty_here(backups, key))
            vec_push(&state->tails,
                     ((struct checkpoint_tail){.topic_id = topic->id, .index = i, .last_epoch = -1}));
    }
}

/* An earlier release stops at a section that it does not know. */
bool closing_replaces_metadata(const struct backups *backups)
{
    return backups->closing.phase == CLOSING_WRITING && image_checks_nodes(backups->view->image) &&
           checkpoint_secrets_lack_key(backups);
}

void closing_add_tails(const struct backups *backups, struct tier_checkpoint *state)
{
    if (backups->closing.phase != CLOSING_WRITING)
        return;

    state->is_closing = true;
    state->broker_epoch = backups->replicas->broker_epoch;
    if (closing_replaces_metadata(backups))
        state->leaders = leaders_extract(backups->view->image);

    struct map done = {0};
    list_each(&backups->closing.done, link) {
        const struct checkpoint_tail *tail = &container_of(link, struct closing_part, link)->tail;
        if (!has_bug(BUG_UPLOADED_UNNAMED) || tier_segment_count(&tail->segments) > 0)
            vec_push(&state->tails, *tail);

        const struct partition_key key = {tail->topic_id, tail->index};
        map_put(&done, &key, sizeof key, link);
    }

    const struct topic *topic;
    for (size_t at = 0; map_next(&backups->view->image->topics, &at, &topic);)
        if (needs_tails(backups, topic))
            add_new_tails(backups, topic, &done, state);
    map_free(&done);
}

void closing_init(struct backups *backups)
{
    list_init(&backups->closing.waiting);
    list_init(&backups->closing.running);
    list_init(&backups->closing.done);
}

void closing_free(struct backups *backups)
{
    struct list *const lists[] = {&backups->closing.waiting, &backups->closing.running,
                                  &backups->closing.done};
    for (size_t i = 0; i < countof(lists); i++)
        list_each_safe(lists[i], link)
            closing_part_free(container_of(link, struct closing_part, link));
}

void closing_check(const struct backups *backups)
{
    const struct closing *self = &backups->closing;
    bool has_parts = !list_empty(&self->waiting) || !list_empty(&self->running) || !list_empty(&self->done);

    verify(implies(has_parts, backups->replicas->is_frozen));
    verify(implies(backups->replicas->is_frozen, self->phase >= CLOSING_UPLOADING));
    verify(implies(self->phase == CLOSING_WRITING, list_empty(&self->waiting) && list_empty(&self->running)));
    verify(implies(self->has_round, self->phase >= CLOSING_WRITING));
}
