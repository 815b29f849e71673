/* broker.c - see broker.h. */
#include "tests/sim/broker.h"
#include "tests/sim/mirror/mirror_groups.h"

#include "broker/front/api/apis.h"
#include "broker/node/data_loop.h"
#include "broker/services/table/tables.h"
#include "tests/sim/aimed/aimed.h"
#include "tests/sim/api/fetch_plan.h"
#include "tests/sim/balancer/balancer.h"
#include "tests/sim/controller/brokers.h"
#include "tests/sim/durable/durable.h"
#include "tests/sim/excuses.h"
#include "tests/sim/faults.h"
#include "tests/sim/loops.h"
#include "tests/sim/node/mistakes.h"
#include "tests/sim/node/moves.h"
#include "tests/sim/ordinary/ordinary.h"
#include "tests/sim/rare/rare.h"
#include "tests/sim/registry/schemas.h"
#include "tests/sim/script/script.h"
#include "tests/sim/storage/deletions.h"
#include "tests/sim/storage/undelete.h"
#include "tests/sim/table/table.h"
#include "tests/sim/truth.h"

struct accepted {
    struct socket *socket;
    int door;
    const char *peer;
};

struct broker {
    struct process process; /* First. */
    struct config config;
    struct node *node;
    VEC(struct accepted) arrivals;
    int64_t end_ms; /* When it may end after its last words; 0: not yet. */
    int64_t resize_ms;
};

static bool is_controller(const struct plan *plan, int number)
{
    return number <= plan->controllers;
}

static bool is_broker(const struct plan *plan, int number)
{
    return number > plan->nodes - plan->brokers;
}

