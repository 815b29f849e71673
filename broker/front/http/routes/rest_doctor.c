/* rest_doctor.c - GET /v1/doctor: collects the facts for broker/front/diagnosis/findings.h; see
 * rest_cluster.h. */
#include "broker/base/metadata/deleted_topics.h"
#include "broker/base/metadata/min_isr.h"
#include "broker/core/quorum/voter_checks.h"
#include "broker/front/diagnosis/findings.h"
#include "broker/front/http/routes/rest_balancer.h"
#include "broker/front/http/routes/rest_groups.h"

enum { QUORUM_RETRY_MS = 100, QUORUM_RETRIES = 10, LEADERLESS_RETRIES = 70 };

struct examination {
    struct group_query groups; /* First. */
    struct diagnosis diagnosis;
    struct rest_answer *quorum, *balancer;
    struct rest_answers nodes, nodes_again, dirs, mirrors;
    int64_t nodes_asked_ms, balancer_until_ms;
    size_t unresponsive; /* So many of groups.unreachable have a finding before the groups are listed. */
    int64_t sent_ms, topics;
    int retries;
};

static void examination_free(struct rest_call *call)
{
    diagnosis_free(&((struct examination *)call->state)->diagnosis);
    group_query_free(call);
}

static void reply_findings(struct rest_call *call)
{
    const struct examination *examination = call->state;
    const struct diagnosis *diagnosis = &examination->diagnosis;
    struct json_out *out = &call->out;
    json_out_object(out, NULL);
    json_out_array(out, "findings");
    for (size_t i = 0; i < diagnosis->findings.count; i++) {
        json_out_object(out, NULL);
        json_out_str(out, "finding", diagnosis->findings.items[i].text);
        json_out_text(out, "meaning", diagnosis->findings.items[i].meaning);
        json_out_str(out, "cure", diagnosis->findings.items[i].cure);
        json_out_end(out);
    }
    json_out_end(out);
    json_out_array(out, "notes");
    for (size_t i = 0; i < diagnosis->notes.count; i++)
        json_out_str(out, NULL, diagnosis->notes.items[i]);
    json_out_end(out);
    json_out_array(out, "unchecked");
    for (size_t i = 0; i < diagnosis->unchecked.count; i++)
        json_out_str(out, NULL, diagnosis->unchecked.items[i]);
    json_out_end(out);
    json_out_int(out, "brokers", (int64_t)diagnosis->brokers.count);
    json_out_int(out, "topics", examination->topics);
    json_out_end(out);
    rest_reply(call, 200);
}

/* ---- groups ---- */

static void check_groups(struct rest_call *call)
{
    struct examination *examination = call->state;
    int32_t unknown = 0;
    for (size_t g = 0; g < examination->groups.list.count; g++) {
        const struct described_group *group = &examination->groups.list.items[g];
        struct lag worst = {0};
        bool is_known = group->is_described;
        for (size_t p = 0; p < group->partitions.count; p++) {
            const struct described_partition *partition = &group->partitions.items[p];
            is_known &= partition->committed < 0 || partition->age_ms >= 0;
            if (partition->age_ms > worst.age_ms)
                worst = (struct lag){.group = group->id,
                                     .topic = partition->id.topic,
                                     .partition = partition->id.index,
                                     .records = partition->lag,
                                     .age_ms = partition->age_ms};
        }
        diagnose_lag(&examination->diagnosis, &worst);
        unknown += !is_known;
    }

    diagnose_unknown_lag(&examination->diagnosis, unknown);
    for (size_t i = examination->unresponsive; i < examination->groups.unreachable.count; i++)
        diagnose_failed_check(
            &examination->diagnosis,
            arena_printf(&call->arena, "the groups of broker %d", examination->groups.unreachable.items[i]),
            KE_COORDINATOR_NOT_AVAILABLE);
    reply_findings(call);
}

static void find_ages(struct rest_call *call)
{
    group_query_find_ages(call, check_groups);
}

