/*
 * admin.c - creates the topics, and in some runs changes them all the time.
 *
 * One operation is under way at a time and is repeated until it is known what became of it. What the
 * administrator was told must be so in the end. A try that seemed lost can still arrive, long after the next
 * one has worked: so topics are deleted by their ids, and one that such a try could bring back is not deleted
 * at all.
 *
 * The topics that copiers read, and the dead-letter topic, are deleted only with `busy-topics`.
 *
 *   A1  what an admin client is told is true, on every broker that serves and has no blocked loop
 */
#include "tests/sim/api/admin.h"

#include "tests/sim/aimed/aimed.h"
#include "tests/sim/broker.h"
#include "tests/sim/controller/brokers.h"
#include "tests/sim/excuses.h"
#include "tests/sim/group/group_admin.h"
#include "tests/sim/loops.h"
#include "tests/sim/rare/rare.h"
#include "tests/sim/share/takings.h"
#include "tests/sim/storage/undelete.h"
#include "tests/sim/table/table.h"

enum { CALL_MS = 8000, PATIENCE_MS = 200, RETRY_MS = 100, SPREAD_MS = 2900, PARTITIONS_MAX = 6 };
enum { SHORT_PAUSE_MS = 200, DEAD_LETTERS_ONE_IN = 6 };

/* ---- asking ---- */

static void put_config(struct arena *arena, struct create_topics_request_config *config, const char *name,
                       int64_t value)
{
    config->name = str_of(name);
    config->value = arena_printf(arena, "%lld", (long long)value);
}

static void *create(struct admin *admin, struct arena *arena)
{
    const struct plan *plan = &admin->client.process.world->plan;
    struct create_topics_request *request = wire_new(arena, create_topics_request);
    wire_array(arena, &request->topics, create_topics_request_topic, 1);
    struct create_topics_request_topic *topic = &request->topics.items[0];
    topic->name = str_of(admin->subject->name);
    topic->num_partitions = admin->wanted;
    topic->replication_factor = (int16_t)plan->replicas;
    wire_array(arena, &topic->configs, create_topics_request_config, 5);
    put_config(arena, &topic->configs.items[0], "segment.bytes", plan->segment_bytes);
    put_config(arena, &topic->configs.items[1], "index.interval.bytes", plan->index_bytes);
    put_config(arena, &topic->configs.items[2], "file.delete.delay.ms", 1000);
    topic->configs.items[3].name = STR("cleanup.policy");
    topic->configs.items[3].value = plan->compact ? STR("compact") : STR("delete");
    if (plan->compact && plan->trim)
        topic->configs.items[3].value = STR("compact,delete");
    topic->configs.items[4].name = STR("remote.storage.enable");
    topic->configs.items[4].value = STR("true");
    topic->configs.count -= !plan->tier.is_tiered || plan->tier.enabled_later;
    table_admin_add_configs(plan, arena, topic);
    rewritten_add_configs(admin->client.process.world, arena, topic);
    return request;
}

static void *delete_topic(struct admin *admin, struct arena *arena)
{
    struct delete_topics_request *request = wire_new(arena, delete_topics_request);
    wire_array(arena, &request->topics, delete_topics_request_topic, 1);
    truth_delete(admin->client.process.world, admin->subject->name, &admin->subject->id);
    undo_note_deletion(admin);
    request->topics.items[0].topic_id = admin->subject->id;
    return uuid_is_zero(admin->subject->id) ? NULL : request;
}

static void *grow(struct admin *admin, struct arena *arena)
{
    struct create_partitions_request *request = wire_new(arena, create_partitions_request);
    wire_array(arena, &request->topics, create_partitions_request_topic, 1);
    request->topics.items[0].name = str_of(admin->subject->name);
    request->topics.items[0].count = admin->wanted;
    request->topics.items[0].assignments.count = -1;
    return request;
}