void broker_settings(const struct machine *machine, struct buf *out)
{
    const struct plan *plan = &machine->world->plan;
    bool controller = is_controller(plan, machine->number), broker = is_broker(plan, machine->number);
    buf_printf(out, "node.id=%d\nprocess.roles=%s%s%s\nlisteners=", machine->number, broker ? "broker" : "",
               broker && controller ? "," : "", controller ? "controller" : "");
    if (broker)
        buf_printf(out, "PLAINTEXT://%s:%d%s", machine->host, BROKER_PORT, controller ? "," : "");
    if (controller)
        buf_printf(out, "CONTROLLER://%s:%d", machine->host, CONTROLLER_PORT);
    buf_printf(out, "\ncontroller.quorum.voters=");
    for (int i = 1; i <= plan->controllers; i++)
        buf_printf(out, "%s%d@n%d:%d", i > 1 ? "," : "", i, i, CONTROLLER_PORT);
    if (machine->given_id)
        buf_printf(out, "\ncluster.id=%s", brokers_image(machine->world)->cluster_id);
    if (plan->faults[FAULT_DISK])
        buf_printf(out, "\ncontroller.quorum.auto.join.enable=true");
    buf_printf(out, "\nlog.dirs=/data%s\ndefault.replication.factor=%d\nmin.insync.replicas=%d\n",
               plan->disks > 1 ? ",/more" : "", plan->replicas,
               plan->min_isr + (plan->uneven && machine->number % 2));
    buf_printf(out,
               "broker.heartbeat.interval.ms=%d\nbroker.session.timeout.ms=%d\nreplica.lag.time.max.ms=%d\n",
               plan->heartbeat_ms, plan->session_ms, plan->lag_ms);
    if (plan->hang_ms != 1200) /* Defaults stay unset: see broker/core/quorum/leader_probe.c. */
        buf_printf(out, "broker.hang.timeout.ms=%d\n", plan->hang_ms);
    if (plan->leader_ms != 2000)
        buf_printf(out, "controller.quorum.fetch.timeout.ms=%d\n", plan->leader_ms);
    buf_printf(out, "controller.quorum.election.timeout.ms=%d\n", plan->election_ms);
    buf_printf(out, "controller.quorum.election.backoff.max.ms=%d\nauto.create.topics.enable=false\n",
               plan->election_ms);
    buf_printf(out, "metadata.log.max.record.bytes.between.snapshots=%lld\nreplica.fetch.max.bytes=%lld\n",
               (long long)plan->snapshot_bytes, (long long)plan->fetch_bytes);
    buf_printf(out,
               "controller.quorum.fetch.max.bytes=%lld\ncontroller.quorum.fetch.snapshot.max.bytes=%lld\n",
               (long long)plan->fetch_bytes, (long long)plan->fetch_bytes);
    buf_printf(out, "leader.imbalance.check.interval.seconds=10\nlog.segment.delete.delay.ms=1000\n");
    buf_printf(out, "offsets.topic.num.partitions=%d\noffsets.topic.replication.factor=%d\n",
               plan->group_logs ? plan->group_logs : 1, plan->replicas);
    buf_printf(out, "transaction.state.log.num.partitions=%d\n", plan->group_logs ? plan->group_logs : 1);
    buf_printf(out, "transaction.state.log.replication.factor=%d\ntransaction.state.log.min.isr=%d\n",
               plan->replicas, plan->min_isr);
    buf_printf(out, "group.initial.rebalance.delay.ms=%d\ngroup.min.session.timeout.ms=1\n",
               plan->group_session_ms / 10);
    if (plan->compact)
        buf_printf(out,
                   "log.cleaner.backoff.ms=%d\nlog.cleaner.min.cleanable.ratio=0.2\n"
                   "log.cleaner.dedupe.buffer.size=1048576\noffsets.topic.segment.bytes=%lld\n"
                   "transaction.state.log.segment.bytes=%lld\n",
                   plan->cleaner_ms, (long long)plan->segment_bytes, (long long)plan->segment_bytes);
    if (plan->delete_retention_ms)
        buf_printf(out, "log.cleaner.delete.retention.ms=%d\n", plan->delete_retention_ms);
    if (plan->groups)
        buf_printf(out,
                   "group.consumer.session.timeout.ms=%d\ngroup.consumer.heartbeat.interval.ms=%d\n"
                   "group.consumer.assignment.interval.ms=%d\n",
                   plan->group_session_ms, plan->group_session_ms / 5, plan->group_session_ms / 20);
    if (plan->streams)
        buf_printf(out,
                   "group.streams.session.timeout.ms=%d\ngroup.streams.heartbeat.interval.ms=%d\n"
                   "group.streams.initial.rebalance.delay.ms=%d\n"
                   "group.streams.assignment.interval.ms=%d\ngroup.streams.num.standby.replicas=1\n",
                   plan->group_session_ms, plan->group_session_ms / 5, plan->group_session_ms / 10,
                   plan->group_session_ms / 20);
    if (plan->takers)
        buf_printf(out,
                   "share.coordinator.state.topic.num.partitions=2\n"
                   "share.coordinator.state.topic.replication.factor=%d\n"
                   "share.coordinator.state.topic.min.isr=%d\n"
                   "share.coordinator.state.topic.segment.bytes=%lld\n"
                   "share.coordinator.snapshot.update.records.per.snapshot=5\n"
                   "group.share.session.timeout.ms=3000\ngroup.share.delivery.count.limit=%d\n"
                   "group.share.record.lock.duration.ms=%d\ngroup.share.partition.max.record.locks=100\n",
                   plan->replicas, plan->min_isr, (long long)plan->segment_bytes, plan->deliveries,
                   plan->lock_ms);
    if (source_has_groups(machine->world))
        buf_printf(
            out,
            "auto.create.topics.enable=true\nshare.coordinator.state.topic.num.partitions=1\n"
            "share.coordinator.state.topic.replication.factor=%d\nshare.coordinator.state.topic.min.isr=%d\n",
            plan->replicas, plan->min_isr);
    if (plan->dlq)
        buf_printf(out, "errors.deadletterqueue.auto.create.topics.enable=true\n");
    if (plan->scrub_ms)
        buf_printf(out, "log.scrub.interval.ms=%d\nlog.scrub.bytes.per.second=1000000000\n", plan->scrub_ms);
    if (plan->proves_all)
        buf_printf(out, "log.scrub.on.read=all\n");
    if (plan->loops > 1)
        buf_printf(out, "num.io.threads=%d\n", plan->loops);
    fetch_plan_settings(machine, out);
    schemas_settings(machine, out);
    balancer_plan_settings(machine, out);
    buf_printf(out, "num.replica.fetchers=%d\n", plan->fetchers);
    durable_settings(plan, out);
    tier_plan_settings(&plan->tier, out);
    table_plan_settings(&plan->tables, out);
    backup_plan_settings(machine->number, plan, out);
    if (plan->trim)
        buf_printf(out,
                   "log.retention.bytes=%lld\nlog.retention.ms=%lld\nlog.retention.check.interval.ms=500\n",
                   (long long)plan->retention_bytes, (long long)plan->retention_ms);
    undelete_settings(plan, out);
    mistakes_settings(machine, out);
    ordinary_settings(plan, out);
    rare_settings(plan, out);
    script_rights_settings(machine, out);
    if (broker && plan->script && plan->script->settings)
        buf_printf(out, "%s", plan->script->settings);
    buf_printf(out, "log.level=%s\n",
               machine->world->trace ? "debug"
               : machine->flaw.kind  ? "warn"
                                     : "error");
}

