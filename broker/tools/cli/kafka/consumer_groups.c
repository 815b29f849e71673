/* consumer_groups.c - `kafka-consumer-groups`: who reads what; see groups.h. */
#include "broker/tools/cli/kafka/errors.h"
#include "broker/tools/cli/kafka/groups.h"
#include "broker/tools/cli/kafka/places.h"
#include "broker/tools/cli/kafka/tools.h"
#include "broker/tools/client/terminal.h"
#include "common/pattern.h"

#include <stdlib.h>
#include <strings.h>

static const struct flag flags[] = {
    FLAG_BOOTSTRAP,
    FLAG_CONFIG("command-config"),
    {"list", NULL, "Print the names of all groups"},
    {"describe", NULL, "Show where groups are and what they lack"},
    {"delete", NULL, "Forget groups without members"},
    {"reset-offsets", NULL, "Let a group without members go on elsewhere"},
    {"delete-offsets", NULL, "Forget where a group is in topics that it does not read"},
    {"validate-regex", "REGEX", "Say whether a subscription by it would be taken"},
    {"group", "GROUP", "Which group; may come again"},
    {"all-groups", NULL, "All groups"},
    {"topic", "TOPIC[:0,1]", "Which topic, and perhaps which partitions of it; may come again"},
    {"all-topics", NULL, "All topics in which the group is somewhere"},
    {"members", NULL, "Describe the members"},
    {"offsets", NULL, "Describe the offsets, as without it"},
    {"state", "[STATES]", "Describe the state; with --list print it, of groups in these states"},
    {"type", "[TYPES]", "With --list: print whether a group is classic or consumer, of these types"},
    {"verbose", NULL, "Describe more of it"},
    {"to-earliest", NULL, "Reset to the first records"},
    {"to-latest", NULL, "Reset behind the last ones"},
    {"to-current", NULL, "Reset to where the group is"},
    {"to-offset", "N", "Reset to this offset"},
    {"shift-by", "N", "Reset so many records onwards, or back"},
    {"to-datetime", "TIME", "Reset to a time: 2026-01-31T12:30:00.000, in UTC unless it ends with a zone"},
    {"by-duration", "PnDTnHnMnS", "Reset to what came in the last days, hours, minutes and seconds"},
    {"from-file", "FILE", "Reset to what --export printed"},
    {"execute", NULL, "Do it"},
    {"dry-run", NULL, "Only show it"},
    {"export", NULL, "Print the new offsets as CSV"},
    {"timeout", "MS", "~a broker has half a minute for an answer"},
    {0}};

void groups_complain(const char *format, ...)
{
    va_list list;
    va_start(list, format);
    printf("\nError: ");
    vprintf(format, list);
    putchar('\n');
    va_end(list);
}

/* ---- list ---- */

struct names groups_names(const struct opts *opts, const char *flag, const char *legal, struct arena *arena)
{
    const char *text = opts_text(opts, flag);
    struct names list = {0};
    list.items = arena_alloc(arena, (text ? strlen(text) + 1 : 1) * sizeof *list.items);
    for (const char *at = text ? text : ""; *at; at += strspn(at, ", ")) {
        size_t size = strcspn(at, ", "), length = 0;
        const char *name = legal;
        for (; *name; name += length + strspn(name + length, ", ")) {
            length = strcspn(name, ",");
            if (length == size && strncasecmp(name, at, size) == 0)
                break;
        }
        if (!*name)
            opts_usage(opts, "Invalid %s list '%s'. Valid %ss are: %s", flag, text, flag, legal);
        list.items[list.count++] = (struct str){name, (int32_t)length};
        at += size;
    }
    return list;
}

