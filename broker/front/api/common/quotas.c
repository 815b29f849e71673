/* quotas.c - see quotas.h. */
#include "broker/front/api/common/quotas.h"

#include "broker/base/net/forwarded.h"
#include "broker/base/quota/meters.h"
#include "common/address.h"

enum { SHORT_PAUSE_MS = 1000 };

struct rate *request_quota_as(struct api_common *common, const struct request *request, struct str user,
                              enum quota_kind kind)
{
    struct str client_id = request->client_id.size < 0 ? STR("") : request->client_id;
    struct quota_user who = {user, client_id, STR_NULL};
    return quota_of(&common->quotas, common->view->image, kind, &who, env_now(common->runtime->env));
}

struct rate *request_quota(struct api_common *common, const struct request *request, enum quota_kind kind)
{
    return request_quota_as(common, request, request_user(request), kind);
}

bool request_quota_hash(const struct api_common *common, const struct request *request, enum quota_kind kind,
                        uint64_t *hash)
{
    struct quota_user who = {request_user(request),
                             request->client_id.size < 0 ? STR("") : request->client_id, STR_NULL};
    return quota_hash(common->view->image, kind, &who, hash);
}

int request_quota_loop(const struct api_common *common, const struct request *request, enum quota_kind kind)
{
    uint64_t hash;
    int used = loops_used(common->loop->loops);
    if (!request_quota_hash(common, request, kind, &hash))
        return -1;
    return used ? 1 + (int)(hash % (uint64_t)used) : CONTROL_LOOP;
}

/*
 * ShareFetch and the requests to coordinators run on the loop of their state. That reports what they use to
 * the loop of their quota, which replies with what is left after the use of all clients.
 */
struct usage_report {
    struct job job;
    struct api_common *from, *to;
    struct arena arena;
    struct quota_user who;
    enum quota_kind kind;
    double amount;
    struct rate result; /* All zero: the quota has been removed. */
};

static struct rate *reported_rate(struct api_common *common, const struct usage_report *report)
{
    return quota_of(&common->quotas, common->view->image, report->kind, &report->who,
                    env_now(common->runtime->env));
}

static void on_usage_counted(struct job *job)
{
    struct usage_report *report = container_of(job, struct usage_report, job);
    struct rate *rate = report->result.per_second > 0 ? reported_rate(report->from, report) : NULL;
    if (rate) {
        rate_refill(&report->result, rate->at_ms);
        rate->left = report->result.left < rate->left ? report->result.left : rate->left;
    }
    arena_free(&report->arena);
    mem_free(report);
}

static void limit_debt(struct rate *rate)
{
    if (rate->left < -rate->most) /* His pauses are short, so he would never pay it off. */
        rate->left = -rate->most;
}

static void on_usage(struct job *job)
{
    struct usage_report *report = container_of(job, struct usage_report, job);
    quotas_sweep(&report->to->quotas, env_now(report->to->runtime->env));
    struct rate *rate = reported_rate(report->to, report);
    if (rate) {
        rate_take(rate, report->amount, rate->at_ms);
        if (report->kind == QUOTA_REQUEST)
            limit_debt(rate);
        report->result = *rate;
    }
    job->done = on_usage_counted;
    loop_post(report->to->loop, report->from->loop->number, job);
}

struct usage_report *usage_report_new(struct api_common *common, const struct request *request,
                                      enum quota_kind kind)
{
    int number = kind == QUOTA_REQUEST ? CONTROL_LOOP : request_quota_loop(common, request, kind);
    struct loop *to = common->loop->loops->at[number];
    if (to == common->loop || loop_is_stalled(to))
        return NULL;

    struct usage_report *report = mem_alloc(sizeof *report);
    *report = (struct usage_report){.job.done = on_usage, .from = common, .to = to->api, .kind = kind};
    report->who = (struct quota_user){
        arena_str(&report->arena, request_user(request)),
        arena_str(&report->arena, request->client_id.size < 0 ? STR("") : request->client_id), STR_NULL};
    return report;
}

static void send_usage(struct usage_report *report, double amount)
{
    if (!report)
        return;
    report->amount = amount;
    loop_post(report->from->loop, report->to->loop->number, &report->job);
}

static struct meter *user_meter(struct api_common *common, const struct request *request)
{
    struct str user = request_user(request);
    user.size = min_of(user.size, (int32_t)QUOTA_NAME_MAX);
    return meter_of(&common->meters->users, user);
}

static struct meter *quota_meter(struct api_common *common, const struct rate *rate)
{
    return meter_of(&common->meters->quotas, quota_name_of(rate));
}

int32_t throttle(struct api_common *common, const struct request *request, enum quota_kind kind,
                 double amount)
{
    struct rate *rate = request_quota(common, request, kind);
    int64_t now = env_now(common->runtime->env);
    bool is_metered = amount > 0 && request->conn; /* The user's name goes with the connection. */
    if (is_metered)
        tally_add(&user_meter(common, request)->used[kind], (uint64_t)amount, now);
    if (!rate)
        return 0;

    if (is_metered)
        tally_add(&quota_meter(common, rate)->used[kind], (uint64_t)amount, now);
    rate_take(rate, amount, now);
    bool is_bytes = kind == QUOTA_PRODUCE || kind == QUOTA_FETCH;
    if (is_bytes && amount > 0 && common->loop->loops->started)
        send_usage(usage_report_new(common, request, kind), amount);
    return (int32_t)rate_wait_ms(rate, now);
}