static void *configure(struct admin *admin, struct arena *arena)
{
    struct incremental_alter_configs_request *request = wire_new(arena, incremental_alter_configs_request);
    wire_array(arena, &request->resources, incremental_alter_configs_request_resource, 1);
    request->resources.items[0].resource_type = RESOURCE_TOPIC;
    request->resources.items[0].resource_name = str_of(admin->subject->name);
    wire_array(arena, &request->resources.items[0].configs, incremental_alter_configs_request_config, 1);
    request->resources.items[0].configs.items[0].name = STR("segment.bytes");
    request->resources.items[0].configs.items[0].value =
        arena_printf(arena, "%d", 2000 << world_draw(admin->client.process.world, 5));
    return request;
}

static void *move(struct admin *admin, struct arena *arena)
{
    struct world *world = admin->client.process.world;
    struct alter_partition_reassignments_request *request =
        wire_new(arena, alter_partition_reassignments_request);
    wire_array(arena, &request->topics, alter_partition_reassignments_request_topic, 1);
    request->topics.items[0].name = str_of(admin->subject->name);
    wire_array(arena, &request->topics.items[0].partitions, alter_partition_reassignments_request_partition,
               1);
    struct alter_partition_reassignments_request_partition *partition =
        &request->topics.items[0].partitions.items[0];
    partition->partition_index = (int32_t)world_draw(world, (uint64_t)admin->subject->partitions);
    int32_t first = (int32_t)world_draw(world, (uint64_t)world->plan.brokers);
    partition->replicas.count = world->plan.replicas;
    partition->replicas.items = arena_alloc(arena, (size_t)world->plan.replicas * sizeof(int32_t));
    for (int32_t i = 0; i < world->plan.replicas; i++)
        partition->replicas.items[i] = world->plan.nodes - (first + i) % world->plan.brokers;

    const struct meta_partition *degraded = aimed_degraded_move(world);
    if (degraded)
        partition->partition_index = degraded->index;
    if (plan_has(&world->plan, WITH_DEGRADED_MOVES) && world_draw(world, degraded ? 2 : 5) == 0)
        partition->replicas.count = -1; /* This cancels the move. */
    return request;
}

static void *elect(struct admin *admin, struct arena *arena)
{
    struct elect_leaders_request *request = wire_new(arena, elect_leaders_request);
    (void)admin;
    request->topic_partitions.count = -1;
    return request;
}

/* Any number of records that are known to be committed. Only their leader can do it. */
static void *trim(struct admin *admin, struct arena *arena)
{
    struct world *world = admin->client.process.world;
    int32_t index = (int32_t)world_draw(world, (uint64_t)admin->subject->partitions);
    const struct topic *topic = NULL;
    for (int i = 1; i <= world->plan.nodes && !topic; i++) {
        const struct node *node = broker_node(&world->machines[i]);
        topic = node ? image_topic(node->view.image, str_of(admin->subject->name)) : NULL;
    }
    if (!topic || index >= topic->partition_count || topic->partitions[index].leader < 0)
        return NULL;
    admin->asked = topic->partitions[index].leader;
    int64_t end = truth_end(world, (struct place){topic->id, index});
    struct delete_records_request *request = wire_new(arena, delete_records_request);
    request->timeout_ms = CALL_MS / 2;
    wire_array(arena, &request->topics, delete_records_request_topic, 1);
    request->topics.items[0].name = str_of(admin->subject->name);
    wire_array(arena, &request->topics.items[0].partitions, delete_records_request_partition, 1);
    admin->offset = (int64_t)world_draw(world, (uint64_t)end + 1);
    request->topics.items[0].partitions.items[0] =
        (struct delete_records_request_partition){index, admin->offset};
    return request;
}

static void *undelete(struct admin *admin, struct arena *arena)
{
    void *request = undelete_request(admin->client.process.world, arena);
    if (!request) /* It has expired since. */
        admin->subject = NULL;
    return request;
}

/* ---- what is told ---- */