struct listing groups_list(struct admin *admin, const char *protocol, const struct names *states,
                           const struct names *types)
{
    struct listing out = {0};
    VEC(struct listed) found = {0};
    struct list_groups_request *request = wire_new(&admin->arena, list_groups_request);
    request->states_filter.items = states ? states->items : NULL;
    request->states_filter.count = states ? states->count : 0;
    request->types_filter.items = types ? types->items : NULL;
    request->types_filter.count = types ? types->count : 0;
    for (int32_t b = 0; b < admin->cluster->brokers.count; b++) {
        const struct list_groups_response *response =
            admin_ask(admin, admin->cluster->brokers.items[b].broker_id, API_LIST_GROUPS, 5, request);
        if (response->error_code)
            opts_refuse(admin->opts, response->error_code, STR_NULL);
        for (int32_t g = 0; g < response->groups.count; g++) {
            const struct list_groups_response_group *group = &response->groups.items[g];
            bool any = str_empty(group->protocol_type) && strcmp(protocol, "consumer") == 0;
            if (any || str_is(group->protocol_type, protocol))
                vec_push(&found, ((struct listed){group->group_id, group->group_type, group->group_state}));
        }
    }
    out.count = (int32_t)found.count;
    out.items = arena_alloc(&admin->arena, (found.count + 1) * sizeof *out.items);
    if (found.count)
        memcpy(out.items, found.items, found.count * sizeof *out.items);
    vec_free(&found);
    return out;
}

static void list(struct admin *admin)
{
    bool state = opts_has(admin->opts, "state"), type = opts_has(admin->opts, "type");
    struct names wanted_states =
                     groups_names(admin->opts, "state",
                                  "Unknown, PreparingRebalance, CompletingRebalance, Stable, Dead, "
                                  "Empty, Assigning, Reconciling",
                                  &admin->arena),
                 wanted_types = groups_names(admin->opts, "type", "Classic, Consumer", &admin->arena);
    struct listing groups = groups_list(admin, "consumer", &wanted_states, &wanted_types);
    int width = 15;
    for (int32_t i = 0; i < groups.count; i++)
        width = groups.items[i].name.size > width ? groups.items[i].name.size : width;
    if (state || type)
        printf("%-*s%s%s\n", width + 10, "GROUP", type ? " TYPE                " : "",
               state ? " STATE               " : "");
    for (int32_t i = 0; i < groups.count; i++) {
        const struct listed *group = &groups.items[i];
        printf("%-*.*s", state || type ? width + 10 : 0, TERMINAL_ARG(group->name));
        if (type)
            printf(" %-20s", str_is(group->type, "classic") ? "Classic" : "Consumer");
        if (state)
            printf(" %-20.*s", STR_ARG(group->state));
        putchar('\n');
    }
}

struct names groups_selected(struct admin *admin, const char *protocol)
{
    struct names names = {0};
    const char *name;
    if (opts_has(admin->opts, "all-groups")) {
        struct listing all = groups_list(admin, protocol, NULL, NULL);
        names.items = arena_alloc(&admin->arena, ((size_t)all.count + 1) * sizeof *names.items);
        for (int32_t i = 0; i < all.count; i++)
            names.items[names.count++] = arena_str(&admin->arena, all.items[i].name);
        return names;
    }
    names.items = arena_alloc(&admin->arena, (admin->opts->given.count + 1) * sizeof *names.items);
    for (int at = 0; (name = opts_next(admin->opts, "group", &at));)
        names.items[names.count++] = str_of(name);
    return names;
}

/* ---- delete ---- */

static void print_names(const struct names *names, const char *after)
{
    for (int32_t i = 0; i < names->count; i++)
        printf("%s'%.*s'", i ? ", " : "", TERMINAL_ARG(names->items[i]));
    printf("%s\n", after);
}

/* Null when it is gone; otherwise why it is not. */
static struct str delete_one(struct admin *admin, struct str name)
{
    struct group_view group;
    struct delete_groups_request *request = wire_new(&admin->arena, delete_groups_request);
    group_view_find(&group, admin->client, name.data);
    request->groups_names.items = &name;
    request->groups_names.count = 1;
    const struct delete_groups_response *response =
        admin_ask(admin, group.coordinator, API_DELETE_GROUPS, 2, request);
    int16_t error = client_first(response->results)->error_code;
    group_view_free(&group);
    return error ? exception_text(&admin->arena, error, STR_NULL) : STR_NULL;
}

