/* search_records.c - see search_records.h. */
#include "broker/front/api/data/search_records.h"

#include "broker/core/replica/ownership.h"
#include "broker/core/replica/replicas.h"
#include "broker/core/replica/tiered.h"
#include "broker/front/api/common/access.h"
#include "broker/front/api/common/quotas.h"
#include "broker/front/api/data/fetch_api.h"
#include "common/bugs.h"
#include "common/job_lanes.h"
#include "common/minmax.h"
#include "protocol/search_records.h"
#include "storage/slice_search.h"

enum { STEP_BYTES_FIRST = 256 * 1024, STEP_BYTES_MAX = 16 * 1024 * 1024, GROWTH = 4 };
enum { STARVED_MS = 200, STARVED_FOR_MS = 5000, WAIT_MAX_MS = 100 };

struct window { /* Of a backward search. It ends where the search does. */
    bool is_open;
    int64_t asked; /* Where it was to begin, */
    int64_t begin; /* and where it does: at the start of that batch. */
    int64_t next;  /* Up to here it was searched. */
    int64_t work;
    int64_t span; /* Offsets in the next one. */
};

struct search {
    struct job job;
    struct list link, queued;
    struct fetch_api *api;   /* NULL: the node has closed. */
    struct request *request; /* NULL: it has responded, and waits for its job. */
    enum { SEARCH_QUEUED, SEARCH_RUNNING, SEARCH_WAITING } state;
    struct timer retry;
    struct arena arena; /* The filter, which a job may use longer than the request lives. */

    struct uuid topic_id;
    int32_t index, leader_epoch;
    uint32_t cuts; /* Of the log, when the slice was found. */
    int64_t log_start, log_end;
    int64_t begin, end; /* Left to search. */
    struct window window;

    int64_t max_records, max_bytes, max_work, deadline_ms;
    int64_t step_bytes, step_begun_ns, waited_ms;
    bool is_first_step, is_uncached;
    int64_t bytes, work, offsets; /* So far. */
    struct match_list found;
    struct slice_search step; /* The job's, while it runs. */
};

/* ---- the end ---- */

static void search_free(struct search *search)
{
    if (search->api) {
        list_unlink(&search->link);
        search->api->searches.count--;
    }
    slice_search_release(&search->step);
    match_list_free(&search->step.matches);
    match_list_free(&search->found);
    arena_free(&search->arena);
    mem_free(search);
}

static void put_match(struct arena *arena, const struct match *match,
                      struct search_records_response_record *out)
{
    *out = (struct search_records_response_record){.offset = match->offset,
                                                   .timestamp = match->timestamp,
                                                   .key = match->key.bytes,
                                                   .key_size = match->key.size,
                                                   .value = match->value.bytes,
                                                   .value_size = match->value.size,
                                                   .header_count = match->header_count};
    wire_array(arena, &out->headers, search_records_response_header, match->headers_kept);
    for (int32_t i = 0; i < match->headers_kept; i++) {
        const struct match_header *header = &match->headers[i];
        out->headers.items[i] = (struct search_records_response_header){
            header->name.bytes, header->name.size, header->value.bytes, header->value.size};
    }
}

/* It is freed, unless its job runs. */
static void respond(struct search *search, int16_t error)
{
    struct request *request = search->request;
    const struct search_records_request *asked = request->body;
    struct search_records_response *response = wire_new(&request->arena, search_records_response);
    struct fetch_api *api = search->api;
    int32_t count = request->conn ? (int32_t)match_list_count(&search->found) : 0;
    response->error_code = search->offsets ? KE_NONE : error;
    response->begin_offset = search->log_start;
    response->end_offset = search->log_end;
    response->next_offset = asked->backwards ? search->end : search->begin;
    response->scanned_bytes = search->bytes;
    response->scanned_records = search->offsets;
    wire_array(&request->arena, &response->records, search_records_response_record, count);
    for (int32_t i = 0; i < count; i++) {
        verify(search->found.list.items[i]->offset < search->log_end);
        put_match(&request->arena, search->found.list.items[i], &response->records.items[i]);
    }
    if (request->conn)
        response->throttle_time_ms =
            throttle(api->common, request, QUOTA_FETCH, (double)search->found.memory);
    search->request = NULL;
    list_unlink(&search->queued);
    timer_cancel(&api->runtime->timers, &search->retry);
    request_reply(request, response);
    __atomic_store_n(&search->step.cancelled, true, __ATOMIC_RELAXED);
    if (search->state != SEARCH_RUNNING)
        search_free(search);
}

