/* backup_status.c - `cairn backup status`; the rule is in broker/front/diagnosis/backup_status.h. */
#include "broker/front/diagnosis/backup_status.h"

#include "broker/base/metadata/levels.h"
#include "broker/tools/cli/balancer_client.h"
#include "broker/tools/cli/cli.h"
#include "broker/tools/cli/connect.h"
#include "broker/tools/cli/mirror_view.h"
#include "broker/tools/cli/table.h"
#include "broker/tools/client/cluster.h"
#include "broker/tools/client/terminal.h"
#include "common/minmax.h"
#include "common/printable.h"

#include <stdio.h>
#include <time.h>

enum { RESPONSE_MS = 5000, EXCLUDED_PRINTED_MAX = 20, TIME_TEXT = 32 };
/* For how long, and how often, the brokers are asked again if the backup may just be catching up. */
enum { SETTLE_MS = 5000, SETTLE_PAUSE_MS = 250 };

struct inquiry {
    struct client *client;
    struct arena arena;
    VEC(const struct describe_node_response *) nodes;
    VEC(int32_t) unreachable;
    int16_t error; /* Of the last response that had one. */
    struct backup_status status;
};

/* ---- the brokers ---- */

static void ask_broker(struct inquiry *self, int32_t broker)
{
    static const bool never = false;
    struct patience patience = {&never, client_now(self->client) + RESPONSE_MS};
    struct describe_node_request request = {.include_backup = true};
    void *body = NULL;

    self->client->patience = &patience;
    enum err err = client_ask(self->client, broker, API_DESCRIBE_NODE, 0, &request, &self->arena, &body);
    self->client->patience = NULL;

    const struct describe_node_response *response = body;
    if (err)
        vec_push(&self->unreachable, broker);
    else if (response->error_code)
        self->error = response->error_code;
    else
        vec_push(&self->nodes, response);
}

/* Returns false after it has said why there is no status. */
static bool inquire(struct inquiry *self)
{
    bool has_request = mirror_level(self->client).supported >= CAIRN_HTTP_API;
    if (has_request) {
        const struct describe_cluster_response *cluster = cluster_brokers(self->client, false, &self->arena);
        for (int32_t i = 0; i < cluster->brokers.count; i++)
            ask_broker(self, cluster->brokers.items[i].broker_id);
    }

    if (client_complain("cannot describe the backup", STR(""), self->error, STR_NULL))
        return false;
    if (backup_status_judge(self->nodes.items, self->nodes.count, &self->arena, &self->status))
        return true;

    if (!has_request || self->nodes.count)
        fprintf(
            stderr,
            "cairn: this cluster has no continuous backup: it is Kafka, or a Cairn from before " CAIRN_FEATURE
            " %d. Upgrade all its nodes\n",
            CAIRN_BACKUP);
    else
        fprintf(stderr, "cairn: cannot describe the backup: no broker responds. Run cairn doctor\n");
    return false;
}

/* ---- JSON ---- */

static void put_excluded(struct table *table, const struct describe_node_response_backup *facts)
{
    struct buf json = {0};
    buf_put_u8(&json, '[');
    for (int32_t i = 0; i < facts->excluded_topics.count; i++) {
        buf_printf(&json, "%s{\"name\":", i ? "," : "");
        printable_put_json(&json, facts->excluded_topics.items[i].name);
        buf_printf(&json, ",\"reason\":\"%s\"}",
                   backup_exclusion_name(facts->excluded_topics.items[i].reason));
    }
    buf_put_u8(&json, ']');

    table_json(table, (struct str){(char *)json.data, (int32_t)json.size});
    buf_free(&json);
}

static void print_json(const struct inquiry *self, const struct args *args)
{
    const struct backup_status *status = &self->status;
    const struct describe_node_response_backup *facts = status->facts;
    bool is_named = backup_status_names_partition(status) && !str_empty(facts->limit_topic);
    struct table table =
        table_of(args, "state point_ms age_ms max_age_ms examined_ms since_ms limit topic partition reason "
                       "problem remedy bytes uncovered_partitions included_count excluded_count excluded "
                       "unreachable window_ms window_start_ms window_end_ms");

    table_text(&table, str_of(backup_health_name(status->health)));
    table_int_if(&table, status->age_ms >= 0, facts->cut_ms);
    table_int_if(&table, status->age_ms >= 0, status->age_ms);
    table_int(&table, status->max_age_ms);
    table_int_if(&table, facts->examined_ms > 0, facts->examined_ms);
    table_int_if(&table, facts->since_ms > 0, facts->since_ms);

    table_text(&table, str_of(status->limit));
    table_text(&table, is_named ? facts->limit_topic : STR_NULL);
    table_int_if(&table, is_named, facts->limit_partition);
    table_text(&table, status->reason);
    table_text(&table, status->problem);
    table_text(&table, status->remedy);

    table_int_if(&table, status->limit != NULL, facts->bytes);
    table_int_if(&table, status->limit != NULL, facts->uncovered);
    table_int(&table, facts->included);
    table_int(&table, facts->excluded);
    put_excluded(&table, facts);
    table_ids(&table, self->unreachable.items, (int32_t)self->unreachable.count);

    table_int_if(&table, status->window.length_ms >= 0, status->window.length_ms);
    table_int_if(&table, status->window.end_ms > 0, status->window.start_ms);
    table_int_if(&table, status->window.end_ms > 0, status->window.end_ms);
    table_print(&table);
}

