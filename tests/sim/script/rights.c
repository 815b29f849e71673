/*
 * rights.c - a topic's ACLs change while it is deleted, and nodes are killed; see script.h.
 *
 * The usual clients are super users, and a topic without ACLs is open to all. Eve has a listener of her own.
 * In each round she tries to undelete the topic, and then a super user does.
 *
 *   Z9  nobody undeletes a topic, or reads it afterwards, who could not read it before its deletion
 */
#include "tests/sim/script/script.h"

#include "broker/base/metadata/deleted_topics.h"
#include "broker/base/net/login.h"
#include "tests/sim/broker.h"
#include "tests/sim/controller/brokers.h"
#include "tests/sim/faults.h"

#define TOPIC "guarded"
#define PLAIN_MODULE "org.apache.kafka.common.security.plain.PlainLoginModule required"

enum { ROUNDS = 8, ACLS_MAX = 3, OUTSIDE_PORT = 9094, CALL_MS = 5000, POLL_MS = 5 };

void script_rights_settings(const struct machine *machine, struct buf *out)
{
    const struct plan *plan = &machine->world->plan;
    bool is_open = plan->script == &rights_scripts[0];
    if (!is_open && !(plan->script && plan_has(plan, WITH_GUARDS)))
        return;

    buf_printf(out,
               "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\n"
               "super.users=User:ANONYMOUS\nallow.everyone.if.no.acl.found=%s\n",
               is_open ? "true" : "false");
    if (machine->number == SCRIPT_CONTROLLER)
        return;

    buf_printf(
        out,
        "listeners=PLAINTEXT://%s:%d,OUTSIDE://%s:%d\n"
        "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,OUTSIDE:SASL_PLAINTEXT\n"
        "inter.broker.listener.name=PLAINTEXT\nsasl.enabled.mechanisms=PLAIN\n"
        "listener.name.outside.plain.sasl.jaas.config=" PLAIN_MODULE " user_eve=\"secret\";\n",
        machine->host, BROKER_PORT, machine->host, OUTSIDE_PORT);
}

static int32_t any_broker(struct script_run *run)
{
    return (int32_t)world_between(run->world, SCRIPT_CONTROLLER + 1, run->world->plan.nodes);
}

static const struct topic *visible(const struct script_run *run)
{
    return image_topic(brokers_image(run->world), STR(TOPIC));
}

/* ---- Eve ---- */

struct eve_call {
    struct script_run *run;
    struct script_api api;
    bool is_done;
    const void *response;
};

static void on_response(void *context, enum err err, void *body, struct arena *arena)
{
    struct eve_call *call = context;
    const struct fetch_response *fetched = body;
    (void)arena;

    call->is_done = true;
    if (!err && (call->api.key != API_FETCH || fetched->topics.count > 0))
        call->response = script_keep(call->run, call->api, body);
}

/* It first waits until the broker has all committed metadata. */
const void *script_ask_as_eve(struct script_run *run, struct script_api api, const void *request)
{
    struct client *client = client_admin(run->world);
    int64_t committed = brokers_image(run->world)->next_offset;
    struct eve_call call = {0};
    struct login *login;
    struct buf why = {0};
    verify(!login_new(SASL_PLAIN, STR(PLAIN_MODULE " username=\"eve\" password=\"secret\";"), &login, &why));

    for (; !call.response; script_retry(run, "a response to Eve")) {
        struct machine *machine = &run->world->machines[any_broker(run)];
        if (!broker_node(machine) || broker_node(machine)->view.image->next_offset < committed)
            continue;

        struct peer peer;
        call = (struct eve_call){.run = run, .api = api};
        peer_init(&peer, &client->process.env, &client->timers, &client->scratch, machine->host, OUTSIDE_PORT,
                  "eve");
        peer.login = login;
        peer_call(&peer, &(struct call){on_response, &call, api.key, api.version, CALL_MS}, request);
        process_wake(&client->process, 1);
        while (!call.is_done)
            script_pause(run, POLL_MS);
        peer_free(&peer);
    }
    login_free(login);
    return call.response;
}

/* A broker checks the right before it finds that it does not lead the partition. */
static bool eve_may_read(struct script_run *run)
{
    struct fetch_request *request = wire_new(&run->arena, fetch_request);
    request->session_epoch = -1;
    wire_array(&run->arena, &request->topics, fetch_request_topic, 1);
    request->topics.items[0].topic = STR(TOPIC);
    wire_array(&run->arena, &request->topics.items[0].partitions, fetch_request_partition, 1);

    const struct fetch_response *response =
        script_ask_as_eve(run, (struct script_api){API_FETCH, 12}, request);
    return response->topics.items[0].partitions.items[0].error_code != KE_TOPIC_AUTHORIZATION_FAILED;
}

/* ---- the super user ---- */

