/* sync.c - when tasks run, and their problems; see sync.h. */
#include "broker/services/mirror/sync.h"

#include <stdarg.h>
#include <stdio.h>

enum { PROMOTE_MS = 200, STALE_MS = 100, APPLY_MS = 10 };
/* For FAILING_MS a failed round is repeated after RETRY_MS, and from then on after at most RETRY_MAX_MS. */
enum { RETRY_MS = 250, RETRY_MAX_MS = 2000, FAILING_MS = 5000 };
enum { PROBLEM_MAX = 900, LOGGED_MAX = 1024, LOG_AGAIN_MS = 600000 };

static const struct sync_kind *const kinds[SYNC_JOBS] = {&sync_topics_kind,  &sync_configs_kind,
                                                         &sync_offsets_kind, &sync_acls_kind,
                                                         &sync_promote_kind, &sync_promote_kind};

static struct runtime *runtime_of(const struct sync_task *task)
{
    return task->sync->mirror->mirrors->runtime;
}

const struct image *sync_image(const struct sync_task *task)
{
    return task->sync->mirror->mirrors->view->image;
}

const struct config_set *sync_settings(const struct sync_task *task)
{
    const struct config_set *set = image_mirror(sync_image(task), str_of(task->sync->mirror->name));
    return set && uuid_eq(mirror_id(set), task->sync->mirror->id) ? set : NULL;
}

int64_t sync_now(const struct sync_task *task)
{
    return env_now(runtime_of(task)->env);
}

bool sync_is_enabled(const struct sync_task *task)
{
    return !task->kind->enable || mirror_setting_bool(sync_settings(task), task->kind->enable);
}

const struct topic *sync_topic(const struct sync_task *task, struct str name, struct mirrored_topic *mirrored)
{
    const struct topic *topic = image_topic(sync_image(task), name);
    *mirrored = topic ? image_mirrored_topic(sync_image(task), name) : (struct mirrored_topic){0};
    return mirrored_is_read_only(mirrored) && str_is(str_of(mirrored->mirror), task->sync->mirror->name)
               ? topic
               : NULL;
}

/* ---- problems ---- */

static void add_problem(struct sync_task *task, bool always, const char *format, va_list arguments)
    PRINTF(3, 0);
static void add_problem(struct sync_task *task, bool always, const char *format, va_list arguments)
{
    char text[PROBLEM_MAX];
    vsnprintf(text, sizeof text, format, arguments);
    if (map_get_str(&task->found, str_of(text)))
        return;
    if (task->found.count < SYNC_PROBLEMS_MAX - (always ? 1 : 3)) /* Failures must find room. */
        map_put_str(&task->found, str_of(text), task);
    else
        task->unlisted++;
}

void sync_problem(struct sync_task *task, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    add_problem(task, false, format, arguments);
    va_end(arguments);
}

void sync_fail(struct sync_task *task, const char *format, ...)
{
    va_list arguments;
    task->source_failed = true;
    va_start(arguments, format);
    add_problem(task, true, format, arguments);
    va_end(arguments);
}

void sync_retry(struct sync_task *task, const char *format, ...)
{
    va_list arguments;
    task->incomplete = true;
    if (task->failing_ms < 0 || sync_now(task) - task->failing_ms < FAILING_MS)
        return;
    va_start(arguments, format);
    add_problem(task, true, format, arguments);
    va_end(arguments);
}

static void publish_problems(struct sync_task *task)
{
    struct sync *sync = task->sync;
    struct str text;
    void *unused;
    if (sync->logged.count > LOGGED_MAX)
        map_free(&sync->logged);
    for (size_t at = 0; map_next_key(&task->found, &at, &text, &unused);) {
        intptr_t now = (intptr_t)(sync_now(task) / LOG_AGAIN_MS) + 2;
        intptr_t last = (intptr_t)map_put_str(&sync->logged, text, (void *)now);
        if (now - last > 1 && !map_get_str(&task->problems, text))
            log_event(&runtime_of(task)->logger, task->job < SYNC_PLANNED ? LOG_WARN : LOG_INFO, "mirror",
                      "a mirror has a problem", "mirror=%s problem=\"%.*s\"", sync->mirror->name,
                      STR_ARG(text));
    }
    if (task->unlisted)
        map_put_str(
            &task->found,
            arena_printf(&task->arena, "%lld more problems are not listed", (long long)task->unlisted), task);
    map_free(&task->problems);
    task->problems = task->found;
    task->found = (struct map){0};
}

int32_t mirror_problems(const struct mirror *mirror, struct arena *arena, struct str **texts)
{
    struct map seen = {0};
    struct str text;
    void *unused;
    int32_t count = 0;
    *texts = arena_alloc(arena, (size_t)SYNC_JOBS * SYNC_PROBLEMS_MAX * sizeof **texts);
    for (int job = 0; mirror->sync && job < SYNC_JOBS; job++)
        for (size_t at = 0; map_next_key(&mirror->sync->tasks[job].problems, &at, &text, &unused);)
            if (!map_put_str(&seen, text, &seen))
                (*texts)[count++] = arena_str(arena, text);
    map_free(&seen);
    return count;
}

