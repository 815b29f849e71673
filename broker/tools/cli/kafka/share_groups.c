/* share_groups.c - `kafka-share-groups`: groups whose members share partitions; see groups.h. */
#include "broker/tools/cli/kafka/errors.h"
#include "broker/tools/cli/kafka/groups.h"
#include "broker/tools/cli/kafka/places.h"
#include "broker/tools/cli/kafka/tools.h"
#include "broker/tools/client/terminal.h"
#include "common/sort.h"

#include <stdlib.h>

static const struct flag flags[] = {
    FLAG_BOOTSTRAP,
    FLAG_CONFIG("command-config"),
    {"list", NULL, "Print the names of all share groups"},
    {"describe", NULL, "Show where share groups are and what they lack"},
    {"delete", NULL, "Forget share groups without members"},
    {"reset-offsets", NULL, "Let a share group without members go on elsewhere"},
    {"delete-offsets", NULL, "Forget where a share group is in topics that it does not read"},
    {"group", "GROUP", "Which group; may come again"},
    {"all-groups", NULL, "All share groups"},
    {"topic", "TOPIC[:0,1]", "Which topic, and perhaps which partitions of it; may come again"},
    {"all-topics", NULL, "All topics in which the group is somewhere"},
    {"members", NULL, "Describe the members"},
    {"offsets", NULL, "Describe the offsets, as without it"},
    {"state", "[STATES]", "Describe the state; with --list print it, of groups in these states"},
    {"verbose", NULL, "Describe more of it"},
    {"to-earliest", NULL, "Reset to the first records"},
    {"to-latest", NULL, "Reset behind the last ones"},
    {"to-datetime", "TIME", "Reset to a time: 2026-01-31T12:30:00.000, in UTC unless it ends with a zone"},
    {"to-current", NULL, "Reset to where the group is"},
    {"to-offset", "N", "Reset to this offset"},
    {"from-file", "FILE", "Reset to what --export printed"},
    {"export", NULL, "Print the new offsets as CSV"},
    {"execute", NULL, "Do it"},
    {"dry-run", NULL, "Only show it"},
    {"timeout", "MS", "~a broker has half a minute for an answer"},
    {0}};

/* ---- list ---- */

static void list(struct admin *admin)
{
    bool state = opts_has(admin->opts, "state");
    struct names states = groups_names(admin->opts, "state", "Stable, Dead, Empty", &admin->arena);
    struct listing groups = groups_list(admin, "share", &states, NULL);
    int width = 15;
    for (int32_t i = 0; i < groups.count; i++)
        width = widest(width, groups.items[i].name);
    if (state)
        printf("%-*s %s\n", width, "GROUP", "STATE");
    for (int32_t i = 0; i < groups.count; i++)
        if (state)
            printf("%-*.*s %.*s\n", width, TERMINAL_ARG(groups.items[i].name),
                   STR_ARG(groups.items[i].state));
        else
            printf("%.*s\n", TERMINAL_ARG(groups.items[i].name));
}

/* ---- describe ---- */

/* false: there is nothing to show of it. */
static bool say_state(const struct group_view *group, bool any)
{
    fflush(stdout);
    if (str_is(group->described.state, "Dead"))
        groups_complain("Share group '%s' does not exist.", group->name);
    else if (str_is(group->described.state, "Empty"))
        fprintf(stderr, "\nShare group '%s' has no active members.\n", terminal_name(group->name));
    return !str_is(group->described.state, "Dead") && any;
}

/* "-" for what is not there. */
static const char *number(char text[24], int64_t value)
{
    snprintf(text, 24, value >= 0 ? "%lld" : "-", (long long)value);
    return text;
}

