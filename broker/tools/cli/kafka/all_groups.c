/* all_groups.c - `kafka-groups`: the names of all groups, whatever their kind. */
#include "broker/tools/cli/kafka/admin.h"
#include "broker/tools/cli/kafka/tools.h"
#include "broker/tools/client/terminal.h"

static const struct flag flags[] = {
    FLAG_BOOTSTRAP,
    FLAG_CONFIG("command-config"),
    {"list", NULL, "Print them"},
    {"group-type", "TYPE", "Those of a type: classic, consumer, share or streams"},
    {"protocol", "PROTOCOL", "Those whose members speak it, like consumer or connect"},
    {"consumer", NULL, "Groups of consumers, old and new, and those that only remember offsets"},
    {"share", NULL, "Share groups"},
    {"streams", NULL, "Groups of Kafka Streams"},
    {0}};

/* The names of the types, as brokers write them and as Kafka prints them. */
static const struct {
    const char *name, *title;
} types[] = {{"classic", "Classic"}, {"consumer", "Consumer"}, {"share", "Share"}, {"streams", "Streams"}};

static const char *title_of(struct str type)
{
    for (size_t i = 0; i < countof(types); i++)
        if (type.size >= 0 && strlen(types[i].name) == (size_t)type.size &&
            strncasecmp(types[i].name, type.data, (size_t)type.size) == 0)
            return types[i].title;
    return "";
}

static bool is_wanted(const struct opts *opts, const struct list_groups_response_group *group)
{
    const char *type = opts_text(opts, "group-type"), *protocol = opts_text(opts, "protocol");
    const char *title = title_of(group->group_type);
    if (type || protocol)
        return (!type || strcasecmp(type, title) == 0) &&
               (!protocol || str_is(group->protocol_type, protocol));
    if (opts_has(opts, "consumer"))
        return str_is(group->protocol_type, "consumer") || str_empty(group->protocol_type) ||
               strcmp(title, "Consumer") == 0;
    return (!opts_has(opts, "share") || strcmp(title, "Share") == 0) &&
           (!opts_has(opts, "streams") || strcmp(title, "Streams") == 0);
}

static void list(struct admin *admin)
{
    VEC(const struct list_groups_response_group *) found = {0};
    int width = 20;
    for (int32_t b = 0; b < admin->cluster->brokers.count; b++) {
        const struct list_groups_response *response =
            admin_ask(admin, admin->cluster->brokers.items[b].broker_id, API_LIST_GROUPS, 5,
                      wire_new(&admin->arena, list_groups_request));
        if (response->error_code)
            opts_refuse(admin->opts, response->error_code, STR_NULL);
        for (int32_t g = 0; g < response->groups.count; g++) {
            const struct list_groups_response_group *group = &response->groups.items[g];
            if (!is_wanted(admin->opts, group))
                continue;
            vec_push(&found, group);
            width = group->group_id.size > width ? group->group_id.size : width;
            width = group->protocol_type.size > width ? group->protocol_type.size : width;
        }
    }
    printf("%-*s %-*s %-*s\n", width, "GROUP", width, "TYPE", width, "PROTOCOL");
    for (size_t i = 0; i < found.count; i++)
        printf("%-*.*s %-*s %-*.*s \n", width, TERMINAL_ARG(found.items[i]->group_id), width,
               title_of(found.items[i]->group_type), width, TERMINAL_ARG(found.items[i]->protocol_type));
    vec_free(&found);
}

static int run(struct opts *opts)
{
    struct admin admin;
    const char *type = opts_text(opts, "group-type");
    opts_need(opts, "bootstrap-server");
    if (!opts_has(opts, "list"))
        opts_usage(opts, "Command must include exactly one action: --list.");
    if (type && !*title_of(str_of(type))) {
        fputs("--group-type must be a valid group type.\n", stderr);
        return 1;
    }
    opts_exclude(opts, "consumer", "group-type protocol share streams");
    opts_exclude(opts, "share", "consumer group-type protocol streams");
    opts_exclude(opts, "streams", "consumer group-type protocol share");
    admin_open(&admin, opts);
    list(&admin);
    admin_close(&admin);
    return 0;
}

const struct tool kafka_groups = {.name = "kafka-groups",
                                  .run = run,
                                  .help = "List groups of all types.",
                                  .flags = flags,
                                  .failure = "Error while executing groups command : ",
                                  .fails_on_stdout = true};