bool mirror_is_synced(const struct mirror *mirror)
{
    return mirror->sync && (mirror->sync->synced || mirror->sync->finished);
}

/* ---- rounds ---- */

static void run_after(struct sync_task *task, int64_t delay_ms)
{
    if (!runtime_of(task)->closing)
        timer_set(&runtime_of(task)->timers, &task->timer, sync_now(task) + delay_ms);
}

void sync_wake(struct sync_task *task)
{
    if (list_empty(&task->calls))
        run_after(task, 0);
}

static void clear_round(struct sync_task *task)
{
    sync_drop_calls(task, false);
    timer_cancel(&runtime_of(task)->timers, &task->timer);
    map_free(&task->found);
    map_free(&task->source_topics);
    map_free(&task->source_brokers);
    map_free(&task->asked_leaders);
    map_free(&task->statuses);
    arena_free(&task->arena);
    task->arena = (struct arena){0};
    task->running = task->again = task->source_failed = task->incomplete = false;
    task->next = NULL;
    task->work = NULL;
    task->unlisted = task->metadata_offset = 0;
}

uint64_t sync_hurry(struct sync_task *task, bool forced)
{
    if (forced) {
        clear_round(task);
        task->forced_ms = sync_now(task) + FORCED_SYNC_MS;
    }
    if (task->running)
        task->again = true;
    else
        run_after(task, 0);
    return task->round + 1;
}

static bool has_promotions(const struct sync_task *task)
{
    const struct image *image = sync_image(task);
    const struct topic *topic;
    for (size_t at = 0; (topic = image_next_mirrored(image, str_of(task->sync->mirror->name), &at));) {
        struct mirrored_topic mirrored = image_mirrored_topic(image, str_of(topic->name));
        if (mirrored.promoting && !mirrored.promoted_epoch && mirrored.forced == (task->job == SYNC_FORCED))
            return true;
    }
    return false;
}

static bool is_wanted(const struct sync_task *task)
{
    const struct sync *sync = task->sync;
    if (sync->finished || !sync_is_enabled(task))
        return false;
    if (task->job >= SYNC_PLANNED)
        return has_promotions(task);
    if (sync_now(task) < task->forced_ms)
        return true;
    /* The others would miss the topics that the first round creates. */
    return !sync->paused &&
           (task->job == SYNC_TOPICS || task->job == SYNC_ACLS || sync->tasks[SYNC_TOPICS].good_round);
}

static void note_synced(struct sync *sync)
{
    bool all = true;
    for (int job = 0; job < SYNC_PLANNED; job++)
        all &= sync->tasks[job].good_round || !sync_is_enabled(&sync->tasks[job]);
    sync->synced |= all;
}

static void end_round(struct sync_task *task)
{
    struct sync *sync = task->sync;
    bool failed = task->source_failed || task->incomplete, first = !task->good_round, again = task->again;
    int64_t delay_ms =
        task->kind->interval ? mirror_setting_int(sync_settings(task), task->kind->interval) : PROMOTE_MS;
    if (!task->incomplete)
        task->stored_round = task->round;
    if (!failed)
        task->good_round = task->round;
    if (!failed || task->failing_ms < 0)
        task->failing_ms = failed ? sync_now(task) : -1;
    int64_t retry_ms = sync_now(task) - task->failing_ms < FAILING_MS ? RETRY_MS : RETRY_MAX_MS;
    publish_problems(task);
    clear_round(task);
    note_synced(sync);
    run_after(task, again ? 0 : failed && retry_ms < delay_ms ? retry_ms : delay_ms);
    for (int job = SYNC_TOPICS + 1; task->job == SYNC_TOPICS && first && !failed && job < SYNC_PLANNED; job++)
        sync_hurry(&sync->tasks[job], false);
}

static void run_step(struct sync_task *task, sync_step *step)
{
    task->next = NULL;
    step(task);
    if (list_empty(&task->calls))
        run_after(task, 0);
    else if (task->source_deadline_ms != INT64_MAX && task->source_deadline_ms > sync_now(task))
        run_after(task, task->source_deadline_ms - sync_now(task));
}

static void begin_round(struct sync_task *task)
{
    if (!is_wanted(task)) {
        map_free(&task->problems);
        task->failing_ms = -1;
        if (task->job >= SYNC_PLANNED && task->kind->free_state)
            task->kind->free_state(task);
    } else if (!replicas_are_informed(task->sync->mirror->mirrors->replicas)) {
        run_after(task, STALE_MS);
    } else {
        bool forced = task->job == SYNC_FORCED || sync_now(task) < task->forced_ms;
        task->running = true;
        task->round++;
        task->cluster_id = STR_NULL;
        task->source_deadline_ms = forced ? sync_now(task) + FORCED_SOURCE_MS : INT64_MAX;
        run_step(task, task->kind->begin);
    }
}

