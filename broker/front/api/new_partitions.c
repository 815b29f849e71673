/* new_partitions.c - see new_partitions.h. */
#include "broker/front/api/new_partitions.h"

#include "broker/front/api/common/access.h"
#include "broker/front/api/common/seekers.h"
#include "broker/front/api/data/fetch_api.h"
#include "common/crc32c.h"
#include "messages.h"

enum { VAIN_MS = 5000 };

enum lack { LACKS_NOTHING, LACKS_LOG, LACKS_RECORD };

struct partition_scan {
    const struct request *request;
    const struct api_common *common;
    struct str name; /* Of the topic that is being scanned; empty if the request gives its id. */
    struct uuid id;
    const struct topic *topic; /* NULL: the image does not have it. */

    enum lack lack;  /* The worst one of all partitions. */
    uint32_t hash;   /* Of that lack and of the first topic that has it. */
    bool has_others; /* The request also serves partitions that are not waited for. */
};

struct partition_wait_state { /* In the request's arena. */
    struct new_partitions *owner;
    void (*resume)(struct request *request);
    enum lack lack;
    int64_t seen_offset; /* The metadata and the backlog as of the last scan. */
    size_t seen_creations;
};

/* ---- what a request lacks ---- */

static void scan_topic(struct partition_scan *scan, struct str name, struct uuid id)
{
    const struct image *image = scan->common->view->image;
    scan->name = name;
    scan->id = id;
    scan->topic = name.size > 0 ? image_topic(image, name) : image_topic_by_id(image, id);
}

static enum lack lack_of(const struct partition_scan *scan, int32_t index)
{
    const struct replicas *replicas = scan->common->replicas;
    if (scan->topic && index < scan->topic->partition_count) {
        bool is_waiting =
            replicas->backlog.creations.count > 0 && backlog_has_creation(replicas, scan->topic->id, index);
        return is_waiting ? LACKS_LOG : LACKS_NOTHING;
    }

    /* Only another broker can have named a leader that this one has not heard of. */
    return scan->common->view->image->brokers.count > 1 ? LACKS_RECORD : LACKS_NOTHING;
}

static void scan_partition(struct partition_scan *scan, int32_t index)
{
    enum lack lack = lack_of(scan, index);
    scan->has_others |= lack == LACKS_NOTHING;
    if (lack <= scan->lack)
        return;

    /* The delay must not tell a client without the right whether a topic exists. */
    struct str name = scan->topic ? str_of(scan->topic->name) : scan->name;
    if (name.size > 0 && !may_quietly(scan->request, ACL_DESCRIBE, ACL_TOPIC, name))
        return;

    scan->lack = lack;
    scan->hash =
        name.size > 0 ? crc32c(lack, name.data, (size_t)name.size) : crc32c(lack, &scan->id, sizeof scan->id);
}

/* The requests have one shape, but not the same types or names. `name` and `id` may use `topic`. */
#define SCAN(scan, asked, name, id, index)                                           \
    for (int32_t t = 0; t < (asked)->topics.count; t++) {                            \
        const __typeof__(*(asked)->topics.items) *topic = &(asked)->topics.items[t]; \
        scan_topic(scan, name, id);                                                  \
        for (int32_t p = 0; p < topic->partitions.count; p++)                        \
            scan_partition(scan, topic->partitions.items[p].index);                  \
    }

static void scan_produce(struct partition_scan *scan, const struct produce_request *asked)
{
    SCAN(scan, asked, topic->name, topic->topic_id, index)
}

static void scan_fetch(struct partition_scan *scan, const struct fetch_request *asked)
{
    if (fetch_replica(scan->request) >= 0 || fetch_is_for_metadata(scan->request))
        return;

    scan->has_others = asked->session_epoch > 0;
    SCAN(scan, asked, topic->topic, topic->topic_id, partition)
}

static void scan_share_fetch(struct partition_scan *scan, const struct share_fetch_request *asked)
{
    scan->has_others = asked->share_session_epoch != 0;
    SCAN(scan, asked, STR_NULL, topic->topic_id, partition_index)
}

static void scan_offsets(struct partition_scan *scan, const struct list_offsets_request *asked)
{
    if (asked->replica_id < 0)
        SCAN(scan, asked, topic->name, (struct uuid){0}, partition_index)
}

