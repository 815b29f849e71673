/* voter_presence.c - see voter_presence.h. */
#include "broker/core/quorum/voter_presence.h"

#include "broker/base/metadata/levels.h"
#include "broker/core/controller/policies/node_checks.h"
#include "broker/core/quorum/quorum.h"

enum { SILENCE_MS = 2000, REGISTRATION_MS = 10000 };

/* A voter that fetches and cannot register must not keep all brokers of a new cluster fenced. */
static bool is_down(const struct quorum *quorum, const struct raft_voter *voter)
{
    int64_t now = env_now(quorum->runtime->env);
    bool has_had_time = quorum->enrol.epoch == quorum->raft.durable.epoch &&
                        now - quorum->enrol.listening_ms > REGISTRATION_MS;
    if (has_had_time && !quorum->controller->has_seen_older_node &&
        !node_is_registered(quorum->controller->image, voter->id))
        return true;

    return voter->id != quorum->runtime->id && now - voter->fetched_ms > SILENCE_MS;
}

void voter_presence_brief_controller(struct quorum *quorum)
{
    struct controller *controller = quorum->controller;
    controller->voters.count = controller->down_voters.count = 0;

    for (size_t i = 0; i < quorum->raft.voters.count && i < REPLICAS_MAX; i++) {
        const struct raft_voter *voter = &quorum->raft.voters.items[i];
        ids_add(&controller->voters, voter->id);
        if (is_down(quorum, voter))
            ids_add(&controller->down_voters, voter->id);
    }
    node_checks_note_releases(controller);
}
