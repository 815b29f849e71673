/*
 * status.c - the cluster in JSON, for the console and for scripts; see admin.h.
 *
 * Every node has the metadata of all, so any of them tells the whole. What is told of ten thousand partitions
 * is added up once for each change of the metadata, not for each look at it.
 */
#include "broker/base/metadata/deleted_topics.h"
#include "broker/core/replica/ownership.h"
#include "broker/core/replica/tiered.h"
#include "broker/front/health/metrics_loops.h"
#include "broker/front/health/replica_health.h"
#include "broker/front/http/access.h"
#include "common/printable.h"
#include "common/version.h"
#include "messages.h"

#include <stdlib.h>

enum { TOPICS_TOLD = 300, GROUPS_TOLD = 100, PLACES_TOLD = 100 };

static bool may_describe_cluster(const struct http_conn *conn)
{
    return access_may_describe(conn, ACL_CLUSTER, ACL_CLUSTER_NAME);
}

/* ---- topics and brokers ---- */

struct topic_row {
    const struct topic *topic;
    int32_t offline, lacking; /* Partitions without a leader, and without some replica. */
};

struct broker_row {
    int64_t leads, replicas, missing; /* The last: partitions with which it should be in sync and is not. */
};

struct summary {
    VEC(struct topic_row) topics;
    struct map brokers; /* Id -> struct broker_row */
    int64_t partitions, offline, lacking;
};

static struct broker_row *row_of(struct summary *summary, int32_t id)
{
    struct broker_row *row = map_get_int(&summary->brokers, id);
    if (!row) {
        row = mem_zalloc(sizeof *row);
        map_put_int(&summary->brokers, id, row);
    }
    return row;
}

static void add_topic(struct summary *summary, const struct topic *topic)
{
    struct topic_row row = {.topic = topic};
    for (int32_t i = 0; i < topic->partition_count; i++) {
        const struct meta_partition *partition = &topic->partitions[i];
        row.offline += partition->leader < 0;
        row.lacking += is_under_replicated(partition);
        if (partition->leader >= 0)
            row_of(summary, partition->leader)->leads++;
        for (int32_t r = 0; r < partition->replicas.count; r++) {
            struct broker_row *broker = row_of(summary, partition->replicas.ids[r]);
            broker->replicas++;
            broker->missing += is_out_of_sync(partition, partition->replicas.ids[r]);
        }
    }
    summary->partitions += topic->partition_count;
    summary->offline += row.offline;
    summary->lacking += row.lacking;
    vec_push(&summary->topics, row);
}

/* Trouble first, then what people have made, then what the cluster keeps for itself. */
static int rank(const struct topic_row *row)
{
    return (row->offline ? 0 : row->lacking ? 2 : 4) + topic_is_internal(str_of(row->topic->name));
}

static int by_interest(const void *a, const void *b)
{
    const struct topic_row *one = a, *other = b;
    int order = rank(one) - rank(other);
    return order ? order : strcmp(one->topic->name, other->topic->name);
}

static void print_brokers(const struct image *image, struct summary *summary, bool with_listeners,
                          struct buf *out)
{
    const struct image_broker *broker;
    buf_printf(out, "\"brokers\":[");
    bool first = true;
    for (size_t at = 0; map_next(&image->brokers, &at, &broker); first = false) {
        const struct meta_broker *info = &broker->info;
        const struct broker_row *row = row_of(summary, info->id);
        buf_printf(out,
                   "%s{\"id\":%d,\"alive\":%s,\"leads\":%lld,\"replicas\":%lld,\"missing\":%lld,\"rack\":",
                   first ? "" : ",", info->id, info->fenced ? "false" : "true", (long long)row->leads,
                   (long long)row->replicas, (long long)row->missing);
        printable_put_json(out, info->rack);
        buf_printf(out, ",\"listeners\":[");
        for (int32_t i = 0; with_listeners && i < info->endpoint_count; i++) {
            struct buf text = {0};
            buf_printf(&text, "%.*s://%.*s:%d", STR_ARG(info->endpoints[i].listener),
                       STR_ARG(info->endpoints[i].host), info->endpoints[i].port);
            buf_printf(out, "%s", i ? "," : "");
            printable_put_json(out, (struct str){(char *)text.data, (int32_t)text.size});
            buf_free(&text);
        }
        buf_printf(out, "]}");
    }
    buf_printf(out, "],");
}

