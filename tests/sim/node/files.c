/*
 * files.c - one node's file differs in one line; see mistakes.h.
 *
 * All nodes have an authorizer, and the usual clients are super users. A user without rights keeps trying
 * every broker on a listener of its own (X2). What a line about retention would delete is checked by D1 and
 * O4.
 *
 *   X2  a line that is missing from one file, or differs in it, lets no client in
 */
#include "broker/base/metadata/rules.h"
#include "broker/base/net/login.h"
#include "protocol/list_offsets.h"
#include "tests/sim/broker.h"
#include "tests/sim/client.h"
#include "tests/sim/controller/brokers.h"
#include "tests/sim/faults.h"
#include "tests/sim/node/mistakes.h"

enum { OUTSIDE_PORT = 9094, CALL_MS = 2000, PROBE_US = 150000, PAUSE_US = 6000000, WRITING_US = 3000000 };

#define PLAIN_MODULE "org.apache.kafka.common.security.plain.PlainLoginModule required"

enum line { LINE_AUTHORIZER, LINE_ALLOW_EVERYONE, LINE_RETENTION_MS, LINE_RETENTION_BYTES, LINES };

static const char *const wrong_lines[LINES] = {
    [LINE_AUTHORIZER] = "",
    [LINE_ALLOW_EVERYONE] = "allow.everyone.if.no.acl.found=true\n",
    [LINE_RETENTION_MS] = "log.retention.ms=1\nlog.retention.check.interval.ms=500\n",
    [LINE_RETENTION_BYTES] = "log.retention.bytes=0\nlog.retention.check.interval.ms=500\n",
};

struct files {
    struct world *world;
    struct machine *victim; /* NULL: all files agree. */
    enum line line;
    struct timer mistake, probe;
    struct client *client; /* Lends its machine to the user without rights; NULL: there are no probes. */
    struct peer peer;
    struct login *login;
    bool is_probing;
};

void files_settings(const struct machine *machine, struct buf *out)
{
    const struct files *files = machine->world->truth->files;
    const struct plan *plan = &machine->world->plan;
    bool is_victim = files->victim == machine;

    buf_printf(out, "super.users=User:ANONYMOUS\n%s", is_victim ? wrong_lines[files->line] : "");
    if (!is_victim || files->line != LINE_AUTHORIZER)
        buf_printf(out, "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\n");
    if (machine->number <= plan->nodes - plan->brokers)
        return;

    buf_printf(out, "listeners=PLAINTEXT://%s:%d,OUTSIDE://%s:%d", machine->host, BROKER_PORT, machine->host,
               OUTSIDE_PORT);
    if (machine->number <= plan->controllers)
        buf_printf(out, ",CONTROLLER://%s:%d", machine->host, CONTROLLER_PORT);
    buf_printf(out,
               "\nlistener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,"
               "OUTSIDE:SASL_PLAINTEXT\ninter.broker.listener.name=PLAINTEXT\nsasl.enabled.mechanisms=PLAIN\n"
               "listener.name.outside.plain.sasl.jaas.config=" PLAIN_MODULE " user_eve=\"secret\";\n");
}

/* ---- X2 ---- */

static void judge(struct files *files, const char *request, int16_t error)
{
    if (error == KE_TOPIC_AUTHORIZATION_FAILED && files->victim)
        world_exercise(files->world, WITH_DIFFERING_FILE);
    if (error == KE_NONE || error == KE_NOT_LEADER_OR_FOLLOWER || error == KE_UNKNOWN_TOPIC_OR_PARTITION)
        world_fail(files->world, "X2", "%s authorizes %s for a user without rights: %s", files->peer.host,
                   request, kafka_error_name(error));
}

static void on_offsets(void *context, enum err err, void *body, struct arena *arena)
{
    const struct list_offsets_response *response = body;
    (void)arena;
    if (!err && response->topics.count > 0)
        judge(context, "ListOffsets", response->topics.items[0].partitions.items[0].error_code);
}

/* The controller decides this one. */
static void on_created(void *context, enum err err, void *body, struct arena *arena)
{
    struct files *files = context;
    const struct create_topics_response *response = body;
    (void)arena;

    files->is_probing = false;
    if (!err && response->topics.count > 0)
        judge(files, "CreateTopics", response->topics.items[0].error_code);
}

