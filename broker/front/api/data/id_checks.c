/* id_checks.c - see id_checks.h. */
#include "broker/front/api/data/id_checks.h"

#include "broker/base/metadata/validation.h"
#include "broker/base/schema/schema.h"
#include "broker/services/registry/registry.h"
#include "broker/services/registry/state_ids.h"
#include "common/job_lanes.h"
#include "common/minmax.h"

enum {
    LOOKUPS_PER_ITERATION = 4096,
    CATCH_UP_INTERVAL_MS = 10,         /* So a flood of unknown ids costs the leader little. */
    NAMES_BYTES_MAX = 4 * 1024 * 1024, /* Of all record names that are remembered, and of one schema's. */
    NAMES_ENTRY_BYTES = 128,
};

struct name_job {
    struct job job;
    uint8_t guid[SCHEMA_GUID_SIZE];
    struct registry_sources *sources; /* NULL: no job is under way. */
    const struct schema_source *source;
    struct buf *result;
};

struct id_checks {
    struct runtime *runtime;
    struct loop *loop;
    struct registry *registry;
    bool is_used, is_closed;

    uint64_t generation; /* Atomic. */
    uint64_t seen_state, seen_removals;

    struct list ready, parsing, queued, catching_up; /* Questions, by their phase. */
    struct timer lookup_timer, catch_up_timer;
    int64_t catch_up_ms; /* The next one does not begin before this time. */
    int64_t lookups;     /* In this iteration. */

    struct map names; /* A GUID -> struct buf: its record names, each after its size. */
    size_t names_bytes;
    struct name_job name_job;
};

static struct id_question *first_of(const struct list *list)
{
    return list_empty(list) ? NULL : container_of(list->next, struct id_question, link);
}

static void move_to(struct list *list, struct id_question *question)
{
    list_unlink(&question->link);
    list_push(list, &question->link);
}

static void make_ready(struct id_question *question)
{
    struct id_checks *self = question->checks;

    move_to(&self->ready, question);
    if (!timer_is_set(&self->lookup_timer))
        timer_set(&self->runtime->timers, &self->lookup_timer, env_now(self->runtime->env));
}

/* The state may have been replaced by an empty one since the catch-up. */
static bool is_current(const struct id_checks *self, const struct id_question *question)
{
    return question->current_state == registry_generation(self->registry);
}

/* ---- answers ---- */

static void on_answer(struct job *job)
{
    struct id_question *question = container_of(job, struct id_question, message);

    question->done(question);
}

static void answer(struct id_question *question, enum id_verdict verdict)
{
    verify((verdict == ID_REGISTERED) == (question->accepted_count == question->count));
    verify(!question->catch_up);

    list_unlink(&question->link);
    question->verdict = verdict;
    question->message.done = on_answer;
    if (question->from == CONTROL_LOOP)
        question->done(question);
    else
        loop_post(question->checks->loop, question->from, &question->message);
}

/* ---- record names ---- */

static void forget_names(struct id_checks *self)
{
    struct buf *names;

    for (size_t at = 0; map_next(&self->names, &at, (void *)&names);) {
        buf_free(names);
        mem_free(names);
    }
    map_free(&self->names);
    self->names_bytes = 0;
}

static void add_name(void *context, struct str name)
{
    struct buf *names = context;

    if (names->size > NAMES_BYTES_MAX)
        return;
    buf_put_u32(names, (uint32_t)name.size);
    buf_put(names, name.data, (size_t)name.size);
}

/* A schema that cannot be parsed has no name. */
static void find_names(struct job *job)
{
    struct name_job *self = container_of(job, struct name_job, job);
    struct schema *schema = NULL;
    struct buf why = {0};

    self->result = mem_zalloc(sizeof *self->result);
    if (schema_parse(self->source, SCHEMA_STORED, &schema, &why) == OK) {
        schema_each_record_name(schema, add_name, self->result);
        schema_free(schema);
    }
    buf_free(&why);
}

static void on_names(struct job *job)
{
    struct id_checks *self = container_of(job, struct id_checks, name_job.job);
    struct buf *names = self->name_job.result;
    size_t bytes = NAMES_ENTRY_BYTES + names->cap;

    registry_sources_free(self->name_job.sources);
    self->name_job.sources = NULL;
    if (self->names_bytes + bytes > NAMES_BYTES_MAX)
        forget_names(self);
    self->names_bytes += bytes;
    verify(!map_put(&self->names, self->name_job.guid, SCHEMA_GUID_SIZE, names));

    while (first_of(&self->parsing))
        make_ready(first_of(&self->parsing));
}