void script_remove_acls(struct script_run *run)
{
    struct delete_acls_request_filter all = {.resource_type_filter = ACL_ANY,
                                             .resource_name_filter = STR_NULL,
                                             .pattern_type_filter = ACL_ANY,
                                             .principal_filter = STR_NULL,
                                             .host_filter = STR_NULL,
                                             .operation = ACL_ANY,
                                             .permission_type = ACL_ANY};

    for (; brokers_image(run->world)->acls.count > 0; script_retry(run, "DeleteAcls"))
        script_ask(run, any_broker(run), (struct script_api){API_DELETE_ACLS, 3},
                   &(struct delete_acls_request){.filters = {&all, 1}});
}

void script_add_acl(struct script_run *run, const struct acl *acl)
{
    struct create_acls_request_creation creation = {.resource_type = acl->resource,
                                                    .resource_name = acl->name,
                                                    .resource_pattern_type = acl->pattern,
                                                    .principal = acl->principal,
                                                    .host = acl->host,
                                                    .operation = acl->operation,
                                                    .permission_type = acl->permission};
    for (; !acls_has(&brokers_image(run->world)->acls, acl); script_retry(run, "CreateAcls"))
        script_ask(run, any_broker(run), (struct script_api){API_CREATE_ACLS, 3},
                   &(struct create_acls_request){.creations = {&creation, 1}});
}

static void add_acl(struct script_run *run)
{
    const struct str names[] = {STR(TOPIC), STR("*"), STR("guard")};
    const struct str principals[] = {STR("User:eve"), STR("User:alice"), STR("User:*")};
    size_t name = world_draw(run->world, countof(names));

    struct acl acl = {.resource = ACL_TOPIC, .name = names[name], .host = STR("*")};
    acl.pattern = name + 1 == countof(names) ? ACL_PREFIXED : ACL_LITERAL;
    acl.principal = principals[world_draw(run->world, countof(principals))];
    acl.operation = world_draw(run->world, 3) ? ACL_ALL : ACL_READ;
    acl.permission = world_draw(run->world, 4) ? ACL_ALLOW : ACL_DENY;
    script_add_acl(run, &acl);
}

static void replace_acls(struct script_run *run, int64_t count)
{
    script_remove_acls(run);
    for (int64_t i = 0; i < count; i++)
        add_acl(run);
}

static void delete_topic(struct script_run *run)
{
    struct uuid id = visible(run)->id;
    struct delete_topics_request_topic topic = {.name = STR_NULL, .topic_id = id};
    truth_delete(run->world, TOPIC, &id);

    for (; visible(run); script_retry(run, "the deletion"))
        script_ask(run, any_broker(run), (struct script_api){API_DELETE_TOPICS, 6},
                   &(struct delete_topics_request){.topics = {&topic, 1}});
}

/* ---- the rounds ---- */

static void delete_and_undelete(struct script_run *run)
{
    struct world *world = run->world;
    struct script_api undelete = {API_ALTER_DELETED_TOPIC, 0};
    struct alter_deleted_topic_request request = {.name = STR(TOPIC), .new_name = STR_NULL};

    replace_acls(run, world_between(world, 1, ACLS_MAX));
    bool could_read = eve_may_read(run);
    delete_topic(run);
    replace_acls(run, world_between(world, 0, ACLS_MAX - 1));
    if (world_draw(world, 2)) {
        faults_crash(&world->machines[world_between(world, 1, world->plan.nodes)], false);
        run->get_well(world);
    }

    const struct alter_deleted_topic_response *response = script_ask_as_eve(run, undelete, &request);
    if (response->error_code == KE_NONE && !could_read)
        world_fail(world, "Z9", "Eve undeletes a topic that she could not read");
    for (; !visible(run); script_retry(run, "the undelete"))
        script_ask(run, any_broker(run), undelete, &request);
    if (eve_may_read(run) && !could_read)
        world_fail(world, "Z9", "Eve reads an undeleted topic that she could not read before");
}

static void change_rights(struct script_run *run)
{
    struct create_topics_request_topic topic = {
        .name = STR(TOPIC), .num_partitions = 1, .replication_factor = 3};
    for (; !visible(run); script_retry(run, "the topic"))
        script_ask(run, any_broker(run), (struct script_api){API_CREATE_TOPICS, 7},
                   &(struct create_topics_request){.topics = {&topic, 1}});

    for (int round = 0; round < ROUNDS; round++)
        delete_and_undelete(run);
}

static void plan_rights(struct plan *plan, struct prng *prng)
{
    enum { FEW_RECORDS_BYTES = 2048 };
    plan->features |= FEATURE_BIT(WITH_UNDELETE);
    if (prng_below(prng, 2))
        plan->snapshot_bytes = FEW_RECORDS_BYTES;
}

const struct script rights_scripts[] = {
    {"undelete-rights", change_rights, plan_rights, NULL},
    {0},
};