static void find_lags(struct rest_call *call)
{
    struct examination *examination = call->state;
    if (group_query_count_offsets(&examination->groups) <= GROUP_OFFSETS_MAX) {
        group_query_find_lags(call, find_ages);
        return;
    }
    vec_push(&examination->diagnosis.unchecked,
             arena_printf(&call->arena, "the lag of groups: they have more than %d offsets. Run cairn doctor",
                          GROUP_OFFSETS_MAX));
    reply_findings(call);
}

static void describe_active_groups(struct rest_call *call)
{
    struct group_query *groups = call->state;
    size_t kept = 0;
    for (size_t i = 0; i < groups->list.count; i++)
        if (group_is_diagnosed(&groups->list.items[i]))
            groups->list.items[kept++] = groups->list.items[i];
    groups->list.count = kept;
    group_query_describe(call, find_lags);
}

/* ---- brokers and partitions ---- */

static struct str features_of(struct arena *arena, const struct meta_broker *broker)
{
    struct buf text = {0};
    for (int32_t i = 0; i < broker->feature_count; i++)
        buf_printf(&text, "%s%.*s %d-%d", i ? ", " : "", STR_ARG(broker->features[i].name),
                   broker->features[i].min, broker->features[i].max);
    struct str copy = arena_printf(arena, "%.*s", (int)text.size, text.size ? (char *)text.data : "");
    buf_free(&text);
    return copy;
}

static void report_unresponsive(struct rest_call *call, struct diagnosis *diagnosis, int32_t id)
{
    if (diagnosis->lacks_quorum) {
        diagnose_unfenced_absence(diagnosis, id);
        return;
    }

    diagnosis_add(
        diagnosis,
        arena_printf(&call->arena, "broker %d does not respond to broker %d", id, call->admin->runtime->id),
        "The broker is not fenced, so clients are sent to it. Its disks and groups were not checked.",
        arena_printf(&call->arena,
                     "check that broker %d is running and not overloaded, and the address of its "
                     "inter-broker listener",
                     id));
}

static void check_brokers(struct rest_call *call, struct examination *examination)
{
    struct diagnosis *diagnosis = &examination->diagnosis;
    const struct meta_broker *first = NULL;
    for (size_t i = 0; i < examination->nodes.count; i++) {
        const struct rest_answer *answer = examination->nodes.items[i];
        const struct meta_broker *broker = image_broker(call->admin->view->image, answer->broker);
        if (!broker)
            continue;
        diagnosis_add_broker(diagnosis, broker->id, broker->rack, broker->fenced);
        if (broker->fenced) {
            diagnose_fenced(diagnosis, broker->id);
            continue;
        }
        if (answer->err) {
            report_unresponsive(call, diagnosis, broker->id);
            vec_push(&examination->groups.unreachable, broker->id);
        }
        first = first ? first : broker;
        struct str expected = features_of(&call->arena, first), features = features_of(&call->arena, broker);
        if (!str_eq(expected, features))
            diagnose_versions(diagnosis, first->id, expected, broker->id, features);
    }
}

int64_t rest_diagnose_partitions(const struct rest_call *call, struct diagnosis *diagnosis, bool all)
{
    const struct cluster_view *view = call->admin->view;
    const struct topic *topic;
    int64_t topics = 0;

    diagnosis_find_racks(diagnosis);
    for (size_t at = 0; image_next_visible(view->image, &at, &topic);) {
        struct diagnosed_partition facts = {.topic = str_of(topic->name)};
        if (!all && !rest_may_describe_topic(call, facts.topic))
            continue;
        topics++;
        facts.is_internal = topic_is_internal(facts.topic);
        facts.min_isr = min_isr_config(&view->settings, facts.topic);
        for (; facts.index < topic->partition_count; facts.index++) {
            const struct meta_partition *partition = &topic->partitions[facts.index];
            facts.leader = partition->leader;
            facts.replicas = partition->replicas.ids;
            facts.replica_count = partition->replicas.count;
            facts.isr = partition->isr.ids;
            facts.isr_count = partition->isr.count;
            facts.adding = partition->adding.ids;
            facts.adding_count = partition->adding.count;
            diagnose_partition(diagnosis, &facts);
        }
    }
    return topics;
}