void charge_time(struct api_common *common, struct rate *rate, int64_t begin_ns, struct usage_report *report)
{
    enum { NS_PER_PERCENT = 10000000, US_PER_PERCENT = 10000 };
    int64_t now = env_now(common->runtime->env);
    double used = (double)(env_now_ns(common->runtime->env) - begin_ns) / NS_PER_PERCENT;
    /* Nothing takes a second: the node was halted, or a disk hung. The client cannot help that. */
    used = used < 100 ? used : 100;
    tally_add(&quota_meter(common, rate)->used[QUOTA_REQUEST], (uint64_t)(used * US_PER_PERCENT), now);
    rate_take(rate, used, now);
    limit_debt(rate);
    send_usage(report, used);
}

int64_t fetch_bytes_max(struct api_common *common, const struct request *request)
{
    int64_t most = config_int(common->runtime->config, "fetch.max.bytes");
    const struct rate *rate = request_quota(common, request, QUOTA_FETCH);
    if (!rate || rate->most >= (double)most)
        return most;
    return rate->most < 1 ? 1 : (int64_t)rate->most; /* The first batch comes whole. */
}

static int32_t *throttle_time_of(const struct request *request, void *response)
{
    const struct wire_struct *fields = wire_apis[request->key].response->fields;
    for (uint32_t i = 0; i < fields->field_count; i++)
        if (strcmp(fields->fields[i].name, "throttle_time_ms") == 0)
            return (int32_t *)(void *)((char *)response + fields->fields[i].offset);
    return NULL;
}

static int64_t pause_end_ms(const struct conn *conn, int64_t now_ms)
{
    return timer_is_set(&conn->pause) ? max_of(conn->pause.at_ms, now_ms) : now_ms;
}

/* The pauses of requests that are in flight together overlap, so only what is added counts. */
void throttle_pause(struct api_common *common, const struct request *request, enum quota_kind kind,
                    int32_t ms)
{
    if (ms <= 0)
        return;

    int64_t now = env_now(common->runtime->env), former_end = pause_end_ms(request->conn, now);
    conn_throttle(request->conn, ms);
    uint64_t added_ms = (uint64_t)(pause_end_ms(request->conn, now) - former_end);

    const struct rate *rate = request_quota(common, request, kind);
    tally_add(&user_meter(common, request)->throttled_ms[kind], added_ms, now);
    if (rate)
        tally_add(&quota_meter(common, rate)->throttled_ms[kind], added_ms, now);
}

/* Of the quota for which a handler has put a pause into its response. */
static enum quota_kind kind_of(const struct request *request)
{
    if (request->key == API_PRODUCE)
        return QUOTA_PRODUCE;
    return needs_controller(request->key) ? QUOTA_MUTATION : QUOTA_FETCH;
}

/*
 * KIP-219: the answer leaves at once and says how long the client has to pause, and nothing is read from him
 * until then. Whoever passed the request on does that, not the controller.
 */
void throttle_reply(struct request *request, void *response)
{
    struct api_common *common = api_common_of(request);
    if (common->view->image->quota_count == 0 || !request->conn || request->conn->controller ||
        request->of_broker)
        return;
    int32_t *told = throttle_time_of(request, response), ms = throttle(common, request, QUOTA_REQUEST, 0);
    ms = ms < SHORT_PAUSE_MS ? ms : SHORT_PAUSE_MS;
    if (told && *told > ms) {
        throttle_pause(common, request, kind_of(request), *told);
        return;
    }

    if (told)
        *told = ms;
    throttle_pause(common, request, QUOTA_REQUEST, ms);
}

/* Whoever comes too often from one address hears nothing for a while, and then that he has to come again. */
void throttle_connection(struct api_common *common, struct conn *conn)
{
    int64_t now = env_now(common->runtime->env);
    char spelt[ADDRESS_TEXT];
    const struct quota_user who = {STR_NULL, STR_NULL, address_spell(str_of(conn->peer), spelt)};
    struct rate *rate =
        conn->controller ? NULL : quota_of(&common->quotas, common->view->image, QUOTA_CONNECT, &who, now);
    if (!rate)
        return;
    rate_take(rate, 1, now);
    int64_t ms = min_of(rate_wait_ms(rate, now), (int64_t)SHORT_PAUSE_MS);
    struct meter *meter = quota_meter(common, rate);
    if (ms <= 0) {
        tally_add(&meter->used[QUOTA_CONNECT], 1, now);
        return;
    }

    rate_take(rate, -1, now);
    tally_add(&meter->throttled_ms[QUOTA_CONNECT], (uint64_t)ms, now);
    conn_close_later(conn, ms);
}
