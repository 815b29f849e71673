/*
 * delete_records.c - DeleteRecords: the leader moves the start of its log, and answers when the logs of all
 * living replicas begin there too. Otherwise the next leader could show again what was deleted (KIP-107).
 */
#include "broker/core/replica/backed_up.h"
#include "broker/core/replica/replicas.h"
#include "broker/core/replica/tiered.h"
#include "broker/front/api/common/access.h"
#include "broker/front/api/common/leader_hint.h"
#include "broker/front/api/data/fetch_api.h"
#include "common/bugs.h"

struct deleting;

/* However short the request's timeout is, the checkpoints get this long. */
enum { CHECKPOINT_TIMEOUT_MS = 10000 };

struct deleted {            /* In one partition. */
    struct start_wait wait; /* First. */
    struct checkpoint_wait saving;
    struct deleting *deleting;
    struct partition *partition; /* Valid while `wait` is linked. */
    bool is_delayed;       /* Its start waits for the backup, and so moves after the first checkpoint. */
    bool needs_checkpoint; /* Its log begins within a segment. */
    int16_t save_error;
    struct delete_records_response_partition *result;
};

struct deleting { /* In the request's arena. */
    struct fetch_api *api;
    struct request *request;
    struct delete_records_response *response;
    int32_t waiting; /* And one more while partitions are still being added. */
    int32_t count;   /* Whoever may delete nothing shall not make us write to the disk. */
    struct deleted *list;
    bool is_overdue; /* The request's timeout has passed. */
};

static void end_one(struct deleting *deleting)
{
    if (--deleting->waiting > 0)
        return;

    for (int32_t i = 0; i < deleting->count; i++) {
        const struct deleted *deleted = &deleting->list[i];
        if (deleted->save_error) {
            deleted->result->error_code = deleted->save_error;
            deleted->result->low_watermark = -1;
        }
    }
    request_reply(deleting->request, deleting->response);
}

static void on_saved(struct checkpoint_wait *wait, enum err err)
{
    struct deleted *deleted = container_of(wait, struct deleted, saving);
    if (err && deleted->needs_checkpoint) {
        deleted->save_error = KE_KAFKA_STORAGE_ERROR;
        deleted->deleting->waiting -= deleted->wait.link.next != NULL;
        list_unlink(&deleted->wait.link);
    }
    end_one(deleted->deleting);
}

/* What was deleted must not come back with a restart. Whole segments can do without a checkpoint for that. */
static void write_down(struct deleted *deleted)
{
    struct partition *partition = deleted->partition;
    const struct plog *log = partition->log;
    deleted->needs_checkpoint = !log || log->start_offset > log->segments.items[0]->base;

    deleted->deleting->waiting += !checkpoint_is_awaited(&deleted->saving);
    checkpoint_await_start(partition, &deleted->saving);
}

static void on_started(struct start_wait *wait, int16_t error)
{
    struct deleted *deleted = (struct deleted *)(void *)wait;
    deleted->result->error_code = error;
    deleted->result->low_watermark = error ? -1 : partition_low_watermark(deleted->partition);
    if (deleted->is_delayed && !error)
        write_down(deleted);
    end_one(deleted->deleting);
}

static void on_timeout(struct timer *timer)
{
    struct deleting *deleting = container_of(timer, struct request, timer)->context;
    struct runtime *runtime = deleting->api->runtime;
    deleting->waiting++;
    for (int32_t i = 0; i < deleting->count; i++) {
        struct deleted *deleted = &deleting->list[i];
        if (deleting->is_overdue && checkpoint_is_awaited(&deleted->saving)) {
            list_unlink(&deleted->saving.link);
            deleted->save_error = KE_REQUEST_TIMED_OUT;
            end_one(deleting);
        }
        if (!deleted->wait.link.next)
            continue;
        list_unlink(&deleted->wait.link);
        deleted->result->error_code = KE_REQUEST_TIMED_OUT;
        end_one(deleting);
    }

    deleting->is_overdue = true;
    if (deleting->waiting > 1)
        timer_set(&runtime->timers, timer, env_now(runtime->env) + CHECKPOINT_TIMEOUT_MS);
    end_one(deleting);
}