/* One job runs at a time, and all that wait look again after it. false: a reference is missing. */
static bool await_names(struct id_checks *self, const struct registry_version *version)
{
    struct name_job *job = &self->name_job;
    struct buf why = {0};
    if (job->sources)
        return true;

    job->sources = registry_sources_new();
    job->source = registry_sources_add(job->sources, registry_state_of(self->registry), version, &why);
    buf_free(&why);
    if (!job->source) {
        registry_sources_free(job->sources);
        job->sources = NULL;
        return false;
    }

    memcpy(job->guid, version->schema->guid, SCHEMA_GUID_SIZE);
    job->job = (struct job){.work = find_names, .done = on_names, .lane = &job_lane_cpu};
    self->runtime->env->ops->submit(self->runtime->env, &job->job);
    return true;
}

/* ---- one id ---- */

enum finding { FOUND, NOT_FOUND, NEEDS_NAMES };

/* The subject is PREFIX-NAME, or NAME if the prefix is null. */
static bool has_id(struct id_checks *self, struct str prefix, struct str name, const struct schema_id *id)
{
    struct buf subject = {0};

    if (prefix.size >= 0)
        buf_printf(&subject, "%.*s-", STR_ARG(prefix));
    buf_put(&subject, name.data, (size_t)name.size);
    bool has = registry_state_has_id(registry_state_of(self->registry),
                                     (struct str){(const char *)subject.data, (int32_t)subject.size}, id);

    buf_free(&subject);
    self->lookups++;
    return has;
}

static enum finding look_up_by_names(struct id_checks *self, struct str prefix, const struct schema_id *id)
{
    const struct registry_version *version = registry_state_find_id(registry_state_of(self->registry), id);
    if (!version)
        return NOT_FOUND;

    const struct buf *names = map_get(&self->names, version->schema->guid, SCHEMA_GUID_SIZE);
    if (!names)
        return await_names(self, version) ? NEEDS_NAMES : NOT_FOUND;

    for (size_t at = 0; at < names->size;) {
        struct str name = {(const char *)names->data + at + sizeof(uint32_t),
                           (int32_t)get_be32(names->data + at)};
        if (has_id(self, prefix, name, id))
            return FOUND;
        at += sizeof(uint32_t) + (size_t)name.size;
    }
    return NOT_FOUND;
}

static enum finding look_up(struct id_checks *self, const struct id_question *question)
{
    const struct named_id *named = &question->ids[question->accepted_count];
    bool of_value = named->part == RECORD_VALUE;
    struct schema_id id;

    /* While the state loads, it may have a version and not yet its deletion. */
    self->lookups++;
    if (!registry_status_of(self->registry).is_loaded && !is_current(self, question))
        return NOT_FOUND;

    verify(schema_id_read(named_id_bytes(named), &id));
    switch (validation_strategy(question->validation, of_value)) {
    case STRATEGY_RECORD: return look_up_by_names(self, STR_NULL, &id);
    case STRATEGY_TOPIC_RECORD: return look_up_by_names(self, question->topic, &id);
    default:
        return has_id(self, question->topic, of_value ? STR("value") : STR("key"), &id) ? FOUND : NOT_FOUND;
    }
}

/* ---- questions ---- */

static void on_caught_up(void *context, bool has_succeeded)
{
    struct id_question *question = context;

    question->catch_up = NULL;
    question->current_state = has_succeeded ? registry_generation(question->checks->registry) : 0;
    if (has_succeeded)
        make_ready(question);
    else
        answer(question, ID_UNDECIDED);
}

/* The registry proves all of them by one round of requests. */
static void on_catch_up_timer(struct timer *timer)
{
    struct id_checks *self = container_of(timer, struct id_checks, catch_up_timer);
    struct id_question *question;

    self->catch_up_ms = env_now(self->runtime->env) + CATCH_UP_INTERVAL_MS;
    while ((question = first_of(&self->queued))) {
        move_to(&self->catching_up, question);
        question->catch_up = registry_catch_up(self->registry, on_caught_up, question);
    }
}