/* The cure for a full disk names a topic. */
static void hide_topics(const struct rest_call *call, struct describe_log_dirs_response_result *dir)
{
    int32_t kept = 0;
    for (int32_t i = 0; i < dir->topics.count; i++)
        if (rest_may_describe_topic(call, dir->topics.items[i].name))
            dir->topics.items[kept++] = dir->topics.items[i];
    dir->topics.count = kept;
}

/* A broker that is fenced or does not respond has its finding already. */
static void check_machines(struct rest_call *call, struct examination *examination)
{
    for (size_t i = 0; i < examination->nodes.count; i++) {
        const struct rest_answer *node = examination->nodes.items[i];
        struct describe_log_dirs_response *dirs = examination->dirs.items[i]->response;
        if (node->err)
            continue;

        diagnose_node(&examination->diagnosis, node->broker, node->response);
        for (int32_t d = 0; dirs && d < dirs->results.count; d++)
            hide_topics(call, &dirs->results.items[d]);
        diagnose_log_dirs(&examination->diagnosis, node->broker, dirs);
    }
    diagnose_backup(&examination->diagnosis);
}

static struct rest_answers ask_health(struct rest_call *call)
{
    return rest_ask_all(call, API_DESCRIBE_NODE, 0,
                        &(struct describe_node_request){.include_health = true, .include_backup = true});
}

static void check_txns(struct rest_call *call)
{
    struct examination *examination = call->state;
    int64_t elapsed_ms = env_now(call->admin->runtime->env) - examination->nodes_asked_ms;
    for (size_t i = 0; i < examination->nodes_again.count; i++) {
        const struct rest_answer *node = examination->nodes_again.items[i];
        if (node->err != ERR_MISSING)
            diagnose_txns(&examination->diagnosis, node->broker, node->response, elapsed_ms);
    }

    examination->unresponsive = examination->groups.unreachable.count;
    if (!examination->diagnosis.lacks_quorum)
        group_query_list(call, describe_active_groups);
    else /* The leaders in the metadata may be down, and would be waited for. */
        reply_findings(call);
}

static void check_cluster(struct rest_call *call)
{
    struct examination *examination = call->state;
    struct mirror_view view = {0};
    check_brokers(call, examination);
    if (!examination->diagnosis.lacks_quorum)
        diagnose_dedicated_controllers(&examination->diagnosis, described_quorum(examination->quorum));
    examination->topics = rest_diagnose_partitions(call, &examination->diagnosis, false);
    diagnose_partition_totals(&examination->diagnosis);
    diagnose_racks(&examination->diagnosis);
    diagnose_balancer(&examination->diagnosis);

    rest_merge_mirrors(call, examination->mirrors, &view);
    if (examination->mirrors.count)
        diagnose_mirror_responses(&examination->diagnosis, view.responses, view.error);
    for (size_t i = 0; i < view.mirrors.count; i++)
        diagnose_mirror(&examination->diagnosis, &view.mirrors.items[i]);
    mirror_view_free(&view);

    check_machines(call, examination);
    if (examination->diagnosis.txns.any_open)
        examination->nodes_again = ask_health(call);
    rest_then(call, check_txns);
}

static void ask_brokers(struct rest_call *call)
{
    struct examination *examination = call->state;
    examination->nodes_asked_ms = env_now(call->admin->runtime->env);
    examination->nodes = ask_health(call);
    examination->dirs =
        rest_ask_all(call, API_DESCRIBE_LOG_DIRS, 4,
                     &(struct describe_log_dirs_request){.topics.count = -1, .check_store = true});
    if (!examination->diagnosis.lacks_quorum)
        examination->mirrors = rest_ask_mirrors(call);
    rest_then(call, check_cluster);
}