struct node *broker_node(const struct machine *machine)
{
    return machine->process && machine->number <= machine->world->plan.nodes
               ? ((struct broker *)(void *)machine->process)->node
               : NULL;
}

void broker_stop(struct machine *machine)
{
    struct node *node = broker_node(machine);
    if (!node)
        return;
    world_say(machine->world, "%s is told to stop", machine->host);
    node_stop(node);
    process_wake(machine->process, 1);
}

/* ---- turns ---- */

static void on_accept(struct process *process, struct socket *socket, int door, const char *peer)
{
    vec_push(&((struct broker *)(void *)process)->arrivals, ((struct accepted){socket, door, peer}));
}

static void open_doors(struct broker *broker, bool controllers)
{
    const struct listeners *listeners = &broker->node->view.listeners;
    for (int i = 0; i < listeners->count; i++)
        if (listeners->list[i].controller == controllers)
            broker->process.doors[i] = (struct door){listeners->list[i].port, true};
}

/* Only who has met with a bad disk may do that. What he did in this turn was not seen. */
static void gave_up(struct process *process, const char *why)
{
    struct machine *machine = process->machine;
    const struct node *node = broker_node(machine);
    bool runs = node && node->runtime.published; /* Who only begins may refuse to. */
    if (disk_errors_explain_exit(machine, runs) ||
        excused(machine->sync_failed, "S0: a node exited after a failed sync") ||
        excused(mistakes_explain_exit(machine), "S0: a node exited with another node's volume")) {
        process->dead = machine->blown = true;
        return;
    }
    if (machine->flaw.struck == 0 || (machine->flaw.mended && !runs))
        world_fail(process->world, "S0", "%s gives up, though its disk is good: %s", machine->host, why);
    if (machine->flaw.kind != FLAW_DEVICE && runs)
        world_fail(process->world, "S0", "%s gives up for want of something that may come back: %s",
                   machine->host, why);
    process->dead = machine->blown = true;
}

bool __real_turns_go_on(struct server *server);
bool __wrap_turns_go_on(struct server *server);

/* A turn in which some had to wait settles twice. The checkers have to see what the first time was based on.
 */
bool __wrap_turns_go_on(struct server *server)
{
    struct process *process = process_of(server->env);
    int loop = process->current_loop;
    process->current_loop = ENV_NO_LOOP;
    if (server_has_waiting(server) && !process->dead)
        truth_watch(process->world, process->machine);
    process->current_loop = loop;
    return __real_turns_go_on(server);
}

void __real_partition_close_log(struct partition *partition);
void __wrap_partition_close_log(struct partition *partition);

/* In one turn a leader may commit records, hear that he leads no more, and throw his damaged log away. */
void __wrap_partition_close_log(struct partition *partition)
{
    struct process *process = (struct process *)(void *)partition->replicas->env;
    int loop = process->current_loop;
    process->current_loop = ENV_NO_LOOP;
    if (partition->log && partition->role == PARTITION_FOLLOWER && !partition->dir->failed && !process->dead)
        truth_watch_last(process->world, process->machine, partition);
    process->current_loop = loop;
    __real_partition_close_log(partition);
}

void __real_partition_retain(struct partition *partition);
void __wrap_partition_retain(struct partition *partition);

/* A data loop without followers commits a batch as it appends it, and may expire it in the same iteration. */
void __wrap_partition_retain(struct partition *partition)
{
    struct process *process = process_of(partition->replicas->env);
    int loop = process->current_loop;
    process->current_loop = ENV_NO_LOOP;
    if (loop > CONTROL_LOOP && partition->is_touched && !process->dead)
        truth_watch(process->world, process->machine);
    process->current_loop = loop;
    deletions_retain(process->machine, partition, __real_partition_retain);
}

/* As a change of num.io.threads would, but at another time on each node. */
static void resize_loops(struct broker *broker, int64_t now)
{
    static const int counts[] = {0, 2, 3, 4};
    struct world *world = broker->process.world;
    if (world->plan.loops == 1 || !world->plan.uneven_loops || now < broker->resize_ms)
        return;
    broker->node->loops.wanted = counts[world_draw(world, countof(counts))];
    broker->resize_ms = now + world_between(world, 500, 5000);
}