static void on_gone_or_overdue(struct timer *timer)
{
    struct search *search = container_of(timer, struct request, timer)->context;
    respond(search, search->log_end < 0 ? KE_REQUEST_TIMED_OUT : KE_NONE);
}

static bool is_over(const struct search *search)
{
    int64_t now = env_now(search->api->runtime->env);
    if (search->begin >= search->end || !search->request->conn)
        return true;
    if (search->offsets == 0) /* However small its budget is, it makes progress. */
        return false;
    struct rate *rate = request_quota(search->api->common, search->request, QUOTA_REQUEST);
    return (int64_t)match_list_count(&search->found) >= search->max_records ||
           search->found.memory >= search->max_bytes || search->work >= search->max_work ||
           now >= search->deadline_ms || (rate && rate_wait_ms(rate, now) > 0);
}

/* ---- after a step ---- */

static void enqueue(struct search *search)
{
    search->state = SEARCH_QUEUED;
    list_push(&search->api->searches.queue, &search->queued);
}

static void close_window(struct search *search, int64_t next_span)
{
    match_list_free(&search->step.matches);
    search->step.dropped = false;
    search->window = (struct window){.span = next_span};
}

/* Gives up the window for the later half of what it has not searched. false: that is too little. */
static bool shrink_window(struct search *search)
{
    int64_t left = search->end - max_of(search->window.next, search->window.asked);
    if (!search->window.is_open || left < 2)
        return false;
    close_window(search, left / 2);
    return true;
}

static void advance_backwards(struct search *search)
{
    struct window *window = &search->window;
    struct slice_search *step = &search->step;
    window->begin = min_of(window->begin, step->from);
    window->next = step->next;
    window->work += step->work;
    if (step->err)
        return;
    if (window->next < search->end) {
        if (window->work > (int64_t)GROWTH * STEP_BYTES_MAX)
            shrink_window(search);
        return;
    }
    bool has_dropped = step->dropped && !has_bug(BUG_DROPPED_SKIPPED);
    int64_t reached = has_dropped ? step->matches.list.items[step->matches.first]->offset : window->begin;
    double factor = (double)search->step_bytes / (double)(window->work + 1);
    double span = (double)(search->end - window->begin) * min_of(factor, GROWTH);
    verify(reached < search->end);
    search->offsets += search->end - reached;
    search->end = reached;
    match_list_move(&step->matches, &search->found, true);
    close_window(search, span < (double)(INT64_MAX / 2) ? (int64_t)span + 1 : INT64_MAX);
}

static void advance(struct search *search)
{
    struct slice_search *step = &search->step;
    search->bytes += step->bytes;
    search->work += step->work;
    if (step->keeps_last) {
        advance_backwards(search);
        return;
    }
    verify(step->next >= search->begin);
    search->offsets += step->next - search->begin;
    search->begin = step->next;
    match_list_move(&step->matches, &search->found, false);
}

/* A backward search still returns what comes after a corrupt batch. */
static void continue_or_respond(struct search *search, int16_t error)
{
    bool is_unreadable = error == KE_CORRUPT_MESSAGE || error == KE_KAFKA_STORAGE_ERROR;
    if (is_unreadable && shrink_window(search))
        error = KE_NONE;
    if (error || is_over(search))
        respond(search, error);
    else
        enqueue(search);
}

/* NULL: this broker does not lead it, or not as it did when the search began. */
static struct partition *find_partition(const struct search *search, int16_t *error)
{
    struct partition *partition = replicas_find(search->api->replicas, search->topic_id, search->index);
    *error = partition ? partition_check_leader(partition, -1) : KE_NOT_LEADER_OR_FOLLOWER;
    if (!*error && search->log_end >= 0 && partition->state.leader_epoch != search->leader_epoch)
        *error = KE_NOT_LEADER_OR_FOLLOWER;
    return *error ? NULL : partition;
}