static void print_summary(const struct image *image, const struct http_conn *conn, struct buf *out)
{
    struct summary summary = {0};
    const struct topic *topic;
    for (size_t at = 0; image_next_visible(image, &at, &topic);)
        if (access_may_describe(conn, ACL_TOPIC, str_of(topic->name)))
            add_topic(&summary, topic);
    if (summary.topics.count)
        qsort(summary.topics.items, summary.topics.count, sizeof(struct topic_row), by_interest);
    print_brokers(image, &summary, may_describe_cluster(conn), out);
    buf_printf(
        out, "\"topicCount\":%zu,\"partitions\":%lld,\"offline\":%lld,\"underReplicated\":%lld,\"topics\":[",
        summary.topics.count, (long long)summary.partitions, (long long)summary.offline,
        (long long)summary.lacking);
    for (size_t i = 0; i < summary.topics.count && i < TOPICS_TOLD; i++) {
        const struct topic_row *found = &summary.topics.items[i];
        buf_printf(out, "%s{\"name\":", i ? "," : "");
        printable_put_json(out, str_of(found->topic->name));
        buf_printf(
            out, ",\"partitions\":%d,\"replicas\":%d,\"offline\":%d,\"underReplicated\":%d,\"internal\":%s}",
            found->topic->partition_count,
            found->topic->partition_count ? found->topic->partitions[0].replicas.count : 0, found->offline,
            found->lacking, topic_is_internal(str_of(found->topic->name)) ? "true" : "false");
    }
    buf_printf(out, "]");
    map_free_with_values(&summary.brokers);
    vec_free(&summary.topics);
}

/* ---- this node ---- */

static void print_node(struct admin *admin, struct buf *out)
{
    const struct traffics *traffics = &admin->replicas->traffics;
    const struct topic_traffic *traffic;
    struct topic_traffic sum = traffics->gone;
    struct usage usage = {0};
    uint64_t requests = 0;
    struct quantiles times;
    size_t connections = (size_t)loops_connections(&admin->health, -1);
    for (size_t at = 0; map_next(&traffics->topics, &at, &traffic);)
        traffic_add(&sum, traffic);
    for (int i = 0; i < REQUEST_KINDS; i++)
        requests += loops_request_times(&admin->health, i, &times) ? times.count : 0;
    if (admin->runtime->env->ops->usage)
        admin->runtime->env->ops->usage(admin->runtime->env, &usage);
    buf_printf(out,
               "\"self\":{\"id\":%d,\"version\":\"" CAIRN_VERSION "\","
               "\"startedMs\":%lld,\"recordsIn\":%llu,\"bytesIn\":%llu,\"bytesOut\":%llu,"
               "\"replicaBytesIn\":%llu,\"replicaBytesOut\":%llu,\"requests\":%llu,\"connections\":%zu,"
               "\"memory\":%lld,\"cpuMs\":%lld,\"p99Ms\":{",
               admin->runtime->id, (long long)usage.start_ms,
               (unsigned long long)(sum.records_in + sum.replica_records_in),
               (unsigned long long)sum.bytes_in, (unsigned long long)sum.bytes_out,
               (unsigned long long)sum.replica_bytes_in, (unsigned long long)sum.replica_bytes_out,
               (unsigned long long)requests, connections, (long long)usage.resident_bytes,
               (long long)(usage.cpu_ns / 1000000));
    static const int16_t kinds[] = {API_PRODUCE, API_FETCH, API_METADATA};
    for (size_t i = 0; i < countof(kinds); i++) {
        bool any = loops_request_times(&admin->health, kinds[i], &times);
        buf_printf(out, "%s\"%s\":%.3f", i ? "," : "", wire_apis[kinds[i]].name,
                   any ? (double)quantiles_at(&times, 0.99, env_now(admin->runtime->env)) / 1000 : 0.0);
    }
    buf_printf(out, "}},");
}

static bool may_see_event(const struct http_conn *conn, const struct happening *event)
{
    const char *dash =
        event->type == EVENT_CREATED || event->type == EVENT_DELETED ? NULL : strrchr(event->subject, '-');
    struct str topic =
        dash ? (struct str){event->subject, (int32_t)(dash - event->subject)} : str_of(event->subject);
    return str_empty(topic) ? may_describe_cluster(conn) : access_may_describe(conn, ACL_TOPIC, topic);
}