/* true: this node knows why the quorum has no leader, and the examination goes on without one. */
static bool goes_on_without_quorum(struct rest_call *call)
{
    struct examination *examination = call->state;
    struct str voters = voter_checks_describe(call->admin->quorum, true, &call->arena);
    if (str_empty(voters))
        return false;

    diagnose_no_quorum(&examination->diagnosis, voters);
    call->timeout_ms = REST_BRIEF_TIMEOUT_MS;
    ask_brokers(call);
    return true;
}

/* ---- the balancer ---- */

static rest_step ask_balancer;

static void read_balancer(struct rest_call *call)
{
    struct examination *examination = call->state;
    const struct describe_balancer_response *status = examination->balancer->response;
    if (goes_on_without_quorum(call)) /* A leader that has lost the other voters resigns after seconds. */
        return;
    if (balancer_status_is_incomplete(status) &&
        env_now(call->admin->runtime->env) < examination->balancer_until_ms) {
        rest_then_after(call, BALANCER_RETRY_MS, ask_balancer);
        return;
    }

    diagnosis_set_balancer(&examination->diagnosis, status);
    ask_brokers(call);
}

static void ask_balancer(struct rest_call *call)
{
    struct examination *examination = call->state;
    call->timeout_ms = REST_REQUIRED_TIMEOUT_MS;
    examination->balancer =
        rest_ask_balancer(call, API_DESCRIBE_BALANCER, &(struct describe_balancer_request){0});
    rest_then(call, read_balancer);
}

/* ---- the quorum ---- */

/* A leader that was elected a moment ago has not heard from the other voters yet. */
static bool awaits_voter(const struct image *image, const struct describe_quorum_response_partition *quorum)
{
    for (int32_t i = 0; i < quorum->current_voters.count; i++) {
        const struct meta_broker *broker = image_broker(image, quorum->current_voters.items[i].replica_id);
        if (quorum->current_voters.items[i].log_end_offset < 0 && !(broker && broker->fenced))
            return true;
    }
    return false;
}

static rest_step ask_quorum;

static void check_quorum(struct rest_call *call)
{
    struct examination *examination = call->state;
    const struct describe_quorum_response_partition *quorum = described_quorum(examination->quorum);
    bool is_in_doubt = quorum ? quorum_majority_is_late(quorum) : !examination->quorum->err;
    bool may_improve = is_in_doubt || (quorum && awaits_voter(call->admin->view->image, quorum));
    if (may_improve && examination->retries++ < (is_in_doubt ? LEADERLESS_RETRIES : QUORUM_RETRIES)) {
        rest_then_after(call, QUORUM_RETRY_MS, ask_quorum);
        return;
    }

    if (quorum) {
        examination->diagnosis.voters = examination->quorum->response;
        diagnose_quorum(&examination->diagnosis, quorum, examination->sent_ms,
                        env_wall(call->admin->runtime->env));
        examination->balancer_until_ms = env_now(call->admin->runtime->env) + BALANCER_CURRENT_MS_MAX;
        ask_balancer(call);
    } else if (!goes_on_without_quorum(call)) {
        diagnose_no_quorum(&examination->diagnosis, STR_NULL);
        ask_brokers(call);
    }
}

static void ask_quorum(struct rest_call *call)
{
    struct examination *examination = call->state;
    if (goes_on_without_quorum(call))
        return;

    examination->sent_ms = env_wall(call->admin->runtime->env);
    examination->quorum = rest_ask_quorum(call);
    rest_then(call, check_quorum);
}

void rest_get_doctor(struct rest_call *call)
{
    call->state = arena_zalloc(&call->arena, sizeof(struct examination));
    call->on_free = examination_free;
    if (rest_authorize_cluster(call))
        ask_quorum(call);
}
