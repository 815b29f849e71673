/* metrics_registry.c - the schema registry, as this broker has read it; see metrics.h. */
#include "broker/base/telemetry/exposition.h"
#include "broker/front/http/metrics/metrics.h"
#include "broker/services/registry/registry.h"
#include "broker/services/registry/state_ids.h"

#define PREFIX "cairn_schema_registry_"

struct series {
    const char *name, *label, *value;
};

static void put_series(struct buf *out, struct series series, int64_t number)
{
    struct buf labels = {0};

    label_put(&labels, series.label, str_of(series.value));
    metric_put(out, series.name, &labels, number);
    buf_free(&labels);
}

static void put_contents(struct buf *out, const struct registry_state *state)
{
    static const char versions[] = PREFIX "versions", schemas[] = PREFIX "schemas";
    struct registry_counts counts = registry_state_counts(state);

    metric_gauge(out, PREFIX "subjects", "Subjects with a version that is not deleted", counts.subjects);
    metric_begin(out, versions, "gauge", "Versions of all subjects");
    put_series(out, (struct series){versions, "state", "live"}, counts.versions);
    put_series(out, (struct series){versions, "state", "soft_deleted"}, counts.deleted_versions);

    metric_begin(out, schemas, "gauge", "Different schemas, also those of soft-deleted versions");
    for (enum schema_type type = 0; type < SCHEMA_TYPES; type++)
        put_series(out, (struct series){schemas, "type", schema_type_name(type)}, counts.schemas[type]);

    metric_gauge(out, PREFIX "highest_id", "The highest schema id of any context",
                 registry_state_highest_id(state));
    metric_gauge(out, PREFIX "memory_bytes", "Estimated memory of the registry on this broker", counts.bytes);
}

static void put_calls(struct buf *out, const struct registry_status *status)
{
    static const char calls[] = PREFIX "calls_total";
    static const char *const results[REGISTRY_RESULTS] = {
        [REGISTRY_SUCCESS] = "success",
        [REGISTRY_CLIENT_ERROR] = "client_error",
        [REGISTRY_SERVER_ERROR] = "server_error",
    };

    metric_begin(out, calls, "counter", "Calls that clients have sent to this broker, by their result");
    for (enum registry_result result = 0; result < REGISTRY_RESULTS; result++)
        put_series(out, (struct series){calls, "result", results[result]}, status->calls[result]);

    metric_gauge(out, PREFIX "waiting_calls", "Calls that wait on this broker", status->waiting_calls);
}

void metrics_of_registry(const struct admin *admin, struct buf *out)
{
    struct registry_status status = registry_status_of(admin->registry);
    if (!admin->health.has_registry_listener && !status.is_following)
        return;

    put_contents(out, registry_state_of(admin->registry));
    metric_gauge(out, PREFIX "memory_limit_bytes", "Memory beyond which the registry accepts nothing new",
                 status.bytes_max);
    put_calls(out, &status);

    metric_gauge(out, PREFIX "loading", "1 until this broker has first read _schemas to its end",
                 status.is_following && !status.is_loaded);
    metric_gauge(out, PREFIX "read_only", "1 while _schemas is mirrored or not managed", status.is_read_only);
    metric_gauge(out, PREFIX "offset", "The offset of _schemas up to which this broker has read",
                 status.next_offset);
    metric_gauge(out, PREFIX "skipped_records",
                 "Records of _schemas that cannot be read or give an id a second schema, since it was loaded",
                 status.skipped_records);
}