/* May the leader's own log start at `offset`? -1 becomes the high watermark. */
static int16_t check_start(struct fetch_api *api, struct str topic, int32_t index, int64_t *offset,
                           struct partition **found)
{
    struct partition *partition = *found = replicas_find_named(api->replicas, topic, index);
    if (topic_is_internal(topic))
        return KE_INVALID_TOPIC_EXCEPTION;
    if (!partition)
        return absent_error(image_topic(api->view->image, topic), index);
    int16_t error = partition_check_leader(partition, -1);
    if (error)
        return error;
    if (!partition->log->config.remove || partition->mirror.phase != PHASE_LOCAL)
        return KE_POLICY_VIOLATION;
    if (*offset == -1)
        *offset = partition->isr.high_watermark;
    if (*offset < 0 || *offset > partition->isr.high_watermark)
        return KE_OFFSET_OUT_OF_RANGE;
    return KE_NONE;
}

static void move_start(const struct request *request, struct partition *partition, int64_t offset)
{
    audit_request(request, AUDIT_DATA, "records deleted",
                  "resource_type=TOPIC resource=%s partition=%d offset=%lld", partition->topic,
                  partition->index, (long long)offset);

    if (has_bug(BUG_ONE_MORE_GONE) && offset < partition->isr.high_watermark)
        offset++;
    if (partition->tier)
        tiered_want_start(partition, offset);
    else if (!backed_up_delays_start(partition, offset))
        plog_cut_start(partition->log, offset);
    partition_touch(partition);
}

static void delete_one(struct fetch_api *api, struct deleting *deleting, struct str topic,
                       const struct delete_records_request_partition *asked,
                       struct delete_records_response_partition *result)
{
    struct partition *partition;
    int64_t offset = asked->offset;
    result->partition_index = asked->partition_index;
    result->low_watermark = -1;
    result->error_code = check_start(api, topic, asked->partition_index, &offset, &partition);
    if (result->error_code)
        return;
    move_start(deleting->request, partition, offset);
    result->low_watermark = partition_low_watermark(partition);
    struct deleted *deleted = &deleting->list[deleting->count++];
    *deleted = (struct deleted){.wait = {.offset = offset, .done = on_started},
                                .saving.done = on_saved,
                                .deleting = deleting,
                                .partition = partition,
                                .result = result};
    write_down(deleted);
    if (result->low_watermark >= offset)
        return;
    deleted->is_delayed = !partition->tier && partition->log->start_offset < offset;
    deleting->waiting++;
    list_push(&partition->start_waits, &deleted->wait.link);
    partition->observed = true;
}

void handle_delete_records(struct fetch_api *api, struct request *request)
{
    struct arena *arena = &request->arena;
    const struct delete_records_request *asked = request->body;
    struct delete_records_response *response = wire_new(arena, delete_records_response);
    struct deleting *deleting = arena_zalloc(arena, sizeof *deleting);
    int32_t partitions = 0;
    for (int32_t t = 0; t < asked->topics.count; t++)
        partitions += asked->topics.items[t].partitions.count;
    *deleting = (struct deleting){.api = api, .request = request, .response = response, .waiting = 1};
    deleting->list = arena_zalloc(arena, (size_t)partitions * sizeof *deleting->list);
    wire_array(arena, &response->topics, delete_records_response_topic, asked->topics.count);
    for (int32_t t = 0; t < asked->topics.count; t++) {
        const struct delete_records_request_topic *topic = &asked->topics.items[t];
        struct delete_records_response_topic *out = &response->topics.items[t];
        out->name = topic->name;
        wire_array(arena, &out->partitions, delete_records_response_partition, topic->partitions.count);
        int16_t refused = check_access(request, ACL_DELETE, ACL_TOPIC, topic->name);
        for (int32_t p = 0; p < topic->partitions.count; p++)
            if (refused)
                out->partitions.items[p] = (struct delete_records_response_partition){
                    topic->partitions.items[p].partition_index, -1, refused};
            else
                delete_one(api, deleting, topic->name, &topic->partitions.items[p],
                           &out->partitions.items[p]);
    }
    request->context = deleting;
    request->timer.fire = on_timeout;
    if (deleting->waiting > 1)
        timer_set(&api->runtime->timers, &request->timer, env_now(api->runtime->env) + asked->timeout_ms);
    end_one(deleting);
}