static int16_t create_error(const void *response)
{
    return ((const struct create_topics_response *)response)->topics.items[0].error_code;
}

static int16_t delete_error(const void *response)
{
    return ((const struct delete_topics_response *)response)->responses.items[0].error_code;
}

static int16_t grow_error(const void *response)
{
    return ((const struct create_partitions_response *)response)->results.items[0].error_code;
}

static int16_t configure_error(const void *response)
{
    return ((const struct incremental_alter_configs_response *)response)->responses.items[0].error_code;
}

static int16_t move_error(const void *response)
{
    return ((const struct alter_partition_reassignments_response *)response)->error_code;
}

static int16_t elect_error(const void *response)
{
    return ((const struct elect_leaders_response *)response)->error_code;
}

/* Another one may lead by now, which is not worth a second try. */
static int16_t trim_error(const void *response)
{
    (void)response;
    return KE_NONE;
}

static const struct {
    const char *name;
    int16_t key, version;
    void *(*ask)(struct admin *admin, struct arena *arena);
    int16_t (*error)(const void *response);
    int16_t done; /* An error that says that an earlier try has worked. */
} operations[OP_COUNT] = {
    [OP_CREATE] = {"create", API_CREATE_TOPICS, 7, create, create_error, KE_TOPIC_ALREADY_EXISTS},
    [OP_DELETE] = {"delete", API_DELETE_TOPICS, 6, delete_topic, delete_error, KE_UNKNOWN_TOPIC_ID},
    [OP_GROW] = {"grow", API_CREATE_PARTITIONS, 3, grow, grow_error, KE_INVALID_PARTITIONS},
    [OP_CONFIGURE] = {"configure", API_INCREMENTAL_ALTER_CONFIGS, 1, configure, configure_error, KE_NONE},
    [OP_MOVE] = {"move", API_ALTER_PARTITION_REASSIGNMENTS, 0, move, move_error, KE_NONE},
    [OP_ELECT] = {"elect", API_ELECT_LEADERS, 2, elect, elect_error, KE_NONE},
    [OP_TRIM] = {"trim", API_DELETE_RECORDS, 2, trim, trim_error, KE_NONE},
    [OP_UNDELETE] = {"undelete beside", API_ALTER_DELETED_TOPIC, 0, undelete, undelete_error, KE_NONE},
    [OP_UNDO] = {"undelete", API_ALTER_DELETED_TOPIC, 0, undo_request, undelete_error, KE_NONE},
};

static bool is_slow(const struct world *world, int machine)
{
    int64_t slow_us = 0;
    for (int i = 1; i <= world->plan.nodes; i++)
        slow_us += world->links[machine][i].slow_us + world->links[i][machine].slow_us;
    return slow_us > 0;
}

/*
 * The cluster does not wait for long for a broker with a blocked loop (broker/core/quorum/quorum_fetch.c),
 * and the controller not at all for a loop of its own node that had stalled before the change
 * (broker/core/quorum/quorum.c).
 */
static bool is_blocked(const struct node *node)
{
    if (!node->quorum.unapplied_ms)
        return false;

    return env_now(node->runtime.env) >= node->quorum.unapplied_ms + UNAPPLIED_FETCH_DELAY_MS ||
           (node->quorum.raft.role == RAFT_LEADER && loops_most_stalled(&node->loops));
}

/* A node learns that its loop runs again from a message, and only while it runs itself. */
static bool was_just_blocked(const struct machine *machine)
{
    enum { NOTICE_US = 200000 };
    int64_t since_us = machine->world->now_us - NOTICE_US, until_us = sim_blocked_until_us(machine->process);

    return until_us && (until_us > since_us || machine->paused_until_us > since_us);
}

/*
 * Clients look for a new topic at once, and wherever they are: the controller waits for all living brokers.
 * One with slow links may have been out of service for that moment, and hears of it later. A fenced one
 * is not waited for, and may be unfenced while the response is on its way.
 */
