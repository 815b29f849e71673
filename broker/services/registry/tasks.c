/* tasks.c - the steps of calls, with their limits, jobs and timeouts; see parts.h. */
#include "broker/services/registry/parts.h"

#include "common/job_lanes.h"
#include "common/marks.h"

#include <stdio.h>

/* ---- the end of a task ---- */

static bool is_lent(const struct registry_task *task)
{
    return task->phase == TASK_WORKING || task->phase == TASK_FORWARDED;
}

static void task_free(struct registry_task *task)
{
    struct registry *registry = task->registry;

    list_unlink(&task->link);
    if (registry && task->size) {
        registry->call_count--;
        registry->call_bytes -= task->size;
    }

    if (task->call)
        registry_call_free(task->call);
    buf_free(&task->subject);
    mem_free(task);
}

/* The callback comes between this and task_release(), since it may submit or cancel other tasks. */
static void task_end(struct registry_task *task)
{
    struct registry *registry = task->registry;
    verify(!task->has_ended);

    task->has_ended = true;
    timer_cancel(&registry->parts.runtime->timers, &task->timer);
    if (!is_lent(task))
        list_unlink(&task->link);

    if (registry->decider == task) {
        registry->decider = NULL;
        registry_wake_at(registry, registry_now(registry));
    }
}

static void task_release(struct registry_task *task)
{
    if (!is_lent(task))
        task_free(task);
}

/* A forwarded call counts on the broker that has received it from the client. */
static void count_call(const struct registry_task *task, const struct registry_response *response)
{
    enum { FIRST_CLIENT_ERROR = 400, FIRST_SERVER_ERROR = 500 };
    if (!response || task->is_forwarded || str_is(registry_call_request(task->call)->method, REGISTRY_REPAIR))
        return;

    enum registry_result result = REGISTRY_SUCCESS;
    if (response->status >= FIRST_SERVER_ERROR)
        result = REGISTRY_SERVER_ERROR;
    else if (response->status >= FIRST_CLIENT_ERROR)
        result = REGISTRY_CLIENT_ERROR;
    task->registry->calls[result]++;
}

static void finish(struct registry_task *task, struct registry_outcome outcome)
{
    count_call(task, outcome.response);
    outcome.offset = task->end_offset;
    if (task->may_have_written)
        outcome.change = task->change;
    outcome.subject = (struct str){(const char *)task->subject.data, (int32_t)task->subject.size};

    task_end(task);
    task->done(task->context, &outcome);
    task_release(task);
}

static void finish_catch_up(struct registry_task *task, bool is_current)
{
    task_end(task);
    task->on_current(task->context, is_current);
    task_release(task);
}

void task_respond(struct registry_task *task)
{
    finish(task, (struct registry_outcome){.response = registry_call_response(task->call)});
}

/* The call's own response is not used, because a job may be writing it. */
void task_fail(struct registry_task *task, enum registry_error error, const char *format, ...)
{
    struct registry_response response = {0};
    char text[2 * REGISTRY_REASON_SIZE];
    va_list args;

    if (!task->call) {
        finish_catch_up(task, false);
        return;
    }

    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);

    registry_response_fail(&response, (int)error, "%s%s", text,
                           task->may_have_written ? " The change may have taken effect." : "");
    finish(task, (struct registry_outcome){.response = &response});
    buf_free(&response.body);
}

void task_redirect(struct registry_task *task)
{
    verify(task->is_forwarded);
    finish(task, (struct registry_outcome){.is_not_leader = true});
}

void registry_cancel(struct registry_task *task)
{
    mark_reached("schemas", "a registry request is cancelled");
    task_end(task);
    task_release(task);
}

/* ---- timeouts ---- */

