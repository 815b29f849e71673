/* schema_job.c - see schema_job.h. */
#include "broker/front/http/routes/schema_job.h"

#include "broker/front/http/admin.h"
#include "broker/front/http/routes/registry_ask.h"
#include "common/job_lanes.h"
#include "messages.h"

enum { SLICE_BYTES = 1024 * 1024, RECORD_COST_BYTES = 256, SLICE_TIMEOUT_MS = 60000 };

/* ---- on the job's thread ---- */

static void run_slice(struct job *running)
{
    struct schema_job *job = container_of(running, struct schema_job, job);
    if (job->has_response)
        schema_cache_put(job->cache, job->status,
                         (struct str){(const char *)job->body.data, (int32_t)job->body.size});
    job->has_response = false;
    buf_free(&job->body);

    job->spent = 0;
    while ((job->wants = job->work(job)) && job->why_unreachable)
        schema_cache_put(job->cache, 0, str_of(job->why_unreachable));
}

bool schema_job_spend(struct schema_job *job, size_t bytes)
{
    job->spent += bytes + RECORD_COST_BYTES;
    return job->spent < SLICE_BYTES;
}

/* ---- on the control loop ---- */

static void destroy(struct schema_job *job)
{
    schema_job_forget(job);
    schema_result_free(&job->result);
    job->destroy(job);
}

static void on_slice(struct job *running)
{
    struct schema_job *job = container_of(running, struct schema_job, job);
    verify(job->state == SCHEMA_JOB_WORKING);
    job->state = job->wants ? SCHEMA_JOB_WANTING : SCHEMA_JOB_IDLE;

    if (job->call)
        rest_wake(job->call);
    else
        destroy(job);
}

static void take_answer(struct rest_call *call, struct schema_job *job)
{
    const struct schema_registry_response *response = job->answer->response;
    enum registry_reply reply = registry_reply_of(job->answer);
    bool may_pass = reply == REGISTRY_REPLY_FAILED || reply == REGISTRY_REPLY_MISSING;
    if ((job->needs == SCHEMA_JOB_NEEDS_SCHEMAS && reply != REGISTRY_REPLY_OK) ||
        (job->needs == SCHEMA_JOB_NEEDS_ANSWERS && may_pass))
        registry_fail(call, job->answer);

    if (reply == REGISTRY_REPLY_ABSENT) {
        job->why_unreachable = "The broker has no schema registry.";
    } else if (reply == REGISTRY_REPLY_MISSING) {
        job->why_unreachable = "The schema registry did not respond.";
    } else {
        job->has_response = true;
        job->status = response->status;
        buf_put(&job->body, response->body.data, response->body.size > 0 ? (size_t)response->body.size : 0);
    }

    job->answer = NULL;
    rest_forget_answers(call);
}

void schema_job_continue(struct rest_call *call, struct schema_job *job, rest_step *next)
{
    struct env *env = call->admin->runtime->env;
    if (job->state == SCHEMA_JOB_WORKING) {
        rest_fail(call, 504, "REQUEST_TIMED_OUT", "this node is too busy to apply the schemas; try again");
        return;
    }

    if (job->state == SCHEMA_JOB_WANTING && !job->answer) {
        call->timeout_ms = REST_TIMEOUT_MS;
        job->answer = registry_ask(call, "GET", schema_cache_wanted(job->cache), STR(""));
        rest_then(call, next);
        return;
    }

    if (job->answer)
        take_answer(call, job);
    if (call->ended)
        return;

    if (!job->cache)
        job->cache = schema_cache_new();
    job->call = call;
    job->state = SCHEMA_JOB_WORKING;
    job->job = (struct job){.work = run_slice, .done = on_slice, .lane = &job_lane_low};
    rest_then_after(call, SLICE_TIMEOUT_MS, next);
    env->ops->submit(env, &job->job);
}

void schema_job_forget(struct schema_job *job)
{
    verify(job->state != SCHEMA_JOB_WORKING);
    schema_cache_free(job->cache);
    buf_free(&job->body);

    job->cache = NULL;
    job->answer = NULL;
    job->why_unreachable = NULL;
    job->has_response = false;
    job->state = SCHEMA_JOB_IDLE;
}

void schema_job_release(struct schema_job *job)
{
    job->call = NULL;
    if (job->state != SCHEMA_JOB_WORKING)
        destroy(job);
}
