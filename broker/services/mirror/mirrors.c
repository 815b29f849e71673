/* mirrors.c - the mirrors and copies that this broker has, as the metadata says; see mirrors.h. */
#include "broker/services/mirror/mirrors.h"

#include "broker/base/metadata/stale_note.h"
#include "broker/core/replica/ownership.h"
#include "broker/services/mirror/copy.h"
#include "broker/services/mirror/names.h"
#include "broker/services/mirror/sync.h"
#include "broker/services/mirror/verify.h"

enum { TASKS_MS = 100 }; /* Between passes, while some task is left. */

static void on_timer(struct timer *timer);

static void pass_by(struct mirrors *mirrors, int64_t delay_ms)
{
    int64_t at_ms = env_now(mirrors->runtime->env) + delay_ms;
    mirrors->timer.fire = on_timer;
    if (!mirrors->runtime->closing && (!timer_is_set(&mirrors->timer) || mirrors->timer.at_ms > at_ms))
        timer_set(&mirrors->runtime->timers, &mirrors->timer, at_ms);
}

struct wake {
    struct job job;
    struct mirrors *mirrors;
};

static void on_wake(struct job *job)
{
    struct wake *wake = container_of(job, struct wake, job);
    pass_by(wake->mirrors, 0);
    mem_free(wake);
}

void mirrors_wake(struct mirrors *mirrors, struct loop *from)
{
    if (!loops_on_data_loop(mirrors->loops)) {
        pass_by(mirrors, 0);
        return;
    }
    struct wake *wake = mem_alloc(sizeof *wake);
    *wake = (struct wake){{.done = on_wake}, mirrors};
    loop_post(from, CONTROL_LOOP, &wake->job);
}

/* ---- one mirror ---- */

static void disconnect(struct mirror *mirror)
{
    sync_disconnect(mirror);
    for (size_t number = 0; number < countof(mirror->copiers); number++)
        if (mirror->copiers[number])
            copier_free(mirror->copiers[number]);
    verifier_close(mirror);
    mirror_names_close(mirror);
    recopies_close(mirror);
    cleanable_close(mirror);
    if (mirror->access)
        source_access_free(mirror->mirrors->runtime->env, mirror->access);
    mirror->access = NULL;
}

static void mirror_free(struct mirror *mirror)
{
    list_each_safe(&mirror->copies, link)
        copy_free(copy_in_mirror(link));
    disconnect(mirror);
    sync_free(mirror);
    map_remove_str(&mirror->mirrors->by_name, str_of(mirror->name));
    buf_free(&mirror->connection);
    mem_free(mirror->name);
    mem_free(mirror);
}

/* true: they differ from those that it has connected with. */
static bool take_connection_settings(struct mirror *mirror, const struct config_set *set)
{
    struct buf text = {0};
    for (size_t i = 0; i < mirror_option_count; i++) {
        const char *value = mirror_options[i].connection ? mirror_setting(set, mirror_options[i].name) : NULL;
        if (value)
            buf_printf(&text, "%zu %zu %s", i, strlen(value), value);
    }
    bool same = str_eq((struct str){(char *)text.data, (int32_t)text.size},
                       (struct str){(char *)mirror->connection.data, (int32_t)mirror->connection.size});
    buf_free(&mirror->connection);
    mirror->connection = text;
    return !same;
}

static void mirror_configure(struct mirror *mirror, const struct config_set *set)
{
    struct env *env = mirror->mirrors->runtime->env;
    bool paused = mirror_state(set) == MIRROR_PAUSED, restart = mirror->paused && !paused;
    int64_t rate = mirror_setting_int(set, "mirror.replication.throttled.rate");
    mirror->paused = paused;
    mirror->may_truncate = mirror_setting_bool(set, "mirror.unclean.leader.election.enable");
    mirror->fetch_bytes = mirror_setting_int(set, "fetch.max.bytes");
    if (rate != mirror->rate_limit && rate > 0)
        shared_rate_set(&mirror->rate, &(struct shared_rate_limit){(double)rate, 0.25, SOURCE_FRAME_MAX},
                        env_now(env));
    mirror->rate_limit = rate;
    if (take_connection_settings(mirror, set)) {
        disconnect(mirror);
        mirror->access = source_access_new(env, set);
        restart = true;
    }
    cleanable_configure(mirror, set);
    list_each(&mirror->copies, link) {
        struct mirror_copy *copy = copy_in_mirror(link);
        if (restart)
            copy_restart(copy);
    }
}

static struct mirror *mirror_new(struct mirrors *mirrors, const struct config_set *set)
{
    struct mirror *mirror = mem_zalloc(sizeof *mirror);
    mirror->mirrors = mirrors;
    mirror->name = mem_copy_text(set->name, strlen(set->name));
    mirror->id = mirror_id(set);
    list_init(&mirror->copies);
    map_put_str(&mirrors->by_name, str_of(set->name), mirror);
    return mirror;
}