static void charge_step(struct search *search)
{
    struct fetch_api *api = search->api;
    struct env *env = api->runtime->env;
    struct rate *rate = request_quota(api->common, search->request, QUOTA_REQUEST);
    if (rate)
        charge_time(api->common, rate, search->step_begun_ns, NULL);
    if (search->job.lane == &job_lane_idle &&
        (env_now_ns(env) - search->step_begun_ns) / 1000000 > STARVED_MS)
        api->searches.starved_until_ms = env_now(env) + STARVED_FOR_MS;
}

static void take_step(struct search *search)
{
    struct slice_search *step = &search->step;
    int16_t error;
    struct partition *partition = find_partition(search, &error);
    charge_step(search);
    if (!partition || partition->log->cuts != search->cuts) {
        respond(search, partition ? KE_NOT_LEADER_OR_FOLLOWER : error);
        return;
    }
    search->is_first_step = false;
    search->is_uncached |= step->missed;
    search->step_bytes = min_of(min_of(search->step_bytes * GROWTH, STEP_BYTES_MAX), search->max_work);
    advance(search);
    if (step->err)
        error = step->proof.err ? partition_fail_proof(partition, &step->proof) : KE_CORRUPT_MESSAGE;
    slice_search_release(step);
    search->request->apart_bytes = (size_t)(search->found.memory + step->matches.memory);
    request_count(search->request);
    continue_or_respond(search, error);
}

static void run_queue(struct fetch_api *api);

static void work(struct job *job)
{
    slice_search_work(&container_of(job, struct search, job)->step);
}

static void on_step_done(struct job *job)
{
    struct search *search = container_of(job, struct search, job);
    struct fetch_api *api = search->api;
    if (api && partition_defer_job(replicas_peek(api->replicas, search->topic_id, search->index), job))
        return;
    verify(search->state == SEARCH_RUNNING);
    search->state = SEARCH_QUEUED;
    if (!api) {
        search_free(search);
        return;
    }
    api->searches.running--;
    if (search->request && search->request->conn)
        take_step(search);
    else if (search->request)
        respond(search, KE_NONE);
    else
        search_free(search);
    run_queue(api);
}

/* ---- before a step ---- */

/* The end is fixed at the first step, and the start follows retention. */
static int16_t update_range(struct search *search, const struct partition *partition)
{
    const struct search_records_request *asked = search->request->body;
    if (search->log_end < 0) {
        int64_t end =
            asked->isolation_level ? partition_stable_offset(partition) : partition->isr.high_watermark;
        if (search->end > end && partition_is_unsure(partition))
            return KE_OFFSET_NOT_AVAILABLE;
        search->leader_epoch = partition->state.leader_epoch;
        search->log_end = end;
        search->end = min_of(search->end, end);
    }
    search->log_start = partition_start_offset(partition);
    search->begin = max_of(search->begin, search->log_start);
    return KE_NONE;
}

static void plan_step(struct search *search)
{
    struct slice_search *step = &search->step;
    struct window *window = &search->window;
    step->from = step->floor = search->begin;
    step->end = search->end;
    step->max_records = (int32_t)(search->max_records - (int64_t)match_list_count(&search->found));
    step->max_bytes = search->max_bytes - search->found.memory;
    step->max_work = search->step_bytes;
    if (!step->keeps_last)
        return;
    if (!window->is_open) {
        window->is_open = true;
        window->asked = window->begin = window->next =
            search->end - min_of(window->span, search->end - search->begin);
    }
    step->from = max_of(window->next, search->begin);
    step->floor = window->next == window->begin ? search->begin : step->from;
}

static void submit_step(struct search *search, const struct partition *partition, bool is_remote)
{
    struct fetch_api *api = search->api;
    struct env *env = api->runtime->env;
    struct slice_search *step = &search->step;
    const struct plog *log = partition->log;
    step->reading = is_remote || search->is_first_step ? SLICE_READ
                    : search->is_uncached              ? SLICE_UNCACHED
                                                       : SLICE_CACHED;
    if (!is_remote)
        proof_begin(&step->proof, log, step->from, &step->slice);
    if (step->reading == SLICE_UNCACHED &&
        log->disk->ops->open(log->disk, log->segments.items[plog_segment_at(log, step->slice.base)]->path,
                             FILE_READ_ONLY | FILE_DIRECT, &step->passing)) {
        step->passing = NULL; /* No descriptor is left, and the slice has one. */
        step->reading = SLICE_READ;
    }
    bool is_idle = step->reading == SLICE_CACHED && env_now(env) >= api->searches.starved_until_ms;
    search->job =
        (struct job){.work = work, .done = on_step_done, .lane = is_idle ? &job_lane_idle : &job_lane_low};
    search->cuts = log->cuts;
    search->step_begun_ns = env_now_ns(env);
    search->waited_ms = 0;
    search->state = SEARCH_RUNNING;
    api->searches.running++;
    env->ops->submit(env, &search->job);
}

