/* alarms.c - H2, H3 and H5: what must never be said or done after ordinary events; see ordinary.h. */
#include "broker/base/metadata/balancing.h"
#include "broker/core/replica/aside.h"
#include "broker/front/http/admin.h"
#include "tests/sim/broker.h"
#include "tests/sim/ordinary/ordinary.h"

enum { ELECTION_UNCLEAN = 1 };

void alarms_watch(const struct machine *machine)
{
    const struct node *node = broker_node(machine);
    if (!ordinary_is_on(machine->world))
        return;

    if (node->admin->events.unclean_elections > 0)
        world_fail(machine->world, "H2", "%s counts an unclean election", machine->host);

    for (size_t i = 0; i < node->replicas.asides.list.count; i++) {
        const struct aside *aside = node->replicas.asides.list.items[i];
        const struct aside_manifest *manifest = &aside->manifest;
        if (aside_is_reported(aside))
            world_fail(machine->world, "H3", "%s-%d: %s sets the offsets from %lld to %lld aside as lost",
                       manifest->topic, manifest->partition, machine->host, (long long)manifest->first_offset,
                       (long long)manifest->end_offset);
    }
}

static bool is_intervention(int16_t key, const void *request)
{
    switch (key) {
    case API_ELECT_LEADERS:
        return ((const struct elect_leaders_request *)request)->election_type == ELECTION_UNCLEAN;
    case API_ALTER_BALANCER:
        return ((const struct alter_balancer_request *)request)->action >= BALANCER_RELEASE_ID;
    default: return false;
    }
}

void alarms_check_request(const struct machine *client, int16_t key, const void *request)
{
    if (ordinary_is_on(client->world) && is_intervention(key, request))
        world_fail(client->world, "H5", "%s helps the cluster with a request of API key %d", client->host,
                   key);
}