void groups_delete(struct admin *admin, const char *protocol,
                   struct str (*fault)(struct admin *admin, struct str name))
{
    struct names names = groups_selected(admin, protocol), gone = {0}, kept = {0};
    size_t size = ((size_t)names.count + 1) * sizeof *gone.items;
    struct str *faults = arena_alloc(&admin->arena, size);
    gone.items = arena_alloc(&admin->arena, size);
    kept.items = arena_alloc(&admin->arena, size);
    for (int32_t i = 0; i < names.count; i++) {
        struct str why = fault ? fault(admin, names.items[i]) : STR_NULL;
        why = why.size < 0 ? delete_one(admin, names.items[i]) : why;
        faults[kept.count] = why;
        struct names *to = why.size < 0 ? &gone : &kept;
        to->items[to->count++] = names.items[i];
    }
    if (!kept.count) {
        printf("Deletion of requested %s groups (", protocol);
        print_names(&gone, ") was successful.");
        return;
    }
    groups_complain("Deletion of some %s groups failed:", protocol);
    for (int32_t i = 0; i < kept.count; i++)
        printf("* Group '%.*s' could not be deleted due to: %.*s\n", TERMINAL_ARG(kept.items[i]),
               STR_ARG(faults[i]));
    if (gone.count)
        printf("\nThese %s groups were deleted successfully: ", protocol);
    if (gone.count)
        print_names(&gone, "");
}

/* ---- delete-offsets ---- */

static const struct offset_delete_response *ask_delete(struct admin *admin, const char *name,
                                                       const struct places *places)
{
    struct group_view group;
    struct offset_delete_request *request = wire_new(&admin->arena, offset_delete_request);
    group_view_find(&group, admin->client, name);
    request->group_id = str_of(name);
    wire_array(&admin->arena, &request->topics, offset_delete_request_topic, (int32_t)places->items.count);
    for (size_t i = 0; i < places->items.count; i++) {
        request->topics.items[i].name = places->items.items[i].topic;
        wire_array(&admin->arena, &request->topics.items[i].partitions, offset_delete_request_partition, 1);
        request->topics.items[i].partitions.items[0].partition_index = places->items.items[i].partition;
    }
    const struct offset_delete_response *response =
        admin_ask(admin, group.coordinator, API_OFFSET_DELETE, 0, request);
    group_view_free(&group);
    return response;
}

static void print_statuses(struct admin *admin, const struct places *places)
{
    int width = 15;
    for (size_t i = 0; i < places->items.count; i++)
        width = places->items.items[i].topic.size > width ? places->items.items[i].topic.size : width;
    printf("\n%-*s %-10s %-15s", width, "TOPIC", "PARTITION", "STATUS");
    for (size_t i = 0; i < places->items.count; i++) {
        const struct place *place = &places->items.items[i];
        struct str status = STR("Successful");
        if (place->error)
            status = arena_printf(&admin->arena, "Error: %.*s",
                                  STR_ARG(exception_text(&admin->arena, place->error, STR_NULL)));
        printf("\n%-*.*s %-10d %-15.*s", width, STR_ARG(place->topic), place->partition, STR_ARG(status));
    }
    putchar('\n');
}

static void delete_offsets(struct admin *admin)
{
    const char *name = opts_text(admin->opts, "group"), *topic;
    struct places places = {0};
    bool failed = false;
    for (int at = 0; (topic = opts_next(admin->opts, "topic", &at));)
        places_read(&places, admin, topic);
    places_sort(&places);
    const struct offset_delete_response *response = ask_delete(admin, name, &places);
    for (int32_t t = 0; t < response->topics.count; t++)
        for (int32_t p = 0; p < response->topics.items[t].partitions.count; p++) {
            const struct offset_delete_response_partition *from =
                &response->topics.items[t].partitions.items[p];
            struct place *place = places_find(&places, response->topics.items[t].name, from->partition_index);
            if (place)
                place->error = from->error_code;
            failed |= from->error_code != 0;
        }
    for (size_t i = 0; i < places.items.count && response->error_code; i++)
        places.items.items[i].error = response->error_code;
    if (response->error_code)
        groups_complain("%s", kafka_error_name(response->error_code));
    else if (failed)
        groups_complain("Encountered some partition-level error, see the follow-up details.");
    else
        printf("Request succeeded for deleting offsets from group %s.\n", name);
    print_statuses(admin, &places);
    places_free(&places);
}

