/* admin.c - see admin.h. */
#include "broker/tools/cli/kafka/admin.h"

#include "broker/tools/cli/kafka/props.h"
#include "broker/tools/client/controller_watch.h"
#include "common/pattern.h"

#include <ctype.h>
#include <stdlib.h>

enum { PATIENCE_MS = 60000, PAUSE_MS = 50 }; /* default.api.timeout.ms */

/* ---- the cluster ---- */

bool servers_valid(const char *servers)
{
    const char *at = servers;
    for (; *at; at += strspn(at, ", ")) {
        const char *end = at + strcspn(at, ", "), *colon = end;
        while (colon > at && isdigit((unsigned char)colon[-1]))
            colon--;
        if (colon == end || colon == at || colon[-1] != ':' || atoi(colon) < 1 || atoi(colon) > 65535)
            return false;
        at = end;
    }
    return at > servers;
}

void admin_open(struct admin *admin, const struct opts *opts)
{
    admin_open_by(admin, opts, "command-config");
}

void admin_open_by(struct admin *admin, const struct opts *opts, const char *flag)
{
    struct props props;
    *admin = (struct admin){0};
    props_read(&props, opts, flag, NULL, &admin->arena);
    props_check(&props, opts, "client.id");
    admin_open_as(admin, opts, props_get(&props, "client.id", "adminclient-1"));
    props_free(&props);
}

/* Controllers go on naming a leader for a few seconds after it has crashed or begun to hang. */
static bool leader_answers(struct admin *admin)
{
    enum { ANSWER_MS = 2000 };
    struct client *client = admin->client;
    const struct describe_cluster_response_broker *leader =
        cluster_broker(admin->cluster, admin->cluster->controller_id);
    void *answer;
    if (!leader)
        return false;
    client_learn(client, leader->broker_id, leader->host, leader->port);
    client->patience = &(struct patience){&(bool){false}, client_now(client) + ANSWER_MS};
    enum err err = client_ask(client, leader->broker_id, API_API_VERSIONS, 0,
                              &(struct api_versions_request){0}, &admin->arena, &answer);
    client->patience = NULL;
    return !err;
}

/* Until somebody answers and, of controllers, one is the active one. */
static void find_cluster(struct admin *admin, const char *servers, bool controllers)
{
    enum { BROKERS = 1, CONTROLLERS };
    struct describe_cluster_request *request = wire_new(&admin->arena, describe_cluster_request);
    int64_t begin = client_now(admin->client), leaderless_since = INT64_MAX;
    void *answer;
    bool said = false;
    request->endpoint_type = controllers ? CONTROLLERS : BROKERS;
    for (;; cluster_pause(admin->client, PAUSE_MS)) {
        enum err err =
            client_ask(admin->client, ANY_BROKER, API_DESCRIBE_CLUSTER, 1, request, &admin->arena, &answer);
        int64_t now = client_now(admin->client);
        if (!err) {
            admin->cluster = answer;
            if (admin->cluster->error_code)
                opts_refuse(admin->opts, admin->cluster->error_code, admin->cluster->error_message);
            if (!controllers)
                return;
            if (admin->cluster->controller_id >= 0) { /* A leader that stays the same is only slow. */
                if (leader_answers(admin) || now - begin > NO_CONTROLLER_MS)
                    return;
                continue;
            }
            leaderless_since = now < leaderless_since ? now : leaderless_since;
            if (now - leaderless_since > NO_CONTROLLER_MS)
                opts_fail(admin->opts,
                          "Timed out waiting for a node assignment. There is no active controller at "
                          "%s: " NO_CONTROLLER_ADVICE,
                          servers);
            continue;
        }
        if (now - begin > PATIENCE_MS)
            opts_fail(admin->opts, "Timed out waiting for a node assignment. No broker answers at %s",
                      servers);
        if (now - begin > 1000 && !said)
            said = fprintf(stderr, "%s: no answer yet from %s\n", admin->opts->tool->name,
                           client_silence(admin->client)) > 0;
    }
}

