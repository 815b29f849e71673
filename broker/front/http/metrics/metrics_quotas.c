/* metrics_quotas.c - bytes and throttled time by user and by quota; quota/meters.h bounds their number. */
#include "broker/base/quota/meters.h"
#include "broker/base/telemetry/exposition.h"
#include "broker/front/http/metrics/metrics.h"

#include <stdlib.h>

enum { FIGURES = 3, MS_PER_S = 1000 };

struct family {
    const char *name, *type, *help;
    struct buf lines;
};

static void put_figures(struct family families[FIGURES], const struct buf *labels,
                        const double values[FIGURES])
{
    for (int i = 0; i < FIGURES; i++) {
        if (families[i].lines.size == 0)
            metric_begin(&families[i].lines, families[i].name, families[i].type, families[i].help);
        metric_put_real(&families[i].lines, families[i].name, labels, values[i]);
    }
}

static void put_families(struct family families[FIGURES], struct buf *out)
{
    for (int i = 0; i < FIGURES; i++) {
        buf_put(out, families[i].lines.data, families[i].lines.size);
        buf_free(&families[i].lines);
    }
}

static void put_user(struct family families[FIGURES], const struct meter *meter, const char *label,
                     struct str value)
{
    struct buf labels = {0};
    uint64_t throttled_ms = 0;
    for (int kind = 0; kind < QUOTA_KINDS; kind++)
        throttled_ms += tally_total(&meter->throttled_ms[kind]);

    label_put(&labels, label, value);
    put_figures(families, &labels,
                (double[]){(double)tally_total(&meter->used[QUOTA_PRODUCE]),
                           (double)tally_total(&meter->used[QUOTA_FETCH]), (double)throttled_ms / MS_PER_S});
    buf_free(&labels);
}

static void put_users(const struct meter_table *users, struct buf *out)
{
    struct family families[FIGURES] = {
        {"cairn_user_produce_bytes_total", "counter", "Bytes of the user's Produce requests", {0}},
        {"cairn_user_fetch_bytes_total", "counter", "Bytes of records that the user has fetched", {0}},
        {"cairn_user_throttle_seconds_total",
         "counter",
         "Time that quotas paused the user's connections",
         {0}}};
    const struct meter *meter = NULL;

    for (size_t at = 0; (meter = meter_next(users, &at));)
        put_user(families, meter, "user", meter->name);
    put_user(families, &users->overflow, "overflow", STR("true"));
    put_families(families, out);
}

/* A default has a label of its own, since any text could be somebody's name. */
static void label_part(struct buf *labels, const char *label, struct str name, const char *default_label,
                       bool is_default)
{
    if (is_default)
        label_put(labels, default_label, STR("true"));
    else if (name.size >= 0)
        label_put(labels, label, name);
}

static void put_quota(struct family families[FIGURES], const struct meter *meter, enum quota_kind kind,
                      double limit)
{
    struct buf labels = {0};
    struct quota_entity entity;
    quota_entity_parse(meter->name, &entity);
    label_put(&labels, "quota", str_of(quota_keys[kind]));
    label_part(&labels, "user", entity.user, "default_user", entity.any_user);
    label_part(&labels, "client_id", entity.client_id, "default_client_id", entity.any_client_id);
    label_part(&labels, "ip", entity.ip, "default_ip", entity.any_ip);

    size_t used_size = families[1].lines.size;
    put_figures(families, &labels,
                (double[]){limit, meter_in_quota_unit(kind, (double)tally_total(&meter->used[kind])),
                           (double)tally_total(&meter->throttled_ms[kind]) / MS_PER_S});
    if (kind == QUOTA_MUTATION) /* Its use is not measured. */
        families[1].lines.size = used_size;
    buf_free(&labels);
}

void metrics_of_quotas(const struct admin *admin, struct buf *out)
{
    struct family families[FIGURES] = {
        {"cairn_quota_limit", "gauge", "Value of the quota", {0}},
        {"cairn_quota_used_total", "counter", "Use of the quota; its rate has the quota's unit", {0}},
        {"cairn_quota_throttle_seconds_total", "counter", "Time that the quota paused connections", {0}}};
    const struct meter *meter = NULL;
    if (!admin->runtime->roles.broker)
        return;

    put_users(&admin->meters->users, out);
    for (size_t at = 0; (meter = meter_next(&admin->meters->quotas, &at));)
        for (enum quota_kind kind = 0; kind < QUOTA_KINDS; kind++) {
            const char *limit =
                image_config(admin->view->image, RESOURCE_QUOTA, meter->name, quota_keys[kind]);
            if (limit)
                put_quota(families, meter, kind, strtod(limit, NULL));
        }
    put_families(families, out);
}
