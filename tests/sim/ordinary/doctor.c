/* doctor.c - H4: calls GET /v1/doctor of a broker, as its HTTP server would; see ordinary.h. */
#include "broker/http/admin.h"
#include "tests/sim/broker.h"
#include "tests/sim/node/mistakes.h"
#include "tests/sim/ordinary/ordinary.h"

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

void doctor_check(struct world *world)
{
    if (!ordinary_is_on(world))
        return;

    for (int64_t until_us = world->now_us + TIMEOUT_US;; world_run(world, world->now_us + RETRY_US)) {
        struct machine *machine = mistakes_any_broker(world);
        struct examination examination;
        examine(machine, &examination);

        const char *body = (const char *)examination.body.data;
        bool passes = examination.status == 200 && strstr(body, "\"findings\":[]");
        world_say(world, "doctor on %s: %s", machine->host, body);
        if (!passes && world->now_us > until_us)
            world_fail(world, "H4", "doctor fails on %s: %s", machine->host, body);

        buf_free(&examination.body);
        if (passes)
            break;
    }
    world_exercise(world, WITH_ORDINARY);
}