static void on_retry(struct timer *timer)
{
    struct search *search = container_of(timer, struct search, retry);
    struct fetch_api *api = search->api;
    verify(search->state == SEARCH_WAITING);
    enqueue(search);
    run_queue(api);
}

static void wait_for_data(struct search *search)
{
    struct runtime *runtime = search->api->runtime;
    int64_t ms = min_of(1 + search->waited_ms / 4, WAIT_MAX_MS);
    search->waited_ms += ms;
    search->state = SEARCH_WAITING;
    timer_set(&runtime->timers, &search->retry, env_now(runtime->env) + ms);
}

static void begin_step(struct search *search)
{
    const struct search_records_request *asked = search->request->body;
    struct slice_search *step = &search->step;
    struct read_result read;
    int16_t error;
    if (partition_defer_timer(replicas_peek(search->api->replicas, search->topic_id, search->index),
                              &search->retry)) {
        search->state = SEARCH_WAITING;
        return;
    }
    struct partition *partition = find_partition(search, &error);
    if (!partition || (error = update_range(search, partition)) || is_over(search)) {
        respond(search, error);
        return;
    }
    plan_step(search);
    partition_read(partition,
                   &(struct read_want){.offset = step->from,
                                       .leader_epoch = -1,
                                       .last_epoch = -1,
                                       .replica_id = -1,
                                       .max_bytes = (int32_t)search->step_bytes,
                                       .committed_only = asked->isolation_level != 0,
                                       .whole_batch = true},
                   env_now(search->api->runtime->env), &read);
    step->slice = read.slice;
    step->aborted = read.aborted;
    if (!read.error && read.slice.size) {
        submit_step(search, partition, read.remote);
        return;
    }
    slice_search_release(step);
    if (!read.error && read.cold) {
        wait_for_data(search);
        return;
    }
    if (!read.error) { /* Compaction has left no batch up to the end. */
        step->next = step->end;
        step->bytes = step->work = 0;
        step->err = OK;
        advance(search);
    }
    continue_or_respond(search, read.error);
}

static void run_queue(struct fetch_api *api)
{
    struct record_searches *searches = &api->searches;
    while (!list_empty(&searches->queue) && searches->running < searches->jobs_max) {
        struct search *search = container_of(searches->queue.next, struct search, queued);
        list_unlink(&search->queued);
        begin_step(search);
    }
}

/* ---- the request ---- */

static const char *find_mistake(const struct search_records_request *asked)
{
    if (asked->max_records < 1 || asked->max_bytes < 1 || asked->max_field_bytes < 1 ||
        asked->max_scan_bytes < 1 || asked->max_time_ms < 1)
        return "The limits of a search must be at least 1.";
    if (asked->begin_offset < 0 || asked->end_offset < 0)
        return "The offsets of a search must not be negative.";
    if (asked->isolation_level != 0 && asked->isolation_level != 1)
        return "The isolation level must be 0 or 1.";
    if (max_of(max_of(asked->contains.size, asked->key.size),
               max_of(asked->header_name.size, asked->header_value.size)) > SEARCH_FILTER_MAX)
        return "A filter is longer than 65536 bytes.";
    if (asked->header_name.size < 0 && asked->header_value.size >= 0)
        return "A header value needs a header name.";
    return NULL;
}

static struct bytes copy_bytes(struct arena *arena, struct bytes bytes)
{
    struct str copy = arena_str(arena, (struct str){(const char *)bytes.data, bytes.size});
    return (struct bytes){(const uint8_t *)copy.data, copy.size};
}

