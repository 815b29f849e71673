/*
 * admin_undo.c - with `busy-topics`, the admin client undeletes topics under their own names; see admin.h.
 *
 * That may replace a newer topic, which may come back in turn. Producers go on with their sequences, groups
 * and share groups where they were, and copiers exactly once, so the usual invariants apply to the topic.
 *
 * A response may be lost, so the committed metadata says what has become of a request. No topic is undeleted
 * while a lost DeleteTopics could still arrive.
 */
#include "tests/sim/api/admin.h"

#include "broker/base/metadata/deleted_topics.h"
#include "tests/sim/broker.h"
#include "tests/sim/controller/brokers.h"

enum { UNDONE_ONE_IN = 2 };

static struct world *world_of(const struct admin *admin)
{
    return admin->client.process.world;
}

static bool is_kept(const struct world *world, const struct subject *subject)
{
    const struct image *image = brokers_image(world);
    const struct topic *topic = image_topic_by_id(image, subject->former);
    return topic && topic->is_deleted && str_is(image_deleted_topic(image, topic).name, subject->name);
}

static bool names_former(const struct image *image, const struct subject *subject)
{
    const struct topic *topic = image_topic(image, str_of(subject->name));
    return topic && uuid_eq(topic->id, subject->former);
}

void undo_give_up(struct admin *admin, struct subject *subject)
{
    truth_await(world_of(admin), subject->former, false);
    subject->former = UUID_ZERO;
}

void undo_note_deletion(struct admin *admin)
{
    struct world *world = world_of(admin);
    struct subject *subject = admin->subject;
    if (!plan_has(&world->plan, WITH_BUSY_TOPICS))
        return;

    world_exercise(world, WITH_BUSY_TOPICS);
    if (!plan_has(&world->plan, WITH_UNDELETE) || admin->is_final)
        return;

    undo_give_up(admin, subject);
    subject->former = subject->id;
    truth_await(world, subject->former, true);
}

bool undo_choose(struct admin *admin)
{
    struct world *world = world_of(admin);
    admin->is_final = admin->is_refused = false;

    for (int i = 0; i < world->plan.topics; i++) {
        struct subject *subject = &admin->topics[i];
        if (uuid_is_zero(subject->former))
            continue;

        if (world->quiet || subject->haunted || !is_kept(world, subject)) {
            undo_give_up(admin, subject);
        } else if (world_draw(world, UNDONE_ONE_IN) == 0) {
            admin->subject = subject;
            admin->operation = OP_UNDO;
            return true;
        }
    }
    return false;
}

/* ---- the request ---- */

/* The coordinators remove the members that read this name, whatever they have promised them. */
static void begin(struct admin *admin)
{
    struct world *world = world_of(admin);
    struct subject *subject = admin->subject;
    const struct topic *replaced = image_topic(brokers_image(world), str_of(subject->name));

    world->truth->undeleted_us = INT64_MAX;
    memset(world->truth->counted_on_us, 0, sizeof world->truth->counted_on_us);
    if (!replaced)
        return;

    subject->id = replaced->id;
    truth_delete(world, subject->name, &subject->id);
    truth_await(world, subject->id, true);
}

static bool has_begun(const struct world *world)
{
    return world->truth->undeleted_us == INT64_MAX;
}

static void succeed(struct admin *admin)
{
    struct world *world = world_of(admin);
    struct subject *subject = admin->subject;
    for (int i = 1; i <= world->plan.nodes; i++) {
        const struct node *node = broker_node(&world->machines[i]);
        if (node &&
            (node->view.image->next_offset < admin->offset || !names_former(node->view.image, subject)))
            return;
    }

    world_say(world, "admin: %s is back on all nodes", subject->name);
    mark_if(!subject->exists, "busy-topics,undelete", "clients go on with an undeleted topic");
    mark_if(subject->exists, "busy-topics,undelete", "clients go on with a topic that has replaced another");
    truth_undelete(world, subject->former);
    undo_give_up(admin, subject);
    world->truth->undeleted_us = world->now_us;

    subject->exists = true;
    subject->partitions = image_topic(brokers_image(world), str_of(subject->name))->partition_count;
    subject->former = subject->id;
    subject->id = UUID_ZERO;
    admin->subject = NULL;
}

/* Clients have left the topic that was to be replaced, so that is deleted all the same. */
static void fail(struct admin *admin)
{
    struct world *world = world_of(admin);
    struct subject *subject = admin->subject;

    undo_give_up(admin, subject);
    if (has_begun(world))
        world->truth->undeleted_us = world->now_us;

    truth_await(world, subject->id, false);
    admin->is_final = true;
    admin->operation = OP_DELETE;
    if (uuid_is_zero(subject->id))
        admin->subject = NULL;
}

void *undo_request(struct admin *admin, struct arena *arena)
{
    struct world *world = world_of(admin);
    struct subject *subject = admin->subject;
    const struct image *image = brokers_image(world);

    if (names_former(image, subject)) {
        succeed(admin);
        return NULL;
    }
    if (!is_kept(world, subject)) {
        fail(admin);
        return NULL;
    }

    /* The checkers may not have seen the newer topic's creation yet. */
    if (subject->exists && !image_topic(image, str_of(subject->name)))
        return NULL;
    if (!has_begun(world))
        begin(admin);

    struct alter_deleted_topic_request *request = wire_new(arena, alter_deleted_topic_request);
    request->name = str_of(subject->name);
    request->topic_id = subject->former;
    admin->offset = image->next_offset;

    /* After a refusal an earlier try may still work, unless the topic is gone. */
    if (admin->is_refused) {
        request->action = DELETED_TOPIC_DELETE_PERMANENTLY;
        map_put(&world->truth->purged, &subject->former, sizeof subject->former, world);
    } else {
        request->action = DELETED_TOPIC_UNDELETE;
        request->replace = subject->exists;
    }
    return request;
}

void undo_note_response(struct admin *admin, const struct alter_deleted_topic_response *response)
{
    admin->is_refused |= response && (response->error_code == KE_INVALID_CONFIG ||
                                      response->error_code == KE_POLICY_VIOLATION);
}