static void describe_offsets(struct admin *admin, struct group_view *group)
{
    const struct described_group *described = &group->described;
    int16_t error = group_view_offsets(group);
    int name = widest(15, str_of(group->name)), topic = 15;
    bool verbose = opts_has(admin->opts, "verbose");
    if (error)
        opts_refuse(admin->opts, error, group->error_message);
    for (size_t i = 0; i < described->partitions.count; i++)
        topic = widest(topic, described->partitions.items[i].id.topic);
    char start[24], lag[24], epoch[24];
    printf("\n%-*s %-*s %-10s %s%-13s %s", name, "GROUP", topic, "TOPIC", "PARTITION",
           verbose ? "LEADER-EPOCH  " : "", "START-OFFSET", "LAG");
    for (size_t i = 0; i < described->partitions.count; i++) {
        const struct described_partition *partition = &described->partitions.items[i];
        printf("\n%-*s %-*.*s %-10d ", name, terminal_name(group->name), topic, STR_ARG(partition->id.topic),
               partition->id.index);
        if (verbose)
            printf("%-13s ", number(epoch, partition->leader_epoch));
        printf("%-13s %s", number(start, partition->committed), number(lag, partition->lag));
    }
    putchar('\n');
}

static int by_id(const void *a, const void *b)
{
    const struct described_member *first = a, *second = b;
    return strcmp(first->id.data, second->id.data);
}

static void describe_members(struct admin *admin, struct group_view *group)
{
    int name = widest(15, str_of(group->name)), id = 15, host = 15, client = 15;
    bool verbose = opts_has(admin->opts, "verbose");
    if (!say_state(group, group->described.members.count > 0))
        return;
    sort_array(&group->described.members, by_id);
    for (size_t i = 0; i < group->described.members.count; i++) {
        id = widest(id, group->described.members.items[i].id);
        host = widest(host, group->described.members.items[i].host);
        client = widest(client, group->described.members.items[i].client_id);
    }
    printf("\n%-*s %-*s %-*s %-*s %-12s %s%s", name, "GROUP", id, "CONSUMER-ID", host, "HOST", client,
           "CLIENT-ID", "#PARTITIONS", verbose ? "MEMBER-EPOCH  " : "", "ASSIGNMENT");
    for (size_t i = 0; i < group->described.members.count; i++) {
        const struct described_member *member = &group->described.members.items[i];
        printf("\n%-*s %-*.*s %-*.*s %-*.*s %-12zu ", name, terminal_name(group->name), id,
               TERMINAL_ARG(member->id), host, STR_ARG(member->host), client, TERMINAL_ARG(member->client_id),
               member->assigned.count);
        if (verbose)
            printf("%-13d ", member->epoch);
        printf("%.*s", STR_ARG(groups_assignment(&group->arena, &member->assigned)));
    }
    putchar('\n');
}

static void describe_state(struct admin *admin, struct group_view *group)
{
    struct str coordinator = groups_coordinator(admin, group);
    int name = widest(15, str_of(group->name)), place = widest(25, coordinator);
    bool verbose = opts_has(admin->opts, "verbose");
    say_state(group, true);
    printf("\n%-*s %-*s %-15s %s%s", name, "GROUP", place, "COORDINATOR (ID)", "STATE",
           verbose ? "GROUP-EPOCH  ASSIGNMENT-EPOCH  " : "", "#MEMBERS");
    printf("\n%-*s %-*.*s %-15.*s ", name, terminal_name(group->name), place, STR_ARG(coordinator),
           STR_ARG(group->described.state));
    if (verbose)
        printf("%-12d %-17d ", group->described.epoch, group->described.assignment_epoch);
    printf("%zu\n", group->described.members.count);
}

static void describe(struct admin *admin)
{
    struct names names = groups_selected(admin, "share");
    struct group_view *groups = arena_alloc(&admin->arena, ((size_t)names.count + 1) * sizeof *groups);
    sort_array(&names, sort_by_str);
    for (int32_t i = 0; i < names.count; i++) { /* One that is missing spoils it for all. */
        int16_t error = group_view_look_shared(&groups[i], admin->client, names.items[i].data);
        if (error)
            opts_refuse(admin->opts, error, groups[i].error_message);
    }
    for (int32_t i = 0; i < names.count; i++) {
        if (opts_has(admin->opts, "members"))
            describe_members(admin, &groups[i]);
        else if (opts_has(admin->opts, "state"))
            describe_state(admin, &groups[i]);
        else
            describe_offsets(admin, &groups[i]);
        group_view_free(&groups[i]);
    }
}

/* ---- delete ---- */