static void send_probes(struct files *files, const struct machine *broker)
{
    struct list_offsets_request_partition partition = {.current_leader_epoch = -1,
                                                       .timestamp = OFFSET_EARLIEST};
    struct list_offsets_request_topic topic = {str_of(plan_topic(0)), {&partition, 1}};
    struct create_topics_request_topic created = {
        .name = STR("eve"), .num_partitions = 1, .replication_factor = 1};

    peer_move(&files->peer, broker->host, OUTSIDE_PORT);
    files->is_probing = true;
    peer_call(&files->peer, &(struct call){on_offsets, files, API_LIST_OFFSETS, 1, CALL_MS},
              &(struct list_offsets_request){.replica_id = -1, .topics = {&topic, 1}});
    peer_call(&files->peer, &(struct call){on_created, files, API_CREATE_TOPICS, 4, CALL_MS},
              &(struct create_topics_request){
                  .topics = {&created, 1}, .timeout_ms = CALL_MS, .validate_only = true});
    process_wake(&files->client->process, 1);
}

static void start_probes(struct files *files, struct client *client)
{
    struct buf why = {0};
    files->client = client;
    verify(!login_new(SASL_PLAIN, STR(PLAIN_MODULE " username=\"eve\" password=\"secret\";"), &files->login,
                      &why));
    peer_init(&files->peer, &client->process.env, &client->timers, &client->scratch, "n1", 0, "eve");
    files->peer.login = files->login;
}

static void on_probe(struct timer *timer)
{
    struct files *files = container_of(timer, struct files, probe);
    struct world *world = files->world;
    timer_set(&world->events, timer, world->now_us + world_between(world, 1, 2 * PROBE_US));

    if (!files->client && client_admin(world))
        start_probes(files, client_admin(world));
    if (files->client && !files->is_probing)
        send_probes(files, mistakes_any_broker(world));
}

static void stop_probes(struct files *files)
{
    timer_cancel(&files->world->events, &files->probe);
    if (!files->client)
        return;

    peer_free(&files->peer);
    login_free(files->login);
    files->client = NULL;
    files->is_probing = false;
}

/* ---- the mistake ---- */

/* The protection begins once the cluster knows its nodes. A change of the only broker's file is meant. */
static void make_mistake(struct files *files)
{
    struct world *world = files->world;
    const struct image *image = brokers_image(world);
    for (int id = 1; id <= world->plan.nodes; id++)
        if (!node_has_report(image, id))
            return;

    files->victim = &world->machines[1 + world_draw(world, (uint64_t)world->plan.nodes)];
    files->line = world->plan.brokers > 1 && world_draw(world, 2) ? (enum line)world_draw(world, LINES)
                                                                  : LINE_AUTHORIZER;
    world_say(world, "--- the file of %s differs in line %d", files->victim->host, files->line);
    process_kill(files->victim);
}

static void correct(struct files *files)
{
    struct machine *victim = files->victim;
    files->victim = NULL;
    if (!victim)
        return;

    world_say(files->world, "--- the file of %s is corrected", victim->host);
    process_kill(victim);
}

static void on_mistake(struct timer *timer)
{
    struct files *files = container_of(timer, struct files, mistake);
    if (faults_may_kill(files->world))
        make_mistake(files);
    if (!files->victim)
        timer_set(&files->world->events, timer,
                  files->world->now_us + world_between(files->world, 1, PAUSE_US));
}

void files_begin(struct world *world)
{
    struct files *files = world->truth->files = mem_zalloc(sizeof *files);
    files->world = world;
    files->mistake.fire = on_mistake;
    files->probe.fire = on_probe;

    timer_set(&world->events, &files->mistake, world_between(world, 1, PAUSE_US));
    timer_set(&world->events, &files->probe, PROBE_US);
}

/* The line is corrected at once if the node may be killed, and otherwise when the cluster is well. */
void files_end(struct world *world)
{
    struct files *files = world->truth->files;
    timer_cancel(&world->events, &files->mistake);
    stop_probes(files);
    if (faults_may_kill(world) || world->truth->balancer)
        correct(files);
}

void files_ending(struct world *world, get_well_function *get_well)
{
    struct files *files = world->truth->files;
    get_well(world);
    correct(files);
    get_well(world);

    timer_set(&world->events, &files->probe, world->now_us + 1);
    make_mistake(files);
    mistakes_write_for(world, WRITING_US);
    get_well(world);

    stop_probes(files);
    correct(files);
    get_well(world);
}