static const char *what_is_awaited(const struct registry_task *task)
{
    const struct registry *registry = task->registry;

    switch (task->phase) {
    case TASK_BEHIND:
        if (!registry->parts.runtime->published)
            return "this broker to start";
        return task->target < 0 && registry->rounds.phase == ROUND_METADATA
                   ? "a majority of the controllers"
                   : "the latest records of " REGISTRY_TOPIC;
    case TASK_AWAITS_JOB:
    case TASK_WORKING: return "schemas to be parsed and compared";
    case TASK_QUEUED:
        if (!registry_has_topic(registry))
            return "the creation of " REGISTRY_TOPIC;
        return registry->decider ? "earlier changes"
                                 : "the leader of " REGISTRY_TOPIC " and enough in-sync replicas";
    case TASK_APPENDED: return "the in-sync replicas of " REGISTRY_TOPIC;
    default: return "the leader of " REGISTRY_TOPIC;
    }
}

static void on_timeout(struct timer *timer)
{
    struct registry_task *task = container_of(timer, struct registry_task, timer);
    const struct registry *registry = task->registry;

    if (task->phase == TASK_REPLICATING) {
        mark_reached("schemas", "a committed schema change times out before it is read back");
        task_respond(task);
        return;
    }

    if (loading_holds_up(task)) {
        loading_refuse(task);
        return;
    }

    task->may_have_written |= task->phase == TASK_FORWARDED && task->is_sent;
    mark_if(task->may_have_written, "schemas", "a schema change times out with an unknown outcome");
    if (registry_has_topic(registry) && registry->topic.leader < 0)
        task_fail(task, REGISTRY_NO_LEADER,
                  "The topic " REGISTRY_TOPIC " has no leader. Start the brokers that have its replicas.");
    else
        task_fail(task, REGISTRY_TIMED_OUT, "The operation timed out on broker %d while waiting for %s.%s%s",
                  registry->parts.runtime->id, what_is_awaited(task), registry->obstacle[0] ? " " : "",
                  registry->obstacle);
}

/* ---- waiting ---- */

void task_move(struct registry_task *task, enum task_phase phase)
{
    verify(!task->has_ended);

    list_unlink(&task->link);
    task->phase = phase;
    if (phase != TASK_STEPPING)
        list_push(&task->registry->tasks[phase], &task->link);
}

static size_t size_of_request(const struct registry_request *request)
{
    const struct str texts[] = {request->method, request->path, request->query, request->body};
    size_t size = sizeof(struct registry_task);

    for (size_t i = 0; i < countof(texts); i++)
        size += texts[i].size > 0 ? (size_t)texts[i].size : 0;
    return size;
}

/* A call that never waits costs no timer, and is answered however many others wait. false: it has ended. */
static bool may_wait(struct registry_task *task)
{
    struct registry *registry = task->registry;
    if (task->size)
        return true;

    size_t size = size_of_request(registry_call_request(task->call));
    if (registry->call_count >= REGISTRY_CALLS_MAX || registry->call_bytes + size > REGISTRY_CALL_BYTES_MAX) {
        task_fail(task, REGISTRY_BUSY, "Too many calls are waiting on broker %d. Try again later.",
                  registry->parts.runtime->id);
        return false;
    }

    task->size = size;
    registry->call_count++;
    registry->call_bytes += size;
    timer_set(&registry->parts.runtime->timers, &task->timer, task->deadline_ms);
    return true;
}

bool task_take_back(struct registry_task *task)
{
    verify(is_lent(task));
    if (task->has_ended) {
        mark_reached("schemas", "a registry request has ended before its job or forwarding");
        task_free(task);
        return false;
    }

    verify(task->registry != NULL);
    task_move(task, TASK_STEPPING);
    return true;
}

bool task_is_current(const struct registry_task *task)
{
    return task->current_generation == task->registry->follower.generation;
}

/* A second DELETE would fail, or with the version `latest` delete another one. */
bool task_is_repeatable(const struct registry_task *task)
{
    return !str_is(registry_call_request(task->call)->method, "DELETE");
}

void task_restart(struct registry_task *task)
{
    struct registry_call *old = task->call;

    task->call = registry_call_new(registry_call_request(old));
    registry_call_free(old);
}

/* ---- jobs ---- */

static void work(struct job *job)
{
    registry_call_work(container_of(job, struct registry_task, job)->call);
}

static void on_worked(struct job *job)
{
    struct registry_task *task = container_of(job, struct registry_task, job);

    if (task->registry)
        task->registry->job_count--;
    if (task_take_back(task))
        task_step(task);
}