/* Why a group may not be deleted; null: nothing speaks against it. */
static struct str find_fault(struct admin *admin, struct str name)
{
    struct listing groups = groups_list(admin, "share", NULL, NULL);
    for (int32_t i = 0; i < groups.count; i++)
        if (str_eq(groups.items[i].name, name))
            return str_is(groups.items[i].state, "Empty")
                       ? STR_NULL
                       : exception_text(
                             &admin->arena, KE_NON_EMPTY_GROUP,
                             arena_printf(&admin->arena, "Share group '%.*s' is not EMPTY.", STR_ARG(name)));
    return exception_text(&admin->arena, KE_GROUP_ID_NOT_FOUND,
                          arena_printf(&admin->arena, "Group '%.*s' is not a share group.", STR_ARG(name)));
}

/* What Kafka's tool says of an error: the broker's words, or its own. */
static struct str explain(int16_t error, struct str message)
{
    return message.size >= 0                        ? message
           : error == KE_UNKNOWN_TOPIC_OR_PARTITION ? STR("This server does not host this topic-partition.")
                                                    : str_of(kafka_error_name(error));
}

static const struct delete_share_group_offsets_response *ask_delete(struct admin *admin, const char *name)
{
    struct group_view group;
    struct delete_share_group_offsets_request *request =
        wire_new(&admin->arena, delete_share_group_offsets_request);
    const char *topic;
    group_view_find(&group, admin->client, name);
    request->group_id = str_of(name);
    wire_array(&admin->arena, &request->topics, delete_share_group_offsets_request_topic,
               (int32_t)admin->opts->given.count);
    request->topics.count = 0;
    for (int at = 0; (topic = opts_next(admin->opts, "topic", &at));)
        request->topics.items[request->topics.count++].topic_name = str_of(topic);
    const struct delete_share_group_offsets_response *response =
        admin_ask(admin, group.coordinator, API_DELETE_SHARE_GROUP_OFFSETS, 0, request);
    group_view_free(&group);
    return response;
}

static void delete_offsets(struct admin *admin)
{
    const struct delete_share_group_offsets_response *response =
        ask_delete(admin, opts_text(admin->opts, "group"));
    int16_t error = response->error_code;
    struct str message = response->error_message;
    struct places places = {0};
    const char *topic;
    int width = 15;
    if (error)
        groups_complain("%.*s", STR_ARG(explain(error, message)));
    for (int at = 0; (topic = opts_next(admin->opts, "topic", &at));)
        places_add(&places, str_of(topic), 0);
    places_sort(&places);
    for (size_t i = 0; i < places.items.count; i++)
        width = widest(width, places.items.items[i].topic);
    printf("\n%-*s %s", width, "TOPIC", "STATUS");
    for (size_t i = 0; i < places.items.count; i++) {
        int16_t fault = error;
        struct str why = message;
        for (int32_t t = 0; t < response->responses.count; t++)
            if (str_eq(response->responses.items[t].topic_name, places.items.items[i].topic)) {
                fault = response->responses.items[t].error_code;
                why = response->responses.items[t].error_message;
            }
        printf("\n%-*.*s %s%.*s", width, STR_ARG(places.items.items[i].topic), fault ? "Error: " : "",
               STR_ARG(fault ? explain(fault, why) : STR("Successful")));
    }
    putchar('\n');
    places_free(&places);
}

/* ---- reset-offsets ---- */

static void reset(struct admin *admin)
{
    const struct metadata_response *all = admin_topics(admin);
    const char *topic;
    for (int at = 0; (topic = opts_next(admin->opts, "topic", &at));)
        if (!strchr(topic, ':') && !admin_find_topic(all, str_of(topic)))
            opts_fail(admin->opts, "%.*s", STR_ARG(explain(KE_UNKNOWN_TOPIC_OR_PARTITION, STR_NULL)));
    groups_reset(admin, "share");
}

/* ---- the command ---- */