static void check_spread(const struct admin *admin)
{
    const struct world *world = admin->client.process.world;
    const struct image *latest = brokers_image(world); /* The only node that knew may be dead by now. */
    for (int i = 1; i <= world->plan.nodes; i++) {
        const struct node *node = broker_node(&world->machines[i]);
        if (node && node->view.image->next_offset > latest->next_offset)
            latest = node->view.image;
    }
    for (int i = 1; i <= world->plan.nodes; i++) {
        const struct node *node = broker_node(&world->machines[i]);
        if (node && image_broker_alive(latest, node->runtime.id) && node->runtime.state == NODE_RUNNING &&
            !image_topic(node->view.image, str_of(admin->subject->name)) &&
            !excused(is_slow(world, i), "A1: a broker had slow links") &&
            !excused(!image_broker_alive(node->view.image, node->runtime.id),
                     "A1: a broker has not heard that it is unfenced") &&
            !excused(was_just_blocked(&world->machines[i]) && is_blocked(node),
                     "A1: a broker had a blocked loop"))
            world_fail(world, "A1", "%s serves clients and has not heard of %s, which has been created",
                       world->machines[i].host, admin->subject->name);
    }
}

static void check_trimmed(const struct admin *admin, const struct delete_records_response *response)
{
    struct world *world = admin->client.process.world;
    const struct delete_records_response_partition *result = &response->topics.items[0].partitions.items[0];
    if (result->error_code || admin->offset == 0)
        return;

    if (result->low_watermark < admin->offset)
        world_fail(world, "A1", "DeleteRecords up to %lld of %s succeeds with the low watermark %lld",
                   (long long)admin->offset, admin->subject->name, (long long)result->low_watermark);
    world_exercise(world, WITH_DELETE_RECORDS);
}

static void on_answer(void *context, enum err err, void *body, struct arena *arena)
{
    struct admin *admin = context;
    struct world *world = admin->client.process.world;
    struct subject *subject = admin->subject;
    (void)arena;
    if (admin->client.process.dead)
        return;
    int16_t error = err ? KE_NETWORK_EXCEPTION : operations[admin->operation].error(body);
    bool done = !error || error == operations[admin->operation].done;
    /* While brokers are missing a topic cannot be made, and one may hear of a change late. */
    bool may_pass = error == KE_NETWORK_EXCEPTION ||
                    excused(error == KE_INVALID_REPLICATION_FACTOR, "A1: brokers may have been missing");
    may_pass |=
        error == KE_INVALID_CONFIG && admin->operation == OP_CREATE &&
        client_awaits_nodes(((const struct create_topics_response *)body)->topics.items[0].error_message);
    bool undeletes = admin->operation == OP_UNDELETE || admin->operation == OP_UNDO;
    done |= !err && undeletes && undelete_lacks_room(world, body);
    if (!done && !may_pass)
        world_fail(world, "A1", "the administrator cannot %s %s: %s", operations[admin->operation].name,
                   subject->name, kafka_error_name(error));
    world_say(world, "admin: %s %s: %s", operations[admin->operation].name, subject->name,
              kafka_error_name(error));
    if (admin->operation == OP_CREATE && !error &&
        !excused(client_now(&admin->client) - admin->asked_ms >= SPREAD_MS,
                 "A1: a topic's creation was slow"))
        check_spread(admin);
    if (admin->operation == OP_TRIM && !err)
        check_trimmed(admin, body);
    bool makes = admin->operation == OP_CREATE || admin->operation == OP_GROW;
    if (done && admin->operation == OP_DELETE) /* It was there until now, perhaps. */
        truth_delete(world, subject->name, &subject->id);
    if (done && (admin->operation == OP_CREATE || admin->operation == OP_DELETE)) {
        subject->exists = admin->operation == OP_CREATE;
        subject->id = UUID_ZERO;
    }
    if (done && makes)
        subject->partitions = admin->wanted;
    /* Who had to wait may have been heard twice: the node that he asked has passed it on again. */
    bool waited = client_now(&admin->client) - admin->asked_ms > PATIENCE_MS;
    bool may_come_again = err ? !client_peer(&admin->client, admin->asked)->refused : waited;
    if ((makes || admin->operation == OP_UNDO) && may_come_again)
        subject->haunted = true;
    if (admin->operation == OP_DELETE && may_come_again) {
        admin->is_final = true;
        undo_give_up(admin, subject);
    }
    if (admin->operation == OP_UNDO)
        undo_note_response(admin, err ? NULL : body);
    else if (done)
        admin->subject = NULL;
    uint64_t pause_ms = world->plan.is_mixed && world->plan.chaos_ms <= 20000 ? 1000 : 3000;
    if (aimed_degraded_move(world) || admin->operation == OP_UNDO)
        pause_ms = SHORT_PAUSE_MS;
    timer_set(&admin->client.timers, &admin->next,
              client_now(&admin->client) + (done ? 1 + (int64_t)world_draw(world, pause_ms) : RETRY_MS));
}