/* ---- the command ---- */

static void validate(const char *regex)
{
    struct buf why = {0};
    struct pattern *pattern = pattern_new(str_of(regex), &why);
    if (pattern)
        printf("The regular expression `%s` is valid.\n", regex);
    else
        printf("The regular expression `%s` is invalid: %.*s.\n", regex, (int)why.size, (char *)why.data);
    if (pattern)
        pattern_free(pattern);
    buf_free(&why);
}

static int count(const struct opts *opts, const char *const *names)
{
    int found = 0;
    for (; *names; names++)
        found += opts_has(opts, *names);
    return found;
}

static void check(const struct opts *opts)
{
    static const char *const actions[] = {"list",           "describe",       "delete", "reset-offsets",
                                          "delete-offsets", "validate-regex", NULL},
                             *const views[] = {"members", "offsets", "state", NULL};
    bool chosen = opts_has(opts, "group") || opts_has(opts, "all-groups");
    if (!opts_has(opts, "validate-regex"))
        opts_need(opts, "bootstrap-server");
    if (opts_has(opts, "describe") && !chosen)
        opts_usage(opts, "Option [describe] takes one of these options: [group], [all-groups]");
    if (opts_has(opts, "describe") && count(opts, views) > 1)
        opts_usage(opts,
                   "Option [describe] takes at most one of these options: [members], [offsets], [state]");
    if (opts_has(opts, "describe") && opts_has(opts, "state") && opts_text(opts, "state"))
        opts_usage(opts, "Option [describe] does not take a value for [state]");
    if (opts_has(opts, "delete") && !chosen)
        opts_usage(opts, "Option [delete] takes one of these options: [group], [all-groups]");
    if (opts_has(opts, "delete") && opts_has(opts, "topic"))
        opts_usage(opts,
                   "The consumer does not support topic-specific offset deletion from a consumer group.");
    if (opts_has(opts, "delete-offsets") && (!opts_has(opts, "group") || !opts_has(opts, "topic")))
        opts_usage(opts, "Option [delete-offsets] takes the following options: [topic], [group]");
    if (opts_has(opts, "reset-offsets"))
        groups_check_reset(opts);
    opts_exclude(opts, "group", "all-groups list");
    opts_exclude(opts, "topic", "list describe");
    if (count(opts, actions) != 1)
        opts_usage(opts, "Command must include exactly one action: --list, --describe, --delete, "
                         "--reset-offsets, --delete-offsets, --validate-regex");
}

static int run(struct opts *opts)
{
    struct admin admin;
    check(opts);
    if (opts_has(opts, "validate-regex")) {
        validate(opts_text(opts, "validate-regex"));
        return 0;
    }
    admin_open(&admin, opts);
    if (opts_has(opts, "list"))
        list(&admin);
    else if (opts_has(opts, "describe"))
        groups_describe(&admin);
    else if (opts_has(opts, "delete"))
        groups_delete(&admin, "consumer", NULL);
    else if (opts_has(opts, "reset-offsets"))
        groups_reset(&admin, "consumer");
    else
        delete_offsets(&admin);
    admin_close(&admin);
    return 0;
}

const struct tool kafka_consumer_groups = {.name = "kafka-consumer-groups",
                                           .run = run,
                                           .help = "Show consumer groups, and set where they go on.",
                                           .flags = flags,
                                           .failure =
                                               "\nError: Executing consumer group command failed due to ",
                                           .fails_on_stdout = true,
                                           .names_errors = true,
                                           .failure_status = -1};