void admin_open_as(struct admin *admin, const struct opts *opts, const char *name)
{
    const char *servers = opts_text(opts, "bootstrap-server"),
               *controllers = opts_text(opts, "bootstrap-controller");
    if (servers && controllers)
        opts_usage(opts, "Only one of --bootstrap-server or --bootstrap-controller can be specified");
    servers = controllers ? controllers : servers;
    if ((!servers || !*servers) && opts->tool->long_way)
        opts_usage(opts, "one of the arguments --bootstrap-server --bootstrap-controller is required");
    if (!servers || !*servers)
        opts_fail(opts, "--bootstrap-server must be specified");
    admin_open_at(admin, opts, servers, controllers != NULL, name);
}

void admin_open_at(struct admin *admin, const struct opts *opts, const char *servers, bool controllers,
                   const char *name)
{
    admin->opts = opts;
    if (!servers_valid(servers))
        opts_usage(opts, "Failed to create new KafkaAdminClient\nInvalid url in bootstrap.%s: %s",
                   controllers ? "controllers" : "servers", servers);
    admin->client = client_of(servers);
    client_rename(admin->client, name);
    find_cluster(admin, servers, controllers);
    admin->anyone = controllers ? admin->cluster->controller_id : ANY_BROKER;
    cluster_sort_brokers(admin->cluster);
    for (int32_t i = 0; i < admin->cluster->brokers.count; i++)
        client_learn(admin->client, admin->cluster->brokers.items[i].broker_id,
                     admin->cluster->brokers.items[i].host, admin->cluster->brokers.items[i].port);
}

void admin_close(struct admin *admin)
{
    client_close(admin->client);
    arena_free(&admin->arena);
}

void *admin_ask(struct admin *admin, int32_t broker, int16_t key, int16_t version, const void *request)
{
    void *response;
    broker = broker == ANY_BROKER ? admin->anyone : broker;
    if (broker != ANY_BROKER && !client_peer(admin->client, broker))
        opts_fail(admin->opts, "Node %d is not there: it is down, or unknown", broker);
    enum err err = client_ask(admin->client, broker, key, version, request, &admin->arena, &response);
    if (err && (admin->client->no_controller || admin->client->forward_timed_out))
        opts_fail(admin->opts, "Timed out waiting for %s. %s", wire_apis[key].name,
                  client_silence(admin->client));
    if (err == ERR_CLOSED && admin->anyone != ANY_BROKER)
        opts_fail(admin->opts, "Controllers do not know %s. Ask a broker, by --bootstrap-server",
                  wire_apis[key].name);
    if (err)
        opts_fail(admin->opts, "No answer to %s from %s: %s", wire_apis[key].name,
                  broker == ANY_BROKER ? "any broker" : client_peer(admin->client, broker)->host,
                  err_text(err));
    return response;
}

const struct incremental_alter_configs_response_response *admin_alter(struct admin *admin, int8_t type,
                                                                      struct str name,
                                                                      const struct config_change *changes,
                                                                      int32_t count)
{
    enum { BROKER = 4, BROKER_LOGGER = 8 };
    /* Only it can judge some. Settings of one that is down can still be changed. Controllers pass nothing on:
     * the active one is asked. */
    bool own = !str_empty(name) && (type == BROKER_LOGGER || (type == BROKER && admin->anyone == ANY_BROKER &&
                                                              client_peer(admin->client, atoi(name.data))));
    if (!own)
        cluster_warn_unchecked(type, name, changes, count);
    const struct incremental_alter_configs_response *response =
        admin_ask(admin, own ? atoi(name.data) : ANY_BROKER, API_INCREMENTAL_ALTER_CONFIGS, 1,
                  config_request(&admin->arena, type, name, changes, count));
    return client_first(response->responses);
}

/* ---- groups and topics ---- */

bool names_have(const struct names *names, struct str name)
{
    for (int32_t i = 0; i < names->count; i++)
        if (str_eq(names->items[i], name))
            return true;
    return false;
}

