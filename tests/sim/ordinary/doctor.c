/* doctor.c - H4: calls GET /v1/doctor of a broker, as its HTTP server would; see ordinary.h. */
#include "broker/front/http/admin.h"
#include "tests/sim/broker.h"
#include "tests/sim/mirror/source.h"
#include "tests/sim/node/mistakes.h"
#include "tests/sim/ordinary/ordinary.h"

#include <jansson.h>
#include <string.h>

/* The backup's restore point and the state of the store are reported a few intervals late. */
enum { STEP_US = 20000, RETRY_US = 1000000, TIMEOUT_US = 60000000 };

struct examination {
    struct rest_client client;
    int status; /* 0: there is no response yet. */
    struct buf body;
};

static void on_reply(struct rest_client *client, int status, const char *type, struct buf *body)
{
    struct examination *examination = container_of(client, struct examination, client);
    (void)type;

    examination->status = status;
    examination->body = *body;
    *body = (struct buf){0};
    buf_put_u8(&examination->body, 0);
}

static void examine(struct machine *machine, struct examination *examination)
{
    const struct rest_request request = {
        .method = STR("GET"), .path = STR("/v1/doctor"), .user = STR("ANONYMOUS"), .host = STR("127.0.0.1")};
    struct world *world = machine->world;
    struct process *process = machine->process;
    *examination = (struct examination){.client.reply = on_reply};

    process->current_loop = CONTROL_LOOP;
    rest_dispatch(&broker_node(machine)->admin->rest, &examination->client, &request);
    process->current_loop = ENV_NO_LOOP;
    process_wake(process, 1);

    for (int64_t until_us = world->now_us + TIMEOUT_US; !examination->status;) {
        if (world->now_us > until_us)
            world_fail(world, "H4", "%s does not respond to GET /v1/doctor", machine->host);
        world_run(world, world->now_us + STEP_US);
    }
}

/* These findings are true, and come from what the plan's clients do. */
static bool is_excused(const struct world *world, const char *finding)
{
    bool deletes_waiting = world->plan.trim && plan_has(&world->plan, WITH_SHARE_WAITS);
    if (strstr(finding, " lost ") && strstr(finding, " waiting record"))
        return excused(deletes_waiting, "H4: the plan deletes a share group's waiting records");

    /* W1 checks that a gap has only deleted records. */
    bool deletes_early = world->plan.trim || (world->source && world->source->trims);
    if (strncmp(finding, "table ", strlen("table ")) == 0 && strstr(finding, " gap"))
        return excused(deletes_early, "H4: the plan deletes records before a table has them");

    /* A plan of one broker keeps its replication factor when the balancer's spare brokers are added. */
    if (strstr(finding, "_schemas has only one replica"))
        return excused(world->plan.replicas == 1, "H4: the plan has one replica and spare brokers");

    /* balancer_ending.c restores the replication factor only of topics that have their first names. */
    if (strstr(finding, "topic back") && strstr(finding, " needs all of its "))
        return excused(plan_has(&world->plan, WITH_BALANCER),
                       "H4: a client has lowered a replication factor");

    /* A plan chooses its voters, and the replicas of its reassignments, without regard to racks. */
    if (strstr(finding, " two replicas in one rack ") ||
        (strstr(finding, "rack r") && strstr(finding, " voters")))
        return excused(plan_has(&world->plan, WITH_FOLLOWER_FETCHING) ||
                           plan_has(&world->plan, WITH_BALANCER),
                       "H4: the plan puts replicas or voters into one rack");

    /* An undeleted topic keeps its groups' offsets, and their members do not subscribe to its new name. */
    return excused(strstr(finding, " has a lag of ") && strstr(finding, " minutes in back"),
                   "H4: a group lags in a topic that was undeleted under another name");
}

static bool passes(const struct world *world, const struct examination *examination)
{
    json_t *body = json_loads((const char *)examination->body.data, 0, NULL);
    const json_t *findings = json_object_get(body, "findings");
    bool is_clean = examination->status == 200 && json_is_array(findings);

    for (size_t i = 0; is_clean && i < json_array_size(findings); i++)
        is_clean =
            is_excused(world, json_string_value(json_object_get(json_array_get(findings, i), "finding")));
    json_decref(body);
    return is_clean;
}

void doctor_check(struct world *world)
{
    if (!ordinary_is_on(world))
        return;

    for (int64_t until_us = world->now_us + TIMEOUT_US;; world_run(world, world->now_us + RETRY_US)) {
        struct machine *machine = mistakes_any_broker(world);
        struct examination examination;
        examine(machine, &examination);

        const char *body = (const char *)examination.body.data;
        bool has_passed = passes(world, &examination);
        world_say(world, "doctor on %s: %s", machine->host, body);
        if (!has_passed && world->now_us > until_us)
            world_fail(world, "H4", "doctor fails on %s: %s", machine->host, body);

        buf_free(&examination.body);
        if (has_passed)
            break;
    }
    world_exercise(world, WITH_ORDINARY);
}
