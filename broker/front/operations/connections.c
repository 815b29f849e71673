/* connections.c - see connections.h. */
#include "broker/front/operations/connections.h"

#include "broker/base/acl/acl.h"
#include "common/address.h"
#include "common/minmax.h"
#include "protocol/kafka_error.h"

#include <stdlib.h>

/* ---- rows ---- */

struct str connection_group_name(const connection_row *row, enum connection_grouping by)
{
    const struct str names[CONNECTION_GROUPINGS] = {[GROUPED_BY_USER] = row->user,
                                                    [GROUPED_BY_CLIENT_ID] = row->client_id,
                                                    [GROUPED_BY_ADDRESS] = row->address,
                                                    [GROUPED_BY_SOFTWARE] = row->software};
    return names[by];
}

static void keep_if_shared(struct str *text, struct str other)
{
    if (!str_eq(*text, other))
        *text = STR_NULL;
}

static void add_to_group(connection_row *group, const connection_row *row)
{
    group->connection_count += row->connection_count;
    group->idle_ms = min_of(group->idle_ms, row->idle_ms);
    for (int i = 0; i < CONNECTION_COUNTERS; i++) {
        group->total.items[i] += row->total.items[i];
        group->last_minute.items[i] += row->last_minute.items[i];
    }

    keep_if_shared(&group->user, row->user);
    keep_if_shared(&group->client_id, row->client_id);
    keep_if_shared(&group->address, row->address);
    keep_if_shared(&group->software, row->software);
    keep_if_shared(&group->software_version, row->software_version);
}

bool connection_list_add(struct connection_list *list, connection_row *row)
{
    connection_row *group = NULL;
    if (list->by != GROUPED_BY_NOTHING) {
        struct buf key = {0};
        struct str version = list->by == GROUPED_BY_SOFTWARE ? row->software_version : STR_NULL;
        buf_printf(&key, "%.*s %.*s", STR_ARG(connection_group_name(row, list->by)), STR_ARG(version));
        group = map_get(&list->groups, key.data, key.size);
        if (!group)
            map_put(&list->groups, key.data, key.size, row);
        buf_free(&key);
    }

    if (group)
        add_to_group(group, row);
    else
        vec_push(&list->rows, row);
    return !group;
}

static int64_t recent_bytes(const connection_row *row)
{
    return row->last_minute.items[COUNTER_PRODUCED_BYTES] + row->last_minute.items[COUNTER_FETCHED_BYTES];
}

static int busiest_first(const void *a, const void *b)
{
    const connection_row *one = *(connection_row *const *)a;
    const connection_row *other = *(connection_row *const *)b;

    int64_t lead = recent_bytes(one) - recent_bytes(other);
    if (!lead)
        lead = one->last_minute.items[COUNTER_REQUESTS] - other->last_minute.items[COUNTER_REQUESTS];
    if (!lead)
        lead = other->idle_ms - one->idle_ms;
    return lead ? (lead < 0) - (lead > 0) : str_cmp(one->id, other->id);
}

void connection_list_sort(struct connection_list *list)
{
    if (list->rows.count > 1)
        qsort(list->rows.items, list->rows.count, sizeof(connection_row *), busiest_first);
}

void connection_list_free(struct connection_list *list)
{
    vec_free(&list->rows);
    map_free(&list->groups);
}

/* ---- requests ---- */

const char *connection_filter_check(const struct connection_filter *filter, bool closes)
{
    struct str address = filter->address;
    bool is_address = str_has_char(address, '/') ? acl_host_good(address) : address_parse(address).size > 0;
    if (address.size >= 0 && !is_address)
        return "the address must be an IP address, or a subnet such as 10.1.0.0/16";

    bool has_text = filter->user.size >= 0 || filter->client_id.size >= 0 || address.size >= 0 ||
                    filter->listener.size >= 0 || filter->group_id.size >= 0;
    bool has_condition =
        has_text || filter->broker_id >= 0 || filter->ids.count > 0 || filter->topics.count > 0;
    return closes && !has_condition ? "closing connections needs a filter or an id" : NULL;
}

static void print_condition(struct buf *out, const char *name, struct str value)
{
    if (value.size >= 0)
        buf_printf(out, "%s%s=%.*s", out->size ? " " : "", name, STR_ARG(value));
}

void connection_filter_print(const struct connection_filter *filter, struct buf *out)
{
    if (filter->broker_id >= 0)
        buf_printf(out, "broker=%d", filter->broker_id);
    print_condition(out, "address", filter->address);
    print_condition(out, "listener", filter->listener);
    print_condition(out, "user", filter->user);
    print_condition(out, "client-id", filter->client_id);
    print_condition(out, "group", filter->group_id);
    for (int32_t i = 0; i < filter->topics.count; i++)
        print_condition(out, "topic", filter->topics.items[i]);
    for (int32_t i = 0; i < filter->ids.count; i++)
        print_condition(out, "id", filter->ids.items[i]);
}

