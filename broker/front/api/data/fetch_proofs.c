/*
 * fetch_proofs.c - an answer to Fetch that waits while helpers read its old records through
 * (storage/proof.h).
 *
 * The answer is complete by then, and its session has gone on. What does not pass is taken out of it: the
 * reader gets what stands in front of the damage, and an error when that is nothing. His connection is not
 * heard meanwhile, and answers take turns by the megabyte: nobody gets more of a disk by asking for more.
 *
 * OWNER: struct fetch_sessions. Nobody but fetch.c looks in here.
 */
#include "broker/front/api/data/fetch_read.h"

#include "broker/core/replica/ownership.h"
#include "broker/core/replica/replicas.h"
#include "broker/front/api/common/quotas.h"
#include "storage/proof.h"

enum { TURN_BYTES = 1024 * 1024 };

struct proved { /* One partition's records. */
    struct proof proof;
    struct uuid topic_id;
    const struct log_dir *dir;
    struct fetch_response_partition *out;
};

struct fetch_proofs {
    struct job job;   /* First. */
    struct list link; /* In sessions->proofs. */
    struct fetch_api *api;
    struct request *request; /* NULL: answered. */
    const struct fetch_response *response;
    VEC(struct proved) parts;
    size_t done;               /* So many of them. */
    struct fetch_proofs *next; /* Of the same connection: it begins when this one has ended. */
};

static void refuse(struct fetch_response_partition *out, int16_t error)
{
    file_unref(out->records.file);
    out->records = (struct records){.size = 0};
    out->error_code = error;
}

void fetch_proofs_add(struct fetch_proofs **proofs, struct part *read, struct fetch_response_partition *out)
{
    const struct slot *slot = read->slot;
    struct fetch_api *api = slot->session->api;
    const struct partition *partition = replicas_peek(api->replicas, slot->topic_id, slot->index);
    if (!partition || !partition->log) { /* Its disk has failed while another one was read. */
        refuse(out, KE_KAFKA_STORAGE_ERROR);
        return;
    }
    if (!*proofs)
        *proofs = mem_zalloc(sizeof **proofs);
    struct proved part = {.topic_id = slot->topic_id, .dir = partition->dir, .out = out};
    if (read->proof)
        part.proof = *read->proof;
    else
        proof_begin(&part.proof, partition->log, slot->offset, &read->read.slice);
    mem_free(read->proof);
    read->proof = NULL;
    (*proofs)->api = api;
    vec_push(&(*proofs)->parts, part);
}

static void work(struct job *job)
{
    struct fetch_proofs *proofs = (struct fetch_proofs *)(void *)job;
    struct proved *parts = proofs->parts.items;
    const struct log_dir *dir = parts[proofs->done].dir;
    for (int64_t bytes = TURN_BYTES;
         bytes > 0 && proofs->done < proofs->parts.count && parts[proofs->done].dir == dir;)
        proofs->done += !proof_work(&parts[proofs->done].proof, &bytes);
}

static void go_on(struct fetch_proofs *proofs)
{
    /* One for each disk, and not that of its flushes: they take their time, and writers wait for them. */
    proofs->job.lane = proofs->parts.items[proofs->done].dir->path;
    proofs->api->runtime->env->ops->submit(proofs->api->runtime->env, &proofs->job);
}

static void take_out_damage(struct fetch_api *api, const struct proved *part)
{
    const struct proof *proof = &part->proof;
    struct partition *partition = replicas_peek(api->replicas, part->topic_id, part->out->partition_index);
    bool is_there = partition && partition->log && partition->dir == part->dir;
    int16_t error = is_there ? partition_proof_error(partition, proof->err) : KE_KAFKA_STORAGE_ERROR;
    if (is_there)
        partition_post_failed_proof(api->common->loop, partition, proof);
    if (proof->good > proof->first)
        part->out->records.size = (int32_t)(proof->good - proof->first);
    else
        refuse(part->out, error);
}