/* ---- a pass ---- */

static bool needs_copy(const struct partition *partition)
{
    return partition->role == PARTITION_LEADER && partition->mirror.phase != PHASE_LOCAL;
}

static void review_topic(struct mirror *mirror, const struct topic *topic)
{
    struct mirrored_topic mirrored = image_mirrored_topic(mirror->mirrors->view->image, str_of(topic->name));
    for (int32_t i = 0; !mirrored.promoted_epoch && i < topic->partition_count; i++) {
        struct partition *partition = replicas_peek(mirror->mirrors->replicas, topic->id, i);
        int64_t stale_end = stale_note_parse(str_of(mirrored_note(&mirrored, NOTE_STALE, i))).end;
        if (partition && stale_end)
            recopy_begin(mirror, partition);
        if (!partition || !needs_copy(partition))
            continue;
        if (!partition->mirror.copy)
            copy_create(mirror, partition);
        struct mirror_copy *copy = partition->mirror.copy;
        bool failed = mirrored_note(&mirrored, NOTE_FAILED, i) != NULL;
        if (copy->failed && !failed)
            copy_restart(copy);
        copy->failed = failed;
        copy->stale_end = stale_end;
    }
}

static void review_mirrors(struct mirrors *mirrors)
{
    const struct image *image = mirrors->view->image;
    const struct config_set *set;
    const struct topic *topic;
    struct mirror *mirror;
    for (size_t at = 0; map_next(&mirrors->by_name, &at, &mirror);) {
        set = image_mirror(image, str_of(mirror->name));
        if (!set || !uuid_eq(mirror_id(set), mirror->id))
            mirror_free(mirror);
    }
    for (size_t at = 0; (set = image_next_mirror(image, &at));) {
        mirror = map_get_str(&mirrors->by_name, str_of(set->name));
        mirror = mirror ? mirror : mirror_new(mirrors, set);
        mirror_configure(mirror, set);
        sync_review(mirror, set);
        for (size_t next = 0; (topic = image_next_mirrored(image, str_of(set->name), &next));)
            review_topic(mirror, topic);
    }
}

static void on_timer(struct timer *timer)
{
    struct mirrors *mirrors = container_of(timer, struct mirrors, timer);
    if (loops_defer_timer(mirrors->loops, ALL_LOOPS, timer))
        return;
    replicas_pause_all(mirrors->replicas);
    if (mirrors->stale)
        review_mirrors(mirrors);
    mirrors->stale = false;
    if (copies_do_tasks(mirrors))
        pass_by(mirrors, TASKS_MS);
}

void mirrors_refresh(struct mirrors *mirrors)
{
    if (!mirrors->runtime->published || (!mirrors->by_name.count && !mirrors->view->image->mirror_count))
        return;
    mirrors->stale = true;
    pass_by(mirrors, 0);
}

void mirrors_on_record(struct mirrors *mirrors, const struct meta_record *record)
{
    if (record->type == META_BROKER ||
        (record->type == META_CONFIG &&
         (record->config.type == RESOURCE_MIRROR || record->config.type == RESOURCE_MIRROR_TOPIC)))
        mirrors_refresh(mirrors);
}

void mirrors_on_role(struct mirrors *mirrors, struct partition *partition)
{
    struct mirror_copy *copy = partition->mirror.copy;
    if (copy && needs_copy(partition))
        copy_restart(copy);
    else if (copy)
        copy_free(copy);
    if (partition->mirror.phase != PHASE_LOCAL)
        mirrors_refresh(mirrors);
}

void mirrors_close(struct mirrors *mirrors)
{
    struct mirror *mirror;
    for (size_t at = 0; map_next(&mirrors->by_name, &at, &mirror);)
        mirror_free(mirror);
    map_free(&mirrors->by_name);
    timer_cancel(&mirrors->runtime->timers, &mirrors->timer);
}

void mirrors_check(const struct mirrors *mirrors)
{
    struct mirror *mirror;
    verify(mirrors->reports >= 0);
    for (size_t at = 0; map_next(&mirrors->by_name, &at, &mirror);) {
        sync_check(mirror);
        mirror_names_check(mirror);
        recopies_check(mirror);
    }
    for (size_t at = 0; map_next(&mirrors->by_name, &at, &mirror);)
        list_each(&mirror->copies, link) {
            const struct mirror_copy *copy = copy_in_mirror(link);
            verify(copy->partition->mirror.copy == copy);
            verify(needs_copy(copy->partition));
            verify(copy->copier == mirror->copiers[copy->partition->loop]);
            verify((copy->step == STEP_LOCATE) == !copy->lane);
            mirrored_check(copy->partition);
        }
}