static void on_timer(struct timer *timer)
{
    struct sync_task *task = container_of(timer, struct sync_task, timer);
    if (task->running && sync_now(task) >= task->source_deadline_ms && sync_drop_calls(task, true))
        sync_fail(task, "the source did not respond in time for a forced promotion");
    if (!list_empty(&task->calls))
        return;
    /* A mirror that is gone is freed by the next pass. */
    if (!sync_settings(task) || sync_image(task)->next_offset < task->metadata_offset)
        run_after(task, APPLY_MS);
    else if (!task->running)
        begin_round(task);
    else if (task->next)
        run_step(task, task->next);
    else
        end_round(task);
}

/* ---- the whole ---- */

static struct sync *sync_new(struct mirror *mirror)
{
    struct sync *sync = mem_zalloc(sizeof *sync);
    sync->mirror = mirror;
    for (int job = 0; job < SYNC_JOBS; job++) {
        struct sync_task *task = &sync->tasks[job];
        *task = (struct sync_task){.sync = sync,
                                   .kind = kinds[job],
                                   .job = (enum sync_job)job,
                                   .timer = {.fire = on_timer},
                                   .failing_ms = -1,
                                   .forced_ms = INT64_MIN};
        list_init(&task->calls);
    }
    return sync;
}

static void restart(struct sync *sync)
{
    map_free(&sync->guarded);
    for (int job = 0; job < SYNC_JOBS; job++) {
        clear_round(&sync->tasks[job]);
        map_free(&sync->tasks[job].problems);
        sync->tasks[job].failing_ms = -1;
        run_after(&sync->tasks[job], 0);
    }
}

void sync_disconnect(struct mirror *mirror)
{
    struct sync *sync = mirror->sync;
    if (!sync || !sync->source)
        return;
    restart(sync);
    source_free(sync->source);
    sync->source = NULL;
}

void sync_free(struct mirror *mirror)
{
    struct sync *sync = mirror->sync;
    if (!sync)
        return;
    sync_disconnect(mirror);
    for (int job = 0; job < SYNC_JOBS; job++) {
        struct sync_task *task = &sync->tasks[job];
        clear_round(task);
        map_free(&task->problems);
        if (task->kind->free_state)
            task->kind->free_state(task);
    }
    selection_free(&sync->selection);
    map_free(&sync->guarded);
    buf_free(&sync->settings);
    map_free(&sync->logged);
    mem_free(sync);
    mirror->sync = NULL;
}

/* true: they have changed. */
static bool take_settings(struct sync *sync, const struct config_set *set)
{
    struct buf text = {0};
    buf_printf(&text, "%.*s ", STR_ARG(str_of(map_get_str(&set->values, STR(MIRROR_KEY_REVISION)))));
    for (size_t i = 0; i < mirror_option_count; i++) {
        const char *value = mirror_setting(set, mirror_options[i].name);
        if (value)
            buf_printf(&text, "%zu %zu %s", i, strlen(value), value);
    }
    bool same = str_eq((struct str){(char *)text.data, (int32_t)text.size},
                       (struct str){(char *)sync->settings.data, (int32_t)sync->settings.size});
    buf_free(&sync->settings);
    sync->settings = text;
    if (same)
        return false;
    selection_set(&sync->selection, set);
    sync->synced = false;
    for (int job = 0; job < SYNC_JOBS; job++)
        sync->tasks[job].good_round = 0;
    return true;
}

static bool is_finished(const struct image *image, const struct config_set *set)
{
    const struct topic *topic;
    if (mirror_state(set) != MIRROR_STOPPED)
        return false;
    for (size_t at = 0; (topic = image_next_mirrored(image, str_of(set->name), &at));)
        if (!image_mirrored_topic(image, str_of(topic->name)).promoted_epoch)
            return false;
    return true;
}

void sync_review(struct mirror *mirror, const struct config_set *set)
{
    const struct runtime *runtime = mirror->mirrors->runtime;
    const struct image *image = mirror->mirrors->view->image;
    if (runtime->state != NODE_RUNNING || mirror_sync_broker(image) != runtime->id) {
        sync_free(mirror);
        return;
    }
    struct sync *sync = mirror->sync = mirror->sync ? mirror->sync : sync_new(mirror);
    if (take_settings(sync, set) || sync->paused != mirror->paused)
        restart(sync);
    sync->paused = mirror->paused;
    sync->finished = is_finished(image, set);
    if (sync->finished)
        sync_disconnect(mirror);
    for (int job = SYNC_PLANNED; job < SYNC_JOBS; job++)
        if (!sync->tasks[job].running && !timer_is_set(&sync->tasks[job].timer))
            run_after(&sync->tasks[job], 0);
}

void sync_check(const struct mirror *mirror)
{
    for (int job = 0; mirror->sync && job < SYNC_JOBS; job++) {
        const struct sync_task *task = &mirror->sync->tasks[job];
        verify(task->running || list_empty(&task->calls));
        verify(!task->running || !list_empty(&task->calls) || timer_is_set(&task->timer));
        verify(task->good_round <= task->stored_round);
        verify(task->stored_round <= task->round);
        verify(task->problems.count <= SYNC_PROBLEMS_MAX);
        sync_check_calls(task);
        if (task->kind->check)
            task->kind->check(task);
    }
}