static void check_one_of(const struct opts *opts, const char *const *names, size_t count, const char *listed)
{
    bool has_one = false;
    for (size_t i = 0; i < count; i++)
        has_one |= opts_has(opts, names[i]);
    if (!has_one)
        opts_usage(opts, "Option [reset-offsets] takes one of these options: %s", listed);

    for (size_t a = 0; a < count; a++)
        for (size_t b = a + 1; b < count; b++)
            opts_exclude(opts, names[a], names[b]);
}

static void check_reset(const struct opts *opts)
{
    static const char *const scopes[] = {"topic", "all-topics", "from-file"};
    static const char *const scenarios[] = {"to-offset", "to-datetime", "to-earliest",
                                            "to-latest", "to-current",  "from-file"};

    if (opts_has(opts, "dry-run") && opts_has(opts, "execute"))
        opts_usage(opts, "Option [reset-offsets] only accepts one of [execute] and [dry-run]");
    if (!opts_has(opts, "dry-run") && !opts_has(opts, "execute"))
        opts_usage(opts, "Option [reset-offsets] takes the option: [execute] or [dry-run]");
    if (!opts_has(opts, "group"))
        opts_usage(opts, "Option [reset-offsets] takes the option: [group]");
    check_one_of(opts, scopes, countof(scopes), "[all-topics], [from-file], [topic]");
    check_one_of(opts, scenarios, countof(scenarios),
                 "[from-file], [to-current], [to-datetime], [to-earliest], [to-latest], [to-offset]");
}

static void check(const struct opts *opts)
{
    bool group = opts_has(opts, "group"), all = opts_has(opts, "all-groups");
    opts_need(opts, "bootstrap-server");
    if (opts_has(opts, "describe") && !group && !all)
        opts_usage(opts, "Option [describe] takes one of these options: [all-groups], [group]");
    if (opts_has(opts, "describe") &&
        opts_has(opts, "members") + opts_has(opts, "offsets") + opts_has(opts, "state") > 1)
        opts_usage(opts,
                   "Option [describe] takes at most one of these options: [members], [offsets], [state]");
    if (opts_has(opts, "describe") && opts_has(opts, "state") && opts_text(opts, "state"))
        opts_usage(opts, "Option [describe] does not take a value for [state]");
    if (opts_has(opts, "delete") && !group && !all)
        opts_usage(opts, "Option [delete] takes the options [group] or [all-groups].");
    if (opts_has(opts, "delete") && group && all)
        opts_usage(opts, "Option [delete] takes either [group] or [all-groups], not both.");
    if (opts_has(opts, "delete") && (opts_has(opts, "topic") || opts_has(opts, "all-topics")))
        opts_usage(opts, "Option [delete] does not take the options [topic] or [all-topics].");
    if (opts_has(opts, "delete-offsets") && (!group || !opts_has(opts, "topic")))
        opts_usage(opts, "Option [delete-offsets] takes the following options: [group], [topic]");
    if (opts_has(opts, "reset-offsets"))
        check_reset(opts);
    opts_exclude(opts, "group", "all-groups list");
    opts_exclude(opts, "topic", "list describe delete");
    if (opts_has(opts, "list") + opts_has(opts, "describe") + opts_has(opts, "delete") +
            opts_has(opts, "reset-offsets") + opts_has(opts, "delete-offsets") !=
        1)
        opts_usage(opts, "Command must include exactly one action: --list, --describe, --delete, "
                         "--reset-offsets, --delete-offsets.");
}

static int run(struct opts *opts)
{
    struct admin admin;
    check(opts);
    admin_open(&admin, opts);
    if (opts_has(opts, "list"))
        list(&admin);
    else if (opts_has(opts, "describe"))
        describe(&admin);
    else if (opts_has(opts, "delete"))
        groups_delete(&admin, "share", find_fault);
    else if (opts_has(opts, "reset-offsets"))
        reset(&admin);
    else
        delete_offsets(&admin);
    admin_close(&admin);
    return 0;
}

const struct tool kafka_share_groups = {.name = "kafka-share-groups",
                                        .run = run,
                                        .help = "Show share groups, and set where they go on.",
                                        .flags = flags,
                                        .failure = "\nError: Executing share group command failed due to ",
                                        .fails_on_stdout = true,
                                        .names_errors = true,
                                        .failure_status = -1};
