/*
 * schema_job.h - decodes or encodes a call's records in a job, and gets the schemas that this needs.
 *
 *     IDLE --> WORKING --> IDLE                   the work is done, or its slice is used up
 *                 \------> WANTING --> WORKING    the registry was asked for a schema
 *
 * The owner's step calls schema_job_continue() with itself as the next step, until the job is idle and the
 * owner has no work left. Everything that work() touches belongs to the job, because the call may end while
 * it runs.
 *
 * OWNER: a call, until schema_job_release(). THREAD: the control loop, except for work().
 */
#ifndef BROKER_HTTP_ROUTES_SCHEMA_JOB_H
#define BROKER_HTTP_ROUTES_SCHEMA_JOB_H

#include "broker/base/schema/schema_cache.h"
#include "broker/front/http/rest.h"
#include "common/env.h"

enum schema_job_state { SCHEMA_JOB_IDLE, SCHEMA_JOB_WORKING, SCHEMA_JOB_WANTING };

/* What ends the call. Anything else reaches work() as the reason why a schema is missing. */
enum schema_job_needs {
    SCHEMA_JOB_NEEDS_NOTHING,
    SCHEMA_JOB_NEEDS_ANSWERS, /* A failure that a later call may not have. */
    SCHEMA_JOB_NEEDS_SCHEMAS, /* Any failure. */
};

struct schema_job {
    /* Set by the owner: */
    bool (*work)(struct schema_job *job); /* It returns true when the cache wants a schema. */
    void (*destroy)(struct schema_job *job);
    enum schema_job_needs needs;

    /* For work(): */
    struct schema_cache *cache;
    struct schema_result result;
    size_t spent; /* Bytes that it has read and written in this slice. */

    enum schema_job_state state;

    /* Private. */
    struct job job;
    struct rest_call *call; /* NULL: it has ended. */
    const struct rest_answer *answer;
    bool wants, has_response;
    int status;
    struct buf body;
    const char *why_unreachable; /* Not NULL: the registry is not asked again. */
};

void schema_job_continue(struct rest_call *call, struct schema_job *job, rest_step *next);

/* For work(). It adds the cost of one record, and returns whether the slice has room for another. */
bool schema_job_spend(struct schema_job *job, size_t bytes);

/* Forgets the schemas, and the failures to get them. The job must not be working. */
void schema_job_forget(struct schema_job *job);

/* destroy() is called at once, or when the work has ended. */
void schema_job_release(struct schema_job *job);

#endif