/* Without the feature it is killed before its logs are saved, as after a container's grace period. */
static void end_process(struct process *process, struct node *node)
{
    process->dead = !plan_has(&process->world->plan, WITH_CLEAN_SHUTDOWNS);
    node_save(node);

    if (!process->dead)
        world_exercise(process->world, WITH_CLEAN_SHUTDOWNS);
    process->dead = true;
}

static void turn(struct process *process)
{
    struct broker *broker = (struct broker *)(void *)process;
    struct node *node = broker->node;
    int64_t now = process_now_ms(process);
    for (size_t i = 0; i < broker->arrivals.count; i++) {
        const struct accepted *arrival = &broker->arrivals.items[i];
        /* Every other connection begins on a data loop, as with TLS. Its handshake ends with that move. */
        arrival->socket->handshaking = node->server.accepted % 2 == 0;
        server_accept(&node->server, arrival->socket, arrival->door,
                      node->view.listeners.list[arrival->door].controller, arrival->peer,
                      process->machine->host);
    }
    broker->arrivals.count = 0;
    resize_loops(broker, now);
    timers_fire(&node->runtime.timers, now);
    if (!node->runtime.failed)
        node_settle(node);
    if (process->dead)
        return;
    if (node->runtime.failed) {
        gave_up(process, "it ended by itself");
        return;
    }
    process->current_loop = ENV_NO_LOOP;
    truth_watch(process->world, process->machine);
    node_check(node);
    schemas_watch(process->machine);
    alarms_watch(process->machine);
    for (int number = 1; number <= node->loops.started; number++)
        node->loops.at[number]->api->families.produce->review_most = node->apis->produce.review_most;
    aimed_watch(process->machine);
    faults_watch(process->world, process->machine);
    if (node_serves_clients(node))
        open_doors(broker, false);
    if (node->runtime.state == NODE_STOPPED && !broker->end_ms)
        broker->end_ms = now + 50;
    if (broker->end_ms && now >= broker->end_ms)
        end_process(process, node);
}

static void loop_ran(struct process *process, int number, bool settled)
{
    truth_watch(process->world, process->machine);
    aimed_watch(process->machine);
    if (settled)
        data_loop_check(((struct broker *)(void *)process)->node->loops.at[number]);
}

static int64_t next_ms(const struct process *process)
{
    const struct broker *broker = (const struct broker *)(const void *)process;
    int64_t next = node_next_ms(broker->node);
    return broker->end_ms && broker->end_ms < next ? broker->end_ms : next;
}

/* ---- life ---- */

static void destroy(struct process *process)
{
    struct broker *broker = (struct broker *)(void *)process;
    for (size_t i = 0; i < broker->arrivals.count; i++)
        broker->arrivals.items[i].socket->ops->close(broker->arrivals.items[i].socket);
    vec_free(&broker->arrivals);
    if (broker->node)
        node_destroy(broker->node);
    config_free(&broker->config);
    verify(list_empty(&process->sockets) && list_empty(&process->tasks));
    mem_free(broker);
}

static const struct process_ops ops = {on_accept, turn, next_ms, destroy, loop_ran};

void broker_start(struct machine *machine)
{
    struct world *world = machine->world;
    struct broker *broker = mem_zalloc(sizeof *broker);
    struct buf settings = {0}, why = {0};
    world_say(world, "%s starts", machine->host);
    deletions_watch_disk(machine);
    balancer_disks_attach(machine);
    moves_on_node_start(machine);
    process_start(&broker->process, machine, &ops);
    broker_settings(machine, &settings);
    enum err err =
        config_parse(&broker->config, (struct str){(char *)settings.data, (int32_t)settings.size}, &why);
    broker->process.is_working = true;
    if (!err)
        err = node_create(&broker->process.env, &broker->config, &broker->node, &why);
    broker->process.is_working = false;
    if (err && !broker->process.dead) {
        buf_put_u8(&why, 0);
        world_say(world, "%s: %s", machine->host, (char *)why.data);
        machine->told++; /* On its way out. */
        gave_up(&broker->process, (char *)why.data);
    }
    if (!err) {
        if (machine->world->plan.slice_max)
            broker->node->replicas.backlog.slice_max = machine->world->plan.slice_max;
        broker->node->coordinators.last_epoch = (int16_t)machine->world->plan.last_epoch;
        broker->node->apis->produce.review_most = (size_t)machine->world->plan.unpack_max;
        if (world->plan.tables.seed)
            broker->node->tables->limits = world->plan.tables.limits;
        open_doors(broker, true);
    }
    buf_free(&settings);
    buf_free(&why);
    process_reap(machine);
}
