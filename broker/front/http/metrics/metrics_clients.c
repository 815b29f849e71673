/* metrics_clients.c - what clients say of themselves (KIP-714), under the names that they use; see admin.h.
 */
#include "broker/base/telemetry/exposition.h"
#include "broker/front/http/metrics/metrics.h"

struct family { /* All of one metric. */
    char *name;
    struct buf lines;
};

static struct family *family_of(struct map *families, const struct client_figure *figure)
{
    struct family *family = map_get_str(families, str_of(figure->name));
    if (family)
        return family;
    family = mem_zalloc(sizeof *family);
    family->name = mem_copy_str(str_of(figure->name));
    metric_begin(&family->lines, family->name, figure->counter ? "counter" : "gauge",
                 "Client metric, as pushed by the client (KIP-714)");
    map_put_str(families, str_of(figure->name), family);
    return family;
}

/* `size`: of all lines so far. Yields for how many there is no room. */
static int64_t tell_client(struct map *families, const struct telemetry_client *client, size_t *size)
{
    int64_t left_out = 0;
    struct buf labels = {0};
    struct client_figure figure;
    const char *name, *value;
    label_put(&labels, "client_id", client->traits[TRAIT_CLIENT_ID]);
    label_put(&labels, "client_instance_id", client->traits[TRAIT_INSTANCE]);
    size_t own = labels.size;
    for (size_t at = 0; figure_next(&client->figures, &at, &figure); labels.size = own) {
        struct family *family = family_of(families, &figure);
        while (figure.labels > 0) {
            figure_label(&figure, &name, &value);
            label_put(&labels, name, str_of(value));
        }
        size_t before = family->lines.size;
        if (*size < EXPOSITION_MAX)
            metric_put_real(&family->lines, family->name, &labels, figure.value);
        else
            left_out++;
        *size += family->lines.size - before;
    }
    buf_free(&labels);
    return left_out;
}

void metrics_of_clients(struct admin *admin, struct buf *out)
{
    struct telemetry *telemetry = admin->telemetry;
    struct map families = {0};
    struct family *family;
    int64_t left_out = 0, now_ms = env_now(admin->runtime->env);
    size_t size = 0;
    telemetry_sweep(telemetry, now_ms);
    list_each(&telemetry->clients, link) {
        const struct telemetry_client *client = (const struct telemetry_client *)(const void *)link;
        if (telemetry_counts(client, now_ms))
            left_out += tell_client(&families, client, &size);
        left_out += client->figures.left_out;
    }
    for (size_t at = 0; map_next(&families, &at, &family);) {
        buf_put(out, family->lines.data, family->lines.size);
        buf_free(&family->lines);
        mem_free(family->name);
        mem_free(family);
    }
    map_free(&families);
#define NAME(what) "kafka_server_client_metrics_" what
    metric_gauge(out, NAME("instance_count"), "Client instances registered for client metrics (KIP-714)",
                 (int64_t)telemetry->by_id.count);
    metric_gauge(out, NAME("left_out"), "Client metrics omitted because of size limits", left_out);
    metric_counter(out, NAME("unknown_subscription_request_total"),
                   "PushTelemetry requests rejected with UNKNOWN_SUBSCRIPTION_ID",
                   telemetry->unknown_subscriptions);
    metric_counter(out, NAME("throttle_total"),
                   "Telemetry requests throttled for arriving before the push interval",
                   telemetry->throttled);
#undef NAME
}