static void print_events(const struct events *events, const struct http_conn *conn, struct buf *out)
{
    struct events *visible = mem_zalloc(sizeof *visible);
    for (uint32_t i = events->count < EVENTS_KEPT ? 0 : events->count - EVENTS_KEPT; i < events->count; i++)
        if (may_see_event(conn, &events->list[i % EVENTS_KEPT]))
            visible->list[visible->count++] = events->list[i % EVENTS_KEPT];
    events_print(visible, out);
    mem_free(visible);
}

static void print_quorum(const struct raft *raft, struct buf *out)
{
    buf_printf(out, "\"controller\":%d,\"epoch\":%d,\"voters\":[", raft_known_leader(raft),
               raft->durable.epoch);
    for (size_t i = 0; i < raft->voters.count; i++)
        buf_printf(out, "%s%d", i ? "," : "", raft->voters.items[i].id);
    buf_printf(out, "],");
}

/* The members of print_quorum() and print_node(), for a principal that may not describe the cluster. */
static void print_withheld(const struct admin *admin, struct buf *out)
{
    static const char *const figures[] = {
        "version",         "startedMs", "recordsIn",   "bytesIn", "bytesOut", "replicaBytesIn",
        "replicaBytesOut", "requests",  "connections", "memory",  "cpuMs"};

    buf_printf(out, "\"controller\":null,\"epoch\":null,\"voters\":[],\"self\":{\"id\":%d,",
               admin->runtime->id);
    for (size_t i = 0; i < countof(figures); i++)
        buf_printf(out, "\"%s\":null,", figures[i]);
    buf_printf(out, "\"p99Ms\":{}},");
}

void status_print_cluster(struct admin *admin, const struct http_conn *conn, struct buf *out)
{
    buf_printf(out, "{\"cluster\":");
    printable_put_json(out, str_of(admin->view->image->cluster_id));
    buf_printf(out, ",\"nowMs\":%lld,", (long long)env_wall(admin->runtime->env));
    if (may_describe_cluster(conn)) {
        print_quorum(&admin->quorum->raft, out);
        print_node(admin, out);
    } else {
        print_withheld(admin, out);
    }
    bool filtered = access_is_filtered(conn);
    if (!filtered && (admin->summary_offset != admin->view->image->next_offset || admin->summary.size == 0)) {
        admin->summary.size = 0;
        admin->summary_offset = admin->view->image->next_offset;
        print_summary(admin->view->image, conn, &admin->summary);
    }
    if (filtered)
        print_summary(admin->view->image, conn, out);
    else
        buf_put(out, admin->summary.data, admin->summary.size);
    buf_printf(out, ",\"events\":");
    print_events(&admin->events, conn, out);
    buf_printf(out, "}\n");
}

/* ---- one topic ---- */

static void print_ids(struct buf *out, const char *name, const struct id_list *list)
{
    buf_printf(out, ",\"%s\":[", name);
    for (int32_t i = 0; i < list->count; i++)
        buf_printf(out, "%s%d", i ? "," : "", list->ids[i]);
    buf_put_u8(out, ']');
}

bool status_print_topic(const struct admin *admin, const struct http_conn *conn, struct str name,
                        struct buf *out)
{
    const struct topic *topic = image_topic(admin->view->image, name);
    bool with_sizes = may_describe_cluster(conn); /* As for DescribeLogDirs. */
    if (!topic)
        return false;
    buf_printf(out, "{\"name\":");
    printable_put_json(out, name);
    buf_printf(out, ",\"partitions\":[");
    for (int32_t i = 0; i < topic->partition_count; i++) {
        const struct meta_partition *state = &topic->partitions[i];
        const struct partition *here = replicas_peek(admin->replicas, topic->id, i);
        buf_printf(out, "%s{\"id\":%d,\"leader\":%d,\"epoch\":%d", i ? "," : "", i, state->leader,
                   state->leader_epoch);
        print_ids(out, "replicas", &state->replicas);
        print_ids(out, "isr", &state->isr);
        struct partition_figures figures =
            here && here->log ? partition_figures(here) : (struct partition_figures){0};
        if (here && here->log) /* Of a follower the last it has heard. */
            buf_printf(out, ",\"start\":%lld,\"end\":%lld", (long long)figures.start_offset,
                       (long long)figures.high_watermark);
        if (with_sizes && here && here->log)
            buf_printf(out, ",\"bytes\":%lld", (long long)figures.size);
        if (with_sizes && here && here->log && here->tier)
            buf_printf(out, ",\"local_start\":%lld,\"remote_bytes\":%lld",
                       (long long)figures.local_start_offset, (long long)tier_size(&here->tier->state));
        buf_put_u8(out, '}');
    }
    buf_printf(out, "]}\n");
    return true;
}