/* A call that has to wait gives up what it has collected for the job, which can be large. */
static void start_job(struct registry_task *task)
{
    struct registry *registry = task->registry;
    struct env *env = registry->parts.runtime->env;

    if (registry->job_count >= REGISTRY_JOBS_MAX + (registry->decider == task)) {
        if (registry->decider != task)
            task_restart(task);
        task_move(task, TASK_AWAITS_JOB);
        return;
    }

    registry->job_count++;
    task_move(task, TASK_WORKING);
    task->job = (struct job){.work = work, .done = on_worked, .lane = &job_lane_low};
    env->ops->submit(env, &task->job);
}

void registry_tasks_settle(struct registry *registry)
{
    struct registry_task *task = registry->decider;

    if (task && task->phase == TASK_AWAITS_JOB)
        start_job(task);
    while (registry->job_count < REGISTRY_JOBS_MAX && (task = registry_first(registry, TASK_AWAITS_JOB)))
        task_step(task);
}

/* ---- steps ---- */

static bool is_enabled(const struct registry *registry)
{
    return registry->has_listener || registry->topic.is_managed;
}

/* The metadata may be stale, so a call is refused only after a catch-up. */
static void refuse_unserved(struct registry_task *task)
{
    const struct registry *registry = task->registry;

    if (!task_is_current(task)) {
        if (may_wait(task))
            catch_up_await(task);
    } else if (!is_enabled(registry)) {
        task_fail(task, REGISTRY_NOT_ENABLED,
                  "The schema registry is not enabled on broker %d. Set schema.registry.listeners there.",
                  registry->parts.runtime->id);
    } else {
        task_fail(task, REGISTRY_STORE_FAILED,
                  "The topic " REGISTRY_TOPIC
                  " has %d partitions, and the registry needs exactly one. Delete "
                  "the topic; the registry creates it at the first change.",
                  registry->topic.partition_count);
    }
}

/* The names outlive the call, which may be restarted or lent to a job when the task ends. */
static void note_change(struct registry_task *task)
{
    struct str subject = STR_NULL;

    task->change = registry_call_change(task->call, &subject);
    task->subject.size = 0;
    if (subject.size > 0)
        buf_put(&task->subject, subject.data, (size_t)subject.size);
}

static void queue_change(struct registry_task *task)
{
    struct registry *registry = task->registry;

    note_change(task);
    if (registry->decider == task)
        registry->decider = NULL;
    task_move(task, TASK_QUEUED);
    registry_wake_at(registry, registry_now(registry));
}

/* Only the call that decides can leave a gap, so the others draw no number. */
static struct id_gap gap_for(const struct registry_task *task)
{
    const struct registry *registry = task->registry;
    struct env *env = registry->parts.runtime->env;
    struct id_gap gap = registry->topic.gap;

    if (registry->decider == task && (gap.promoted_epoch || gap.fork))
        env->ops->random(env, &gap.random, sizeof gap.random);
    return gap;
}

static void step_call(struct registry_task *task)
{
    struct registry *registry = task->registry;
    const char *level = broker_setting(&registry->parts.view->settings, "schema.compatibility.level");
    const struct registry_moment moment = {.state = registry->follower.state,
                                           .is_current = task_is_current(task),
                                           .may_decide = registry->decider == task && task_is_current(task) &&
                                                         lead_may_decide(registry),
                                           .gap = gap_for(task),
                                           .default_level = str_of(level),
                                           .why_read_only = registry_why_read_only(registry),
                                           .wall_ms = env_wall(registry->parts.runtime->env)};

    enum registry_step step = registry_call_step(task->call, &moment);
    verify(implies(step == REGISTRY_CATCH_UP, !moment.is_current));
    verify(implies(step == REGISTRY_DECIDE, !moment.may_decide));
    verify(implies(step == REGISTRY_APPEND || step == REGISTRY_APPEND_PART, moment.may_decide));
    if (step != REGISTRY_RESPOND && !may_wait(task))
        return;

    switch (step) {
    case REGISTRY_RESPOND: task_respond(task); break;
    case REGISTRY_CATCH_UP: catch_up_await(task); break;
    case REGISTRY_WORK: start_job(task); break;
    case REGISTRY_DECIDE: queue_change(task); break;
    case REGISTRY_APPEND:
    case REGISTRY_APPEND_PART: lead_append(task, step == REGISTRY_APPEND_PART); break;
    }
}