/* ---- text ---- */

static void print_line(const char *label, struct str text)
{
    if (text.size > 0)
        printf("%-18s%.*s\n", label, TERMINAL_ARG(text));
}

static const char *time_text(int64_t ms, char text[TIME_TEXT])
{
    time_t seconds = ms / 1000;
    struct tm parts;

    if (!gmtime_r(&seconds, &parts) || !strftime(text, TIME_TEXT, "%Y-%m-%dT%H:%M:%SZ", &parts))
        text[0] = 0;
    return text;
}

static struct str point_text(struct inquiry *self)
{
    char time[TIME_TEXT];
    char age[SPAN_TEXT];
    if (self->status.age_ms < 0)
        return STR("none");

    return arena_printf(&self->arena, "%s, %s ago", time_text(self->status.facts->cut_ms, time),
                        span_print(self->status.age_ms, age));
}

/* Both ends are rounded inwards to whole seconds, so that --at accepts them. */
static struct str window_text(struct inquiry *self)
{
    const struct backup_window *window = &self->status.window;
    char start[TIME_TEXT], end[TIME_TEXT], length[SPAN_TEXT];
    int64_t start_ms = span_of(window->start_ms) + 999;

    span_print(window->length_ms, length);
    if (!window->end_ms || start_ms / 1000 > window->end_ms / 1000)
        return arena_printf(&self->arena, "empty; deleted records stay for %s", length);
    return arena_printf(&self->arena, "%s to %s; deleted records stay for %s", time_text(start_ms, start),
                        time_text(window->end_ms, end), length);
}

static void print_excluded(const struct describe_node_response_backup *facts)
{
    int32_t count = facts->excluded_topics.count;
    count = min_of(count, EXCLUDED_PRINTED_MAX);
    if (facts->excluded <= 0 || facts->since_ms <= 0)
        return;

    printf("Not backed up:\n");
    for (int32_t i = 0; i < count; i++)
        printf("  - %.*s: %s\n", TERMINAL_ARG(facts->excluded_topics.items[i].name),
               backup_exclusion_text(facts->excluded_topics.items[i].reason));
    if (facts->excluded > count)
        printf("  - %d more; -o json lists up to %d of those that you may describe\n",
               facts->excluded - count, BACKUP_EXCLUDED_LISTED_MAX);
}

static void print_text(struct inquiry *self)
{
    static const char *const states[BACKUP_HEALTHS] = {[BACKUP_HEALTH_OFF] = "OFF",
                                                       [BACKUP_HEALTH_NOT_IN_FORCE] = "NOT IN FORCE",
                                                       [BACKUP_HEALTH_NO_POINT] = "NO RESTORABLE POINT YET",
                                                       [BACKUP_HEALTH_CURRENT] = "current",
                                                       [BACKUP_HEALTH_BEHIND] = "BEHIND",
                                                       [BACKUP_HEALTH_NOT_EXAMINED] = "NOT EXAMINED",
                                                       [BACKUP_HEALTH_STORE_ERROR] = "STORE ERROR",
                                                       [BACKUP_HEALTH_STARTING] = "STARTING"};
    const struct backup_status *status = &self->status;
    const struct describe_node_response_backup *facts = status->facts;
    char size[SIZE_TEXT];

    print_line("Backup", str_of(states[status->health]));
    if (facts->since_ms > 0)
        print_line("Restorable point", point_text(self));
    if (status->window.length_ms >= 0)
        print_line("Undo window", window_text(self));
    print_line(status->health == BACKUP_HEALTH_CURRENT ? "Why not later" : "Reason", status->reason);
    print_line("Error", status->problem);
    print_line("What to do", status->remedy);

    print_line("Topics", arena_printf(&self->arena, "%d backed up or tiered, %d not", facts->included,
                                      facts->excluded));
    if (facts->uncovered > 0)
        print_line("First uploads", arena_printf(&self->arena, "%lld partitions have not finished theirs",
                                                 (long long)facts->uncovered));
    if (status->limit)
        print_line("In the store", str_of(size_print(facts->bytes, size)));
    print_excluded(facts);

    for (size_t i = 0; i < self->unreachable.count; i++)
        printf("Not checked: the config and the errors of broker %d, which does not respond\n",
               self->unreachable.items[i]);
}

int cli_backup_status(const struct args *args)
{
    struct inquiry self = {.client = client_open(args)};
    int64_t until_ms = client_now(self.client) + SETTLE_MS;
    bool is_known = inquire(&self);

    while (is_known && self.status.may_catch_up && client_now(self.client) < until_ms) {
        self.nodes.count = self.unreachable.count = 0;
        cluster_pause(self.client, SETTLE_PAUSE_MS);
        is_known = inquire(&self);
    }

    if (is_known && arg_json(args))
        print_json(&self, args);
    else if (is_known)
        print_text(&self);

    client_close(self.client);
    vec_free(&self.nodes);
    vec_free(&self.unreachable);
    arena_free(&self.arena);
    return is_known && self.status.health == BACKUP_HEALTH_CURRENT ? 0 : 1;
}