struct names admin_groups(struct admin *admin)
{
    VEC(struct str) found = {0};
    for (int32_t b = 0; b < admin->cluster->brokers.count; b++) {
        const struct list_groups_response *response =
            admin_ask(admin, admin->cluster->brokers.items[b].broker_id, API_LIST_GROUPS, 5,
                      wire_new(&admin->arena, list_groups_request));
        for (int32_t g = 0; g < response->groups.count; g++)
            vec_push(&found, response->groups.items[g].group_id);
    }
    struct names names = {arena_alloc(&admin->arena, (found.count + 1) * sizeof *names.items),
                          (int32_t)found.count};
    memcpy(names.items, found.items ? found.items : names.items, found.count * sizeof *names.items);
    vec_free(&found);
    return names;
}

static int compare_topics(const void *a, const void *b)
{
    const struct metadata_response_topic *first = a, *second = b;
    return str_cmp(first->name, second->name);
}

const struct metadata_response *admin_topics(struct admin *admin)
{
    struct metadata_request *request = wire_new(&admin->arena, metadata_request);
    request->topics.count = -1;
    struct metadata_response *response = admin_ask(admin, ANY_BROKER, API_METADATA, 12, request);
    if (response->topics.count > 0)
        qsort(response->topics.items, (size_t)response->topics.count, sizeof *response->topics.items,
              compare_topics);
    return response;
}

const struct metadata_response_topic *admin_find_topic(const struct metadata_response *all, struct str name)
{
    struct metadata_response_topic sought = {.name = name};
    if (all->topics.count <= 0)
        return NULL;
    return bsearch(&sought, all->topics.items, (size_t)all->topics.count, sizeof sought, compare_topics);
}

/* [a-z&&[^p]] and [a[b]] are sets of sets to Java. Here they would mean other topics. */
static bool has_set_operation(const char *text)
{
    for (bool inside = false; *text; text++) {
        if (*text == '\\' && text[1])
            text++;
        else if (inside && (*text == '[' || (*text == '&' && text[1] == '&')))
            return true;
        else if (*text == '[' || *text == ']')
            inside = *text == '[';
    }
    return false;
}

/* "a, b" means either; property files may bring quotes. */
struct pattern *admin_pattern(const struct opts *opts, const char *text)
{
    struct buf clean = {0}, why = {0};
    size_t size = strlen(text);
    if (has_set_operation(text))
        opts_fail(opts, "%s: && and [ within [...] are not served here", text);
    while (size && strchr("\"' ", text[size - 1]))
        size--;
    for (size_t i = strspn(text, "\"' "); i < size; i++)
        if (text[i] != ' ')
            buf_put_u8(&clean, text[i] == ',' ? '|' : (uint8_t)text[i]);
    struct pattern *pattern = pattern_new((struct str){(char *)clean.data, (int32_t)clean.size}, &why);
    if (!pattern)
        opts_fail(opts, "%.*s is an invalid regex.", (int)clean.size, (char *)clean.data);
    buf_free(&clean);
    buf_free(&why);
    return pattern;
}

struct names admin_select(struct admin *admin, const struct metadata_response *from, const char *pattern,
                          bool internal)
{
    struct names names = {arena_alloc(&admin->arena, ((size_t)from->topics.count + 1) * sizeof *names.items),
                          0};
    struct pattern *wanted = pattern ? admin_pattern(admin->opts, pattern) : NULL;
    for (int32_t i = 0; i < from->topics.count; i++) {
        const struct metadata_response_topic *topic = &from->topics.items[i];
        if ((internal || !topic->is_internal) && (!wanted || pattern_matches(wanted, topic->name)))
            names.items[names.count++] = topic->name;
    }
    if (wanted)
        pattern_free(wanted);
    return names;
}

/* ---- Java's order ---- */

static uint32_t java_hash(struct str text)
{
    uint32_t hash = 0;
    for (int32_t i = 0; i < text.size; i++)
        hash = hash * 31 + (uint8_t)text.data[i];
    return hash ^ hash >> 16;
}

void java_order(const struct str *keys, int32_t count, bool sized, int32_t *order)
{
    uint32_t slots = sized ? 1 : 16;
    int32_t next = 0;
    while ((uint32_t)count > slots * 3 / 4)
        slots *= 2;
    for (uint32_t slot = 0; slot < slots && next < count; slot++)
        for (int32_t i = 0; i < count; i++)
            if ((java_hash(keys[i]) & (slots - 1)) == slot)
                order[next++] = i;
}