/* ---- groups ---- */

struct group_row {
    const struct described_group *group;
    int64_t lag;
    int32_t place_count; /* In topics that the client may describe. */
};

static int by_lag(const void *a, const void *b)
{
    const struct group_row *one = a, *other = b;
    if (one->lag != other->lag)
        return one->lag > other->lag ? -1 : 1;
    int32_t shared =
        one->group->id.size < other->group->id.size ? one->group->id.size : other->group->id.size;
    int order = memcmp(one->group->id.data, other->group->id.data, (size_t)shared);
    return order ? order : one->group->id.size - other->group->id.size;
}

static void print_reasons(struct buf *out, struct str lines)
{
    buf_printf(out, ",\"rebalances\":[");
    struct group_rebalance rebalance;
    for (bool first = true; group_next_rebalance(&lines, &rebalance); first = false) {
        buf_printf(out, "%s{\"at\":%lld,\"reason\":", first ? "" : ",", (long long)rebalance.at_ms);
        printable_put_json(out, rebalance.reason);
        buf_put_u8(out, '}');
    }
    buf_put_u8(out, ']');
}

static void print_group(struct buf *out, const struct http_conn *conn, const struct group_row *row)
{
    const struct described_group *group = row->group;
    buf_printf(out, "{\"id\":");
    printable_put_json(out, group->id);
    buf_printf(out, ",\"state\":");
    printable_put_json(out, group->state);
    buf_printf(out, ",\"type\":");
    printable_put_json(out, str_of(group_type_names[group->type]));
    buf_printf(out, ",\"coordinator\":%d,\"members\":%d,\"lag\":%lld", group->coordinator,
               group->is_described ? (int)group->members.count : -1, (long long)row->lag);
    print_reasons(out, group->rebalances);
    buf_printf(out, ",\"partitionCount\":%d,\"partitions\":[", row->place_count);
    for (size_t i = 0, told = 0; i < group->partitions.count && told < PLACES_TOLD; i++) {
        const struct described_partition *place = &group->partitions.items[i];
        if (!access_may_describe(conn, ACL_TOPIC, place->id.topic))
            continue;
        buf_printf(out, "%s{\"topic\":", told++ ? "," : "");
        printable_put_json(out, place->id.topic);
        buf_printf(out, ",\"partition\":%d,\"offset\":%lld,\"end\":%lld,\"lag\":%lld}", place->id.index,
                   (long long)place->committed, (long long)place->end, (long long)place->lag);
    }
    buf_printf(out, "]}");
}

void status_print_groups(const struct survey *survey, const struct http_conn *conn, struct buf *out)
{
    size_t count = 0;
    struct group_row *rows = mem_alloc((survey->groups.count + 1) * sizeof *rows);
    for (size_t i = 0; i < survey->groups.count; i++) {
        const struct described_group *group = &survey->groups.items[i];
        if (!access_may_describe(conn, ACL_GROUP, group->id))
            continue;
        struct group_row *row = &rows[count++];
        *row = (struct group_row){.group = group};
        for (size_t p = 0; p < group->partitions.count; p++) {
            int64_t lag = group->partitions.items[p].lag;
            if (!access_may_describe(conn, ACL_TOPIC, group->partitions.items[p].id.topic))
                continue;
            row->lag = sum_capped(row->lag, lag > 0 ? lag : 0);
            row->place_count++;
        }
    }
    qsort(rows, count, sizeof *rows, by_lag);
    buf_printf(out, "{\"groupCount\":%zu,\"groups\":[", count);
    for (size_t i = 0; i < count && i < GROUPS_TOLD; i++) {
        buf_printf(out, "%s", i ? "," : "");
        print_group(out, conn, &rows[i]);
    }
    buf_printf(out, "]}\n");
    mem_free(rows);
}