static void miss(struct id_checks *self, struct id_question *question)
{
    if (!question->current_state) {
        int64_t now = env_now(self->runtime->env);
        move_to(&self->queued, question);
        if (!timer_is_set(&self->catch_up_timer))
            timer_set(&self->runtime->timers, &self->catch_up_timer, max_of(self->catch_up_ms, now));
    } else if (!is_current(self, question)) {
        answer(question, ID_UNDECIDED);
    } else {
        answer(question,
               registry_status_of(self->registry).is_following ? ID_NOT_REGISTERED : ID_NO_REGISTRY);
    }
}

static void on_lookup_timer(struct timer *timer)
{
    struct id_checks *self = container_of(timer, struct id_checks, lookup_timer);
    struct id_question *question;

    self->lookups = 0;
    while (self->lookups < LOOKUPS_PER_ITERATION && (question = first_of(&self->ready))) {
        enum finding finding = look_up(self, question);

        if (finding == NEEDS_NAMES)
            move_to(&self->parsing, question);
        else if (finding == NOT_FOUND)
            miss(self, question);
        else if (++question->accepted_count == question->count)
            answer(question, ID_REGISTERED);
    }
    if (first_of(&self->ready))
        timer_set(&self->runtime->timers, timer, env_now(self->runtime->env) + 1);
}

static void on_question(struct job *job)
{
    struct id_question *question = container_of(job, struct id_question, message);
    struct id_checks *self = question->checks;

    if (self->is_closed) {
        answer(question, ID_UNDECIDED);
        return;
    }
    self->is_used = true;
    id_checks_settle(self);
    question->generation = self->generation;
    make_ready(question);
}

void id_checks_ask(struct id_checks *checks, struct loop *from, struct id_question *question)
{
    verify(question->count > 0);
    verify(question->accepted_count == 0);

    question->checks = checks;
    question->from = from->number;
    question->message.done = on_question;
    if (from->number != CONTROL_LOOP) {
        loop_post(from, CONTROL_LOOP, &question->message);
        return;
    }
    verify(!checks->is_closed); /* A question needs a connection, and those are closed first. */
    on_question(&question->message);
}

/* ---- the component ---- */

struct id_checks *id_checks_new(struct runtime *runtime, struct loop *loop, struct registry *registry)
{
    struct id_checks *self = mem_alloc(sizeof *self);

    *self = (struct id_checks){.runtime = runtime,
                               .loop = loop,
                               .registry = registry,
                               .lookup_timer.fire = on_lookup_timer,
                               .catch_up_timer.fire = on_catch_up_timer};
    list_init(&self->ready);
    list_init(&self->parsing);
    list_init(&self->queued);
    list_init(&self->catching_up);
    return self;
}

uint64_t id_checks_generation(const struct id_checks *checks)
{
    return __atomic_load_n(&checks->generation, __ATOMIC_RELAXED);
}

void id_checks_settle(struct id_checks *checks)
{
    if (!checks->is_used)
        return;

    uint64_t state = registry_generation(checks->registry);
    uint64_t removals = registry_state_removals(registry_state_of(checks->registry));
    if (state != checks->seen_state || removals != checks->seen_removals)
        __atomic_store_n(&checks->generation, checks->generation + 1, __ATOMIC_RELAXED);
    checks->seen_state = state;
    checks->seen_removals = removals;
}

void id_checks_close(struct id_checks *checks)
{
    const struct list *lists[] = {&checks->ready, &checks->parsing, &checks->queued, &checks->catching_up};
    struct id_question *question;

    checks->is_closed = true;
    timer_cancel(&checks->runtime->timers, &checks->lookup_timer);
    timer_cancel(&checks->runtime->timers, &checks->catch_up_timer);
    for (size_t i = 0; i < countof(lists); i++)
        while ((question = first_of(lists[i]))) {
            if (question->catch_up)
                registry_cancel(question->catch_up);
            question->catch_up = NULL;
            answer(question, ID_UNDECIDED);
        }
}

void id_checks_free(struct id_checks *checks)
{
    if (!checks)
        return;
    verify(!checks->name_job.sources);
    forget_names(checks);
    mem_free(checks);
}

void id_checks_check(const struct id_checks *checks)
{
    verify(implies(!list_empty(&checks->ready), timer_is_set(&checks->lookup_timer)));
    verify(implies(!list_empty(&checks->queued), timer_is_set(&checks->catch_up_timer)));
    verify(implies(!list_empty(&checks->parsing), checks->name_job.sources));
    list_each(&checks->catching_up, link)
        verify(container_of(link, struct id_question, link)->catch_up != NULL);
}
