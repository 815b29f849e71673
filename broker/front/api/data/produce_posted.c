/*
 * produce_posted.c - a batch for a partition that another event loop owns; see producing.h.
 *
 * The connection's loop posts the batch to the owner, without copying it. The owner verifies its transaction,
 * appends it, waits for the replicas, and posts it back. In between the owner alone uses the struct produced
 * and its result, and reads of the request only what never changes.
 *
 *     posted --> with the owner --appended and replicated, or rejected--> posted back
 *                     ^-- a timeout is posted behind it, and comes back as well
 *
 * Messages between two loops keep their order, and a connection changes loops only when nothing is in flight:
 * so batches are appended in the order in which the client sent them.
 */
#include "broker/front/api/data/producing.h"

#include "broker/core/replica/ownership.h"
#include "broker/front/api/data/produce_append.h"
#include "common/bugs.h"

/* ---- on the connection's loop, afterwards ---- */

static void on_result(struct job *job)
{
    struct posted_batch *posted = container_of(job, struct posted_batch, job);
    struct producing *producing = posted->produced->producing;
    struct request *request = producing->request;
    verify(!posted->is_back && posted->waits == 0);
    posted->is_back = true;
    if (posted->rejected)
        produced_explain(&request->arena, posted->rejected, posted->produced->result);
    mem_free(posted->rejected);
    produced_greet(producing_api(producing), request->conn, posted->newcomer);
    if (request->conn && posted->holds_close)
        conn_written(request->conn);
    producing->waiting--;
    producing_go_on(producing);
}

static void on_timeout_back(struct job *job)
{
    struct posted_batch *posted = container_of(job, struct posted_batch, timeout);
    struct producing *producing = posted->produced->producing;
    producing->waiting--;
    producing_go_on(producing);
}

/* ---- on the owner ---- */

void posted_batch_end_wait(struct produced *produced)
{
    struct posted_batch *posted = produced->posted;
    verify(posted->waits > 0);
    if (--posted->waits > 0)
        return;
    partition_unpin(produced_partition(produced), posted->pin);
    posted->job.done = on_result;
    loop_post(posted->owner->common->loop, posted->from, &posted->job);
}

static void on_batch(struct job *job)
{
    struct posted_batch *posted = container_of(job, struct posted_batch, job);
    struct produced *produced = posted->produced;
    struct partition *partition = produced_partition(produced);
    posted->waits = 1;
    if (posted->error)
        produced_refuse(posted->owner, produced, posted->error);
    else if (partition)
        produced_verify_and_append(produced, partition);
    else
        produced->result->error_code = KE_NOT_LEADER_OR_FOLLOWER;
    posted_batch_end_wait(produced);
}

static void on_timeout(struct job *job)
{
    struct posted_batch *posted = container_of(job, struct posted_batch, timeout);
    struct loop *loop = posted->owner->common->loop;
    if (produced_time_out(posted->produced))
        posted_batch_end_wait(posted->produced);
    job->done = on_timeout_back;
    loop_post(loop, posted->from, job);
}

/* ---- on the connection's loop, before ---- */

static void on_detour(struct job *job) /* For BUG_POST_OVERTAKES. */
{
    const struct posted_batch *posted = container_of(job, struct posted_batch, job);
    const struct loop *owner = posted->owner->common->loop;
    job->done = on_batch;
    loop_post(owner->loops->at[posted->from], owner->number, job);
}

void produced_post(struct produced *produced, struct partition *partition, int16_t error)
{
    struct producing *producing = produced->producing;
    struct request *request = producing->request;
    struct loop *loop = producing_api(producing)->common->loop;
    struct posted_batch *posted = arena_alloc(&request->arena, sizeof *posted);
    verify(!produced->posted && partition->loop != loop->number);
    *posted = (struct posted_batch){.job = {.done = on_batch},
                                    .produced = produced,
                                    .owner = loop->loops->at[partition->loop]->api->families.produce,
                                    .from = loop->number,
                                    .pin = partition_pin(partition),
                                    .conn = request->conn ? request->conn->number : 0,
                                    .newcomer = -1,
                                    .error = error};
    /* A client that does not wait for replicas may leave at once: what it sent behind this still counts. */
    posted->holds_close = request->conn && ((const struct produce_request *)request->body)->acks != -1;
    if (posted->holds_close)
        request->conn->unwritten++;
    produced->posted = posted;
    producing->waiting++;
    if (has_bug(BUG_POST_OVERTAKES) && request->correlation_id % 2) {
        posted->job.done = on_detour;
        loop_post(loop, loop->number, &posted->job);
        return;
    }
    loop_post(loop, partition->loop, &posted->job);
}

void produced_post_timeout(struct produced *produced)
{
    struct posted_batch *posted = produced->posted;
    if (posted->is_back || posted->timed_out)
        return;
    posted->timed_out = true;
    posted->timeout.done = on_timeout;
    produced->producing->waiting++;
    loop_post(producing_api(produced->producing)->common->loop, posted->owner->common->loop->number,
              &posted->timeout);
}