/* The response keeps what has passed, and the client's quota is charged for no more. */
static void keep_passed(const struct fetch_proofs *proofs, const struct proved *part)
{
    struct fetch_api *api = proofs->api;
    struct records *records = &part->out->records;
    int32_t charged = records->size;
    if (part->proof.err)
        take_out_damage(api, part);
    else
        records->size = (int32_t)(part->proof.end - part->proof.first);

    const struct partition *partition =
        replicas_peek(api->replicas, part->topic_id, part->out->partition_index);
    if (partition)
        traffic_count(&partition->traffic->bytes_out, (uint64_t)records->size);
    if (api->has_rack)
        fetch_count_for_rack(api, proofs->request, records->size);
    if (records->size < charged && proofs->request->conn)
        throttle(api->common, proofs->request, QUOTA_FETCH, records->size - charged);
}

static void answer(struct fetch_proofs *proofs)
{
    struct conn *conn = proofs->request->conn;
    list_unlink(&proofs->link);
    request_reply(proofs->request, proofs->response);
    proofs->request = NULL;
    if (conn && conn->stream.socket)
        conn_release(conn);
}

static void end_parts(struct fetch_proofs *proofs)
{
    for (size_t i = 0; i < proofs->parts.count; i++) {
        if (proofs->request)
            keep_passed(proofs, &proofs->parts.items[i]);
        proof_free(&proofs->parts.items[i].proof);
    }
    vec_free(&proofs->parts);
}

static void done(struct job *job)
{
    struct fetch_proofs *proofs = (struct fetch_proofs *)(void *)job;
    if (proofs->request && proofs->request->conn && proofs->done < proofs->parts.count) {
        go_on(proofs);
        return;
    }
    end_parts(proofs);
    if (proofs->request)
        answer(proofs);
    if (proofs->next && proofs->next->request && proofs->next->request->conn)
        go_on(proofs->next);
    else if (proofs->next)
        done(&proofs->next->job);
    mem_free(proofs);
}

/* A client can have many requests waiting before the first one is held. NULL: none has come so far. */
static struct fetch_proofs *last_of(struct list *all, const struct conn *conn)
{
    for (struct list *link = all->prev; conn->holds && link != all; link = link->prev)
        if (container_of(link, struct fetch_proofs, link)->request->conn == conn)
            return container_of(link, struct fetch_proofs, link);
    return NULL;
}

static size_t memory_of(const struct fetch_proofs *proofs)
{
    size_t bytes = proofs->parts.count * sizeof(struct proved);
    for (size_t i = 0; i < proofs->parts.count; i++)
        bytes += proofs->parts.items[i].proof.epochs.list.count * sizeof(struct epoch_start);
    return bytes;
}

/* Then it need not wait for a helper, behind those who really need the disk. */
static bool is_light(const struct fetch_proofs *proofs)
{
    const struct proved *part = proofs->parts.items;
    return proofs->parts.count == 1 && part->dir->disk->may_wait && proof_is_light(&part->proof);
}

void fetch_proofs_begin(struct fetch_proofs *proofs, struct request *request,
                        const struct fetch_response *response)
{
    struct fetch_proofs *before = last_of(&proofs->api->sessions->proofs, request->conn);
    proofs->job = (struct job){.work = work, .done = done};
    proofs->request = request;
    proofs->response = response;
    if (!before && is_light(proofs)) {
        work(&proofs->job);
        verify(proofs->done == 1);
        end_parts(proofs);
        mem_free(proofs);
        request_reply(request, response);
        return;
    }
    list_push(&proofs->api->sessions->proofs, &proofs->link);
    timer_cancel(&proofs->api->runtime->timers, &request->timer);
    request->apart_bytes = memory_of(proofs);
    request_count(request);
    conn_hold(request->conn);
    if (before)
        before->next = proofs;
    else
        go_on(proofs);
}

/* Each ends when its helper comes back, or that of the one before it. */
void fetch_proofs_free(struct fetch_api *api)
{
    list_each_safe(&api->sessions->proofs, link)
        answer(container_of(link, struct fetch_proofs, link));
}