static void scan_epochs(struct partition_scan *scan, const struct offset_for_leader_epoch_request *asked)
{
    if (asked->replica_id < 0)
        SCAN(scan, asked, topic->topic, (struct uuid){0}, partition)
}

static void scan_deletions(struct partition_scan *scan, const struct delete_records_request *asked)
{
    SCAN(scan, asked, topic->name, (struct uuid){0}, partition_index)
}

static void scan_producers(struct partition_scan *scan, const struct describe_producers_request *asked)
{
    for (int32_t t = 0; t < asked->topics.count; t++) {
        scan_topic(scan, asked->topics.items[t].name, (struct uuid){0});
        for (int32_t p = 0; p < asked->topics.items[t].partition_indexes.count; p++)
            scan_partition(scan, asked->topics.items[t].partition_indexes.items[p]);
    }
}

static void scan_search(struct partition_scan *scan, const struct search_records_request *asked)
{
    scan_topic(scan, asked->topic, asked->topic_id);
    scan_partition(scan, asked->partition);
}

static struct partition_scan scan_request(const struct request *request)
{
    struct partition_scan scan = {.request = request, .common = api_common_of(request)};
    switch (request->key) {
    case API_PRODUCE: scan_produce(&scan, request->body); break;
    case API_FETCH: scan_fetch(&scan, request->body); break;
    case API_SHARE_FETCH: scan_share_fetch(&scan, request->body); break;
    case API_LIST_OFFSETS: scan_offsets(&scan, request->body); break;
    case API_OFFSET_FOR_LEADER_EPOCH: scan_epochs(&scan, request->body); break;
    case API_DELETE_RECORDS: scan_deletions(&scan, request->body); break;
    case API_DESCRIBE_PRODUCERS: scan_producers(&scan, request->body); break;
    case API_SEARCH_RECORDS: scan_search(&scan, request->body); break;
    default: break;
    }
    return scan;
}

/* ---- waiting ---- */

static void end_wait(struct request *request);

/* It is called in each iteration of the loop, and a request may name thousands of partitions. */
static bool has_progress(const struct request *request)
{
    const struct api_common *common = api_common_of(request);
    struct partition_wait_state *wait = request->context;
    int64_t offset = __atomic_load_n(&common->view->image->next_offset, __ATOMIC_RELAXED);
    size_t creations = common->replicas->backlog.creations.count;
    if (offset == wait->seen_offset && creations == wait->seen_creations)
        return false;

    wait->seen_offset = offset;
    wait->seen_creations = creations;
    return scan_request(request).lack != wait->lack;
}

static bool begin_wait(struct new_partitions *self, struct request *request,
                       const struct partition_scan *scan, void (*resume)(struct request *request))
{
    static const struct seeking briefly = {has_progress, end_wait, SEEK_MS, true};
    static const struct seeking patiently = {has_progress, end_wait, TOPIC_MS, true};
    struct api_common *common = api_common_of(request);
    const struct vain_wait *vain = &self->vain_waits[scan->hash % VAIN_WAITS_MAX];
    if (vain->hash == scan->hash && env_now(common->runtime->env) < vain->until_ms)
        return false;

    struct partition_wait_state *wait = request->context = arena_alloc(&request->arena, sizeof *wait);
    *wait = (struct partition_wait_state){self, resume, scan->lack, .seen_offset = -1};
    conn_hold(request->conn);
    seek(common, request, scan->lack == LACKS_LOG && !scan->has_others ? &patiently : &briefly);
    return true;
}

static void end_wait(struct request *request)
{
    const struct partition_wait_state *wait = request->context;
    struct partition_scan scan = scan_request(request);
    request->context = NULL;
    timer_cancel(request->server->timers, &request->timer);
    conn_release(request->conn);

    if (scan.lack == wait->lack)
        wait->owner->vain_waits[scan.hash % VAIN_WAITS_MAX] =
            (struct vain_wait){scan.hash, env_now(scan.common->runtime->env) + VAIN_MS};

    bool has_got_record = wait->lack == LACKS_RECORD && scan.lack == LACKS_LOG;
    if (!has_got_record || !begin_wait(wait->owner, request, &scan, wait->resume))
        wait->resume(request);
}

bool request_awaits_partitions(struct new_partitions *self, struct request *request,
                               void (*resume)(struct request *request))
{
    if (request->conn->controller)
        return false;

    struct partition_scan scan = scan_request(request);
    return scan.lack != LACKS_NOTHING && begin_wait(self, request, &scan, resume);
}