/* ---- what to do next ---- */

/* Returns OP_COUNT if the seed has no feature that needs an operation. */
static enum operation draw_operation(struct world *world)
{
    const struct plan *plan = &world->plan;
    if (!plan->is_mixed && !plan->admin)
        return OP_TRIM;
    if (!plan->is_mixed)
        return (enum operation)(1 + world_draw(world, plan->trim ? OP_TRIM : OP_TRIM - 1));

    const int weights[OP_COUNT] = {
        [OP_DELETE] = plan_has(plan, WITH_TOPIC_DELETION) * (plan_has(plan, WITH_BUSY_TOPICS) ? 8 : 3),
        [OP_GROW] = plan->admin,
        [OP_CONFIGURE] = plan->admin,
        [OP_MOVE] = 6 * plan_has(plan, WITH_REASSIGNMENT),
        [OP_ELECT] = plan->admin,
        [OP_TRIM] = 6 * plan_has(plan, WITH_DELETE_RECORDS),
        [OP_UNDELETE] = brokers_image(world)->deleted.count ? 8 : 0,
    };
    enum operation drawn = OP_COUNT;
    for (int i = 0, sum = 0; i < OP_COUNT; i++) {
        sum += weights[i];
        if (weights[i] && world_between(world, 1, sum) <= weights[i])
            drawn = (enum operation)i;
    }
    return drawn;
}

static struct subject *draw_subject(struct admin *admin)
{
    struct world *world = admin->client.process.world;
    const struct meta_partition *degraded = aimed_degraded_move(world);

    for (int i = 0; degraded && i < world->plan.topics; i++)
        if (uuid_eq(world->truth->topics[i], degraded->topic_id))
            return &admin->topics[i];
    return &admin->topics[world_draw(world, (uint64_t)world->plan.topics)];
}

/* The brokers create it again for the next dead letter. */
static bool choose_dead_letters(struct admin *admin)
{
    struct world *world = admin->client.process.world;
    const struct topic *topic = image_topic(brokers_image(world), STR(TAKERS_DLQ));
    if (!topic || !plan_has(&world->plan, WITH_BUSY_TOPICS) || world_draw(world, DEAD_LETTERS_ONE_IN) > 0)
        return false;

    admin->dead_letters = (struct subject){.name = TAKERS_DLQ, .exists = true, .id = topic->id};
    admin->subject = &admin->dead_letters;
    admin->operation = OP_DELETE;
    admin->is_final = true;
    return true;
}