static void begin_search(struct fetch_api *api, struct request *request, struct uuid topic_id)
{
    const struct search_records_request *asked = request->body;
    struct search *search = mem_alloc(sizeof *search);
    *search = (struct search){
        .api = api,
        .request = request,
        .retry.fire = on_retry,
        .topic_id = topic_id,
        .index = asked->partition,
        .log_start = -1,
        .log_end = -1,
        .begin = asked->begin_offset,
        .end = asked->end_offset,
        .window.span = min_of(asked->max_records, 1000),
        .max_records = min_of(asked->max_records, SEARCH_RECORDS_MAX),
        .max_bytes = max_of(
            1, min_of(min_of(asked->max_bytes, SEARCH_BYTES_MAX), fetch_bytes_max(api->common, request))),
        .max_work = asked->max_scan_bytes,
        .deadline_ms = env_now(api->runtime->env) + min_of(asked->max_time_ms, SEARCH_TIME_MAX_MS),
        .step_bytes = min_of(STEP_BYTES_FIRST, asked->max_scan_bytes),
        .is_first_step = true,
        .step = {.max_field_bytes = (int32_t)min_of(asked->max_field_bytes, SEARCH_BYTES_MAX),
                 .keeps_last = asked->backwards}};
    struct arena *arena = &search->arena;
    search->step.filter =
        (struct record_filter){copy_bytes(arena, asked->contains), copy_bytes(arena, asked->key),
                               copy_bytes(arena, asked->header_name), copy_bytes(arena, asked->header_value)};
    if (!api->searches.jobs_max)
        api->searches.jobs_max =
            (int)max_of(1, min_of(env_cores(api->runtime->env) / 2, RECORD_SEARCH_JOBS_MAX));
    list_push(&api->searches.all, &search->link);
    api->searches.count++;
    request->context = search;
    request->impatient = true;
    request->timer.fire = on_gone_or_overdue;
    timer_set(&api->runtime->timers, &request->timer, search->deadline_ms + SEARCH_GRACE_MS);
    enqueue(search);
    run_queue(api);
}

void handle_search_records(struct fetch_api *api, struct request *request)
{
    const struct search_records_request *asked = request->body;
    const struct topic *topic = image_topic(api->view->image, asked->topic);
    const char *mistake = find_mistake(asked);
    int16_t denial = check_access(request, ACL_READ, ACL_TOPIC, asked->topic);
    if (denial)
        request_refuse(request, denial, STR_NULL);
    else if (mistake)
        request_refuse(request, KE_INVALID_REQUEST, str_of(mistake));
    else if (!topic_partition(topic, asked->partition))
        request_refuse(request, KE_UNKNOWN_TOPIC_OR_PARTITION, STR_NULL);
    else if (!uuid_is_zero(asked->topic_id) && !uuid_eq(asked->topic_id, topic->id))
        request_refuse(request, KE_UNKNOWN_TOPIC_ID, STR_NULL);
    else if (api->searches.count >= RECORD_SEARCHES_MAX)
        request_refuse(request, KE_THROTTLING_QUOTA_EXCEEDED,
                       STR("Too many searches are running on this broker."));
    else
        begin_search(api, request, topic->id);
}

void record_searches_init(struct fetch_api *api)
{
    list_init(&api->searches.all);
    list_init(&api->searches.queue);
}

void record_searches_free(struct fetch_api *api)
{
    list_each_safe(&api->searches.all, link) {
        struct search *search = container_of(link, struct search, link);
        bool is_running = search->state == SEARCH_RUNNING;
        if (search->request)
            respond(search, KE_NOT_LEADER_OR_FOLLOWER);
        if (is_running) {
            list_unlink(link);
            search->api = NULL;
        }
    }
}

void record_searches_check(const struct fetch_api *api)
{
    const struct record_searches *searches = &api->searches;
    int count = 0, running = 0;
    list_each(&searches->all, link) {
        const struct search *search = container_of(link, struct search, link);
        verify(search->request ? timer_is_set(&search->request->timer) : search->state == SEARCH_RUNNING);
        verify((search->state == SEARCH_WAITING) == timer_is_set(&search->retry));
        verify((search->state == SEARCH_QUEUED) == (search->queued.next != NULL));
        verify((int64_t)match_list_count(&search->found) <= search->max_records);
        verify(search->log_end < 0 || search->end <= search->log_end);
        count++;
        running += search->state == SEARCH_RUNNING;
    }
    verify(count == searches->count && count <= RECORD_SEARCHES_MAX);
    verify(running == searches->running && running <= RECORD_SEARCH_JOBS_MAX);
    verify(list_empty(&searches->queue) || running > 0); /* The end of a job starts the next. */
}
