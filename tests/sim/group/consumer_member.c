/*
 * consumer_member.c - a member of the new protocol (ConsumerGroupHeartbeat, KIP-848).
 *
 * The coordinator says what it has. It gives up what is missing there, takes what is new, and says so at
 * once.
 */
#include "tests/sim/group/member.h"

enum { CALL_MS = 5000, EPOCH_LEAVE = -1, EPOCH_LEAVE_STATIC = -2 };

static void on_answer(void *context, enum err err, void *body, struct arena *arena)
{
    struct member *member = context;
    const struct consumer_group_heartbeat_response *response = body;
    (void)arena;
    if (member->leaving) {
        member->asking = false;
        member_ends(member);
        return;
    }
    if (!member_answered(member, err, err ? KE_NONE : response->error_code)) {
        member->told = false; /* It says everything again. */
        return;
    }
    switch (response->error_code) {
    case KE_NONE: break;
    case KE_UNKNOWN_MEMBER_ID:
    case KE_FENCED_MEMBER_EPOCH:
        member_falls_out(member, 0);
        member_speak(member, 0);
        return;
    case KE_UNRELEASED_INSTANCE_ID: /* The process before this one is still counted on. */
        member_speak(member, MEMBER_RETRY_MS);
        return;
    default:
        world_fail(member->client.process.world, "G7", "%s: %s got %s in epoch %d", plan_group(member->group),
                   member->client.process.machine->host, kafka_error_name(response->error_code),
                   member->epoch);
    }
    member->epoch = response->member_epoch;
    member->told = true;
    member_heard(member);
    int64_t next_ms = response->heartbeat_interval_ms;
    if (response->assignment) {
        struct partition_set set = {0};
        PSET_READ(&set, response->assignment->topic_partitions);
        if (!pset_equal(&set, &member->assigned)) {
            member->told = false;
            next_ms = 0;
        }
        member_has(member, &set);
    }
    member_speak(member, next_ms);
}

static void speak(struct member *member)
{
    const struct plan *plan = &member->client.process.world->plan;
    struct arena arena = {0};
    struct consumer_group_heartbeat_request *request = wire_new(&arena, consumer_group_heartbeat_request);
    member_name_itself(member);
    if (member->leaving)
        member_falls_out(member, member->instance[0] ? EPOCH_LEAVE_STATIC : EPOCH_LEAVE);
    request->group_id = str_of(plan_group(member->group));
    request->member_id = str_of(member->id);
    request->member_epoch = member->epoch;
    request->instance_id = member_instance(member);
    if (!member->told && !member->leaving) {
        PSET_WRITE(&member->assigned, &arena, request->topic_partitions);
        if (member->epoch == 0 || world_draw(member->client.process.world, 2)) {
            request->rebalance_timeout_ms = plan->rebalance_ms;
            request->subscribed_topic_names.items =
                member_topics(member, &arena, &request->subscribed_topic_names.count);
        }
    }
    member_ask(member, &(struct call){on_answer, member, API_CONSUMER_GROUP_HEARTBEAT, 1, CALL_MS}, request);
    arena_free(&arena);
}

const struct member_protocol consumer_protocol = {speak};