static void choose(struct admin *admin)
{
    struct world *world = admin->client.process.world;
    if (undo_choose(admin))
        return;

    for (int i = 0; i < world->plan.topics; i++)
        if (!admin->topics[i].exists) {
            admin->subject = &admin->topics[i];
            admin->operation = OP_CREATE;
            admin->wanted = world->plan.partitions;
            return;
        }
    if ((!world->plan.admin && !world->plan.trim) || world->quiet || choose_dead_letters(admin))
        return;
    admin->subject = draw_subject(admin);
    admin->operation = draw_operation(world);
    if (admin->operation == OP_COUNT) {
        admin->subject = NULL;
        return;
    }
    admin->wanted = admin->subject->partitions + 1;
    if (admin->operation == OP_GROW && admin->wanted > PARTITIONS_MAX)
        admin->operation = OP_DELETE;
    bool is_spared = world->plan.copiers && !plan_is_for_copies(&world->plan, admin->subject->name) &&
                     !plan_has(&world->plan, WITH_BUSY_TOPICS);
    bool deletes = !world->plan.is_mixed || plan_has(&world->plan, WITH_TOPIC_DELETION);
    if (admin->operation == OP_DELETE && (admin->subject->haunted || is_spared || !deletes))
        admin->operation = OP_CONFIGURE;
}

static void on_next(struct timer *timer)
{
    struct admin *admin = container_of(timer, struct admin, next);
    struct client *client = &admin->client;
    if (!admin->subject)
        choose(admin);
    if (!admin->subject) {
        timer_set(&client->timers, timer, client_now(client) + 1000);
        return;
    }
    struct arena arena = {0};
    void *request = operations[admin->operation].ask(admin, &arena);
    if (admin->operation != OP_TRIM)
        admin->asked = client_any_node(client);
    admin->asked_ms = client_now(client);
    if (request)
        peer_call(client_peer(client, admin->asked),
                  &(struct call){.on_reply = on_answer,
                                 .context = admin,
                                 .key = operations[admin->operation].key,
                                 .version = operations[admin->operation].version,
                                 .timeout_ms = CALL_MS},
                  request);
    else
        timer_set(&client->timers, timer, client_now(client) + RETRY_MS);
    arena_free(&arena);
}

static void turn(struct client *client)
{
    (void)client;
}

static bool is_as_told(const struct machine *machine, const struct subject *subject, struct buf *why)
{
    const struct node *node = broker_node(machine);
    const struct topic *topic = node ? image_topic(node->view.image, str_of(subject->name)) : NULL;
    int32_t partitions = topic ? topic->partition_count : 0;
    if (!node || partitions == (subject->exists ? subject->partitions : 0))
        return true;
    buf_printf(why, "%s has %d partitions of %s; the administrator was told of %d", machine->host, partitions,
               subject->name, subject->exists ? subject->partitions : 0);
    return false;
}

static bool is_done(const struct machine *machine, struct buf *why)
{
    const struct admin *admin = (const struct admin *)(const void *)machine->process;
    const struct world *world = machine->world;
    if (admin->subject)
        buf_printf(why, "the administrator still wants to %s %s", operations[admin->operation].name,
                   admin->subject->name);
    for (int i = 0; i < world->plan.topics && !why->size; i++)
        for (int m = 1; m <= world->plan.nodes && !why->size; m++)
            if (!is_as_told(&world->machines[m], &admin->topics[i], why))
                return false;
    return !admin->subject && group_admin_is_done(admin->groups, why);
}

static void destroy(struct client *client)
{
    group_admin_free(container_of(client, struct admin, client)->groups);
}

static void start(struct machine *machine)
{
    static const struct client_ops ops = {NULL, NULL, turn, destroy};
    struct admin *admin = mem_zalloc(sizeof *admin);
    client_start(&admin->client, machine, &ops);
    for (int i = 0; i < machine->world->plan.topics; i++)
        admin->topics[i].name = plan_topic(i);
    admin->groups = group_admin_new(&admin->client);
    admin->next.fire = on_next;
    timer_set(&admin->client.timers, &admin->next, client_now(&admin->client) + 1);
}

const struct role admin_role = {start, is_done, false};
