/* api_versions.c - `kafka-broker-api-versions` and `kafka-cluster api-versions`: what each broker takes. */
#include "broker/tools/cli/kafka/admin.h"

#include "broker/tools/cli/kafka/tools.h"

#include <ctype.h>

static const struct flag flags[] = {FLAG_BOOTSTRAP, FLAG_CONFIG("command-config"), {0}};

/* "list_offsets" -> "ListOffsets" */
static void print_name(const char *name)
{
    bool first = true;
    for (; *name; name++) {
        if (*name != '_')
            putchar(first ? toupper((unsigned char)*name) : *name);
        first = *name == '_';
    }
}

/* Only clients' requests are missed when a broker lacks them: not those among brokers and controllers. */
static bool is_for_clients(int16_t key)
{
    static const int16_t others[] = {4, 5, 6, 7, 52, 53, 54, 56, 58, 59, 62, 63, 67, 70, 73, 82};
    for (size_t i = 0; i < countof(others); i++)
        if (others[i] == key)
            return false;
    return wire_apis[key].name != NULL;
}

static void print_versions(const struct api_versions_response *response)
{
    const char *between = "(\n\t";
    for (int16_t key = 0; key < WIRE_KAFKA_API_COUNT; key++) {
        const struct api_versions_response_api_key *found = NULL;
        for (int32_t i = 0; i < response->api_keys.count; i++)
            if (response->api_keys.items[i].api_key == key)
                found = &response->api_keys.items[i];
        if (!found && !is_for_clients(key))
            continue;
        printf("%s", between);
        between = ",\n\t";
        if (wire_apis[key].name)
            print_name(wire_apis[key].name);
        else
            printf("UNKNOWN");
        printf("(%d): ", key);
        if (!found) {
            printf("UNSUPPORTED");
            continue;
        }
        printf("%d", found->min_version);
        if (found->max_version != found->min_version)
            printf(" to %d", found->max_version);
        if (!wire_apis[key].name)
            continue;
        int16_t ours = wire_apis[key].request->max_version;
        if (ours < found->min_version)
            printf(" [unusable: node too new]");
        else if (found->max_version < wire_apis[key].request->min_version)
            printf(" [unusable: node too old]");
        else
            printf(" [usable: %d]", ours < found->max_version ? ours : found->max_version);
    }
    printf("\n)\n");
}

void api_versions_print(struct admin *admin)
{
    struct api_versions_request *request = wire_new(&admin->arena, api_versions_request);
    request->client_software_name = STR("cairn");
    request->client_software_version = STR(KAFKA_RELEASE);
    for (int32_t i = 0; i < admin->cluster->brokers.count; i++) {
        const struct describe_cluster_response_broker *broker = &admin->cluster->brokers.items[i];
        void *response;
        struct str rack = broker->rack.size < 0 ? STR("null") : broker->rack;
        printf("%.*s:%d (id: %d rack: %.*s isFenced: false) -> ", STR_ARG(broker->host), broker->port,
               broker->broker_id, STR_ARG(rack));
        enum err err = client_ask(admin->client, broker->broker_id, API_API_VERSIONS, 3, request,
                                  &admin->arena, &response);
        if (err)
            printf("ERROR: %s\n", err_text(err));
        else
            print_versions(response);
    }
}

static int run(struct opts *opts)
{
    struct admin admin;
    opts_need(opts, "bootstrap-server");
    admin_open(&admin, opts);
    api_versions_print(&admin);
    admin_close(&admin);
    return 0;
}

const struct tool kafka_broker_api_versions = {.name = "kafka-broker-api-versions",
                                               .run = run,
                                               .help = "Show which requests each broker takes.",
                                               .flags = flags};