void task_step(struct registry_task *task)
{
    const struct registry *registry = task->registry;
    bool has_many_partitions = registry->topic.partition_count > 1;

    task_move(task, TASK_STEPPING);
    if (!task->call)
        finish_catch_up(task, !has_many_partitions);
    else if (registry->is_closed)
        task_fail(task, REGISTRY_BUSY, "Broker %d is shutting down.", registry->parts.runtime->id);
    else if (!is_enabled(registry) || has_many_partitions)
        refuse_unserved(task);
    else
        step_call(task);
}

/* ---- new tasks ---- */

static struct registry_task *task_new(struct registry *registry, int64_t timeout_ms)
{
    struct registry_task *task = mem_zalloc(sizeof *task);

    task->registry = registry;
    task->deadline_ms = registry_now(registry) + timeout_ms;
    task->timer.fire = on_timeout;
    task->end_offset = -1;
    return task;
}

struct first_step {
    const struct registry_submission *submission;
    bool is_done;
};

static void on_done_at_once(void *context, const struct registry_outcome *outcome)
{
    struct first_step *first = context;

    first->is_done = true;
    first->submission->done(first->submission->context, outcome);
}

struct registry_task *registry_submit_as(struct registry *registry,
                                         const struct registry_submission *submission)
{
    int64_t timeout_ms = submission->timeout_ms;
    struct first_step first = {submission, false};
    struct registry_task *task = task_new(
        registry, timeout_ms > 0 && timeout_ms < REGISTRY_TIMEOUT_MS ? timeout_ms : REGISTRY_TIMEOUT_MS);

    task->call = registry_call_new(submission->request);
    task->is_forwarded = submission->is_forwarded;
    task->topic_id = submission->topic_id;
    task->done = on_done_at_once;
    task->context = &first;
    task_step(task);
    if (first.is_done)
        return NULL;

    task->done = submission->done;
    task->context = submission->context;
    return task;
}

struct registry_task *registry_submit(struct registry *registry, const struct registry_request *request,
                                      registry_done *done, void *context)
{
    return registry_submit_as(
        registry, &(struct registry_submission){.request = request, .done = done, .context = context});
}

struct registry_task *registry_catch_up(struct registry *registry,
                                        void (*done)(void *context, bool is_current), void *context)
{
    struct registry_task *task = task_new(registry, REGISTRY_TIMEOUT_MS);

    if (!registry->is_wanted)
        registry->metadata_offset = -1;
    registry->is_wanted = true;

    task->on_current = done;
    task->context = context;
    timer_set(&registry->parts.runtime->timers, &task->timer, task->deadline_ms);
    catch_up_await(task);
    return task;
}

/* ---- the end of the node ---- */

static struct registry_task *first_owned(const struct list *list)
{
    list_each(list, link) {
        struct registry_task *task = container_of(link, struct registry_task, link);
        if (!task->has_ended)
            return task;
    }
    return NULL;
}

/* A callback may ask for another catch-up, which is left to registry_tasks_free(). */
void registry_tasks_close(struct registry *registry)
{
    for (int phase = 0; phase < TASK_PHASES; phase++) {
        struct registry_task *task;
        size_t count = 0;

        list_each(&registry->tasks[phase], link)
            count++;
        while (count-- > 0 && (task = first_owned(&registry->tasks[phase])))
            task_fail(task, REGISTRY_BUSY, "Broker %d is shutting down.", registry->parts.runtime->id);
    }
}

void registry_tasks_free(struct registry *registry)
{
    struct registry_task *task;

    while ((task = registry_first(registry, TASK_BEHIND)))
        registry_cancel(task);
    while ((task = registry_first(registry, TASK_WORKING))) {
        list_unlink(&task->link);
        task->registry = NULL;
    }
}
