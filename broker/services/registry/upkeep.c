/*
 * upkeep.c - what the registry does for its ids without a call; see parts.h.
 *
 * Brokers report the highest id to the controller, where it outlasts _schemas. And the leader repairs what
 * another registry has left as soon as it may write, before compaction can remove an id's first schema.
 */
#include "broker/services/registry/parts.h"

#include "broker/base/metadata/levels.h"
#include "broker/base/metadata/registry_ids.h"
#include "broker/core/quorum/channel.h"
#include "broker/services/registry/state_ids.h"
#include "messages.h"

#include <stdio.h>

/* The connection is shared with heartbeats, and a timeout would close it. */
enum { REPORT_TIMEOUT_MS = 30000, ALTER_CONFIGS_VERSION = 1, UPKEEP_RETRY_MS = 1000 };

/* Only the metadata tells whether the report has taken effect. */
static void on_reported(void *context, enum err err, void *body, struct arena *arena)
{
    struct registry *registry = context;
    (void)err;
    (void)body;
    (void)arena;

    verify(registry->upkeep.is_reporting);
    registry->upkeep.is_reporting = false;
    registry->upkeep.report_ms = registry_now(registry) + UPKEEP_RETRY_MS;
}

static void report_if_due(struct registry *registry)
{
    struct registry_upkeep *upkeep = &registry->upkeep;
    int32_t highest_id = registry_state_highest_id(registry->follower.state);

    if (highest_id - registry->topic.reported_id < ID_REPORT_STEP || upkeep->is_reporting ||
        !image_checks_nodes(registry->parts.view->image))
        return;
    if (highest_id == upkeep->sent_id && !registry_is_due(registry, upkeep->report_ms))
        return;

    char text[sizeof "-2147483648"];
    snprintf(text, sizeof text, "%d", highest_id);
    struct incremental_alter_configs_request_config config = {.name = STR(REGISTRY_IDS_KEY_HIGHEST),
                                                              .value = str_of(text)};
    struct incremental_alter_configs_request_resource resource = {
        .resource_type = RESOURCE_CONTROLLER, .resource_name = STR(REGISTRY_IDS), .configs = {&config, 1}};

    upkeep->is_reporting = true;
    upkeep->sent_id = highest_id;
    channel_call(registry->parts.quorum,
                 &(struct call){on_reported, registry, API_INCREMENTAL_ALTER_CONFIGS, ALTER_CONFIGS_VERSION,
                                REPORT_TIMEOUT_MS},
                 &(struct incremental_alter_configs_request){.resources = {&resource, 1}});
}

static bool allows_all(void *context, const struct registry_right *right)
{
    (void)context;
    (void)right;
    return true;
}

static void on_repaired(void *context, const struct registry_outcome *outcome)
{
    struct registry *registry = context;
    (void)outcome;

    verify(registry->upkeep.is_repairing);
    registry->upkeep.is_repairing = false;
    registry->upkeep.repair_ms = registry_now(registry) + UPKEEP_RETRY_MS;
}

static void repair_if_due(struct registry *registry)
{
    struct registry_upkeep *upkeep = &registry->upkeep;

    if (upkeep->is_repairing || !registry_state_needs_repair(registry->follower.state) ||
        !lead_may_decide(registry) || !registry_is_due(registry, upkeep->repair_ms))
        return;

    upkeep->is_repairing = true;
    registry_submit(
        registry,
        &(struct registry_request){.method = STR(REGISTRY_REPAIR), .caller = {.allows = allows_all}},
        on_repaired, registry);
}

void upkeep_settle(struct registry *registry)
{
    verify(registry->is_following);
    if (registry->is_closed)
        return;

    report_if_due(registry);
    repair_if_due(registry);
}