bool connections_grouping_of(struct str name, enum connection_grouping *by)
{
    static const char *const names[CONNECTION_GROUPINGS] = {NULL, "user", "client-id", "address", "software"};

    for (*by = GROUPED_BY_NOTHING; *by < CONNECTION_GROUPINGS; ++*by)
        if (str_is(name, names[*by]))
            return true;
    return false;
}

/* An id begins with that of its broker. */
bool connections_concern(const struct connections *self, int32_t broker)
{
    const struct connection_filter *filter = self->filter;
    const char *prefix = arena_printf(self->arena, "%d-", broker).data;
    bool is_named = filter->ids.count <= 0;

    for (int32_t i = 0; i < filter->ids.count; i++)
        is_named |= str_find(filter->ids.items[i], prefix) == 0;
    return is_named && (filter->broker_id < 0 || filter->broker_id == broker);
}

int16_t connections_key(const struct connections *self)
{
    return self->action == CONNECTIONS_LIST ? API_DESCRIBE_CONNECTIONS : API_CLOSE_CONNECTIONS;
}

const void *connections_request(const struct connections *self)
{
    struct buf encoded = {0};
    wire_encode(&connection_filter_message, 0, self->filter, &encoded, NULL);
    struct bytes filter = {memcpy(arena_alloc(self->arena, encoded.size), encoded.data, encoded.size),
                           (int32_t)encoded.size};
    buf_free(&encoded);

    if (self->action != CONNECTIONS_LIST) {
        struct close_connections_request *request = wire_new(self->arena, close_connections_request);
        *request = (struct close_connections_request){filter, self->action == CONNECTIONS_COUNT_CLOSABLE};
        return request;
    }

    struct describe_connections_request *request = wire_new(self->arena, describe_connections_request);
    *request = (struct describe_connections_request){.filter = filter,
                                                     .with_closed = self->with_closed,
                                                     .with_nodes = self->with_nodes,
                                                     .group_by = (int8_t)self->list.by,
                                                     .max_rows = self->max_rows};

    /* A group that is small on each broker may be large in the sum. */
    if (self->list.by != GROUPED_BY_NOTHING)
        request->max_rows = CONNECTION_ROWS_MAX;
    return request;
}

/* ---- results ---- */

static void note_problem(struct connections *self, int32_t broker, enum broker_absence absence,
                         const char *what)
{
    struct str message = arena_printf(self->arena, "broker %d %s", broker, what);
    vec_push(&self->problems, ((struct connections_problem){broker, absence, message}));
}

void connections_note_absent(struct connections *self, int32_t broker, enum broker_absence absence)
{
    static const char *const texts[] = {[BROKER_IS_FENCED] = "is down or fenced",
                                        [BROKER_IS_OLDER] =
                                            "runs an older release, which cannot list or close connections",
                                        [BROKER_IS_SILENT] = "did not respond"};

    note_problem(self, broker, absence, texts[absence]);
}

static void take_outcome(struct connections *self, int32_t broker,
                         const struct close_connections_response *outcome)
{
    self->matched += outcome->matched;
    if (outcome->error_code == KE_CLUSTER_AUTHORIZATION_FAILED) {
        self->denial = outcome->error_code;
        self->denial_message = outcome->error_message;
    } else if (outcome->error_code) {
        struct str what =
            arena_printf(self->arena, "responded with %s: %.*s", kafka_error_name(outcome->error_code),
                         STR_ARG(outcome->error_message));
        note_problem(self, broker, BROKER_IS_SILENT, what.data);
    }

    for (int32_t i = 0; i < outcome->stalled_loops.count; i++)
        note_problem(
            self, broker, BROKER_IS_SILENT,
            arena_printf(self->arena, "has a stalled event loop (number %d)", outcome->stalled_loops.items[i])
                .data);
}

void connections_take(struct connections *self, int32_t broker, void *response)
{
    self->responses++;
    if (self->action != CONNECTIONS_LIST) {
        take_outcome(self, broker, response);
        return;
    }

    struct describe_connections_response *listed = response;
    struct close_connections_response outcome = {
        .error_code = listed->error_code,
        .error_message = listed->error_message,
        .matched = listed->matched,
        .stalled_loops = {listed->stalled_loops.items, listed->stalled_loops.count}};
    take_outcome(self, broker, &outcome);
    self->credentials |= (uint8_t)listed->credentials;

    for (int32_t i = 0; i < listed->connections.count; i++) {
        connection_row *row = &listed->connections.items[i];
        if (row->total.count >= CONNECTION_COUNTERS && row->last_minute.count >= CONNECTION_COUNTERS)
            connection_list_add(&self->list, row);
    }
}

void connections_finish(struct connections *self)
{
    bool was_anyone_asked = self->responses > 0 || self->problems.count > 0;
    if (!was_anyone_asked && self->filter->broker_id >= 0)
        note_problem(self, self->filter->broker_id, BROKER_IS_FENCED, "is not in this cluster");

    connection_list_sort(&self->list);
    self->list.rows.count = min_of(self->list.rows.count, (size_t)self->max_rows);
}

void connections_clear(struct connections *self)
{
    connection_list_free(&self->list);
    vec_free(&self->problems);
    self->matched = 0;
    self->responses = 0;
    self->credentials = 0;
    self->denial = KE_NONE;
}
