/* groups_describe.c - `kafka-consumer-groups --describe`. */
#include "broker/tools/cli/kafka/groups.h"
#include "broker/tools/cli/kafka/places.h"
#include "broker/tools/client/terminal.h"
#include "common/sort.h"
#include "protocol/list_offsets.h"

#include <stdlib.h>

/* false: there is nothing to show of it. */
static bool say_state(const struct group_view *group, bool any)
{
    fflush(stdout);
    if (str_is(group->described.state, "Dead"))
        groups_complain("Consumer group '%s' does not exist.", group->name);
    else if (str_is(group->described.state, "Empty"))
        fprintf(stderr, "\nConsumer group '%s' has no active members.\n", terminal_name(group->name));
    else if (!str_is(group->described.state, "Stable"))
        fprintf(stderr, "\nWarning: Consumer group '%s' is rebalancing.\n", terminal_name(group->name));
    return !str_is(group->described.state, "Dead") && any;
}

struct row { /* One partition that the group reads or has read. */
    const struct described_member *member;
    struct place place;
    int64_t committed; /* -1: nowhere. */
    int32_t epoch;
};

struct rows {
    VEC(struct row) items;
};

/* Adds rows for `places`, sorted, with their ends and what is committed in them. */
static void add_rows(struct admin *admin, struct rows *rows, struct places *places,
                     const struct described_member *member, const struct described_group *group)
{
    places_sort(places);
    places_ask(admin, places, OFFSET_LATEST, false);
    for (size_t i = 0; i < places->items.count; i++) {
        const struct place *place = &places->items.items[i];
        const struct described_partition *partition =
            group_find_partition(group, (struct topic_partition_id){place->topic, place->partition});
        struct row row = {member, *place, partition->committed, partition->leader_epoch};
        vec_push(&rows->items, row);
    }
    places_free(places);
}

static int by_partitions(const void *a, const void *b)
{
    const struct described_member *first = *(const struct described_member *const *)a,
                                  *second = *(const struct described_member *const *)b;
    int order =
        (first->assigned.count < second->assigned.count) - (first->assigned.count > second->assigned.count);
    return order ? order : (first > second) - (first < second);
}

static void collect_rows(struct admin *admin, struct group_view *group, struct rows *rows)
{
    const struct described_group *described = &group->described;
    size_t count = group->described.members.count;
    const struct described_member **members = arena_alloc(&group->arena, (count + 1) * sizeof *members);
    for (size_t i = 0; i < count; i++)
        members[i] = &group->described.members.items[i];
    qsort(members, count, sizeof *members, by_partitions);
    struct places rest = {0};
    for (size_t i = 0; i < count; i++) {
        struct places places = {0};
        for (size_t p = 0; p < members[i]->assigned.count; p++)
            places_add(&places, members[i]->assigned.items[p].topic, members[i]->assigned.items[p].index);
        add_rows(admin, rows, &places, members[i], described);
    }
    for (size_t p = 0; p < described->partitions.count; p++) {
        const struct described_partition *partition = &described->partitions.items[p];
        if (partition->committed >= 0 && !group_first_assignment(described, partition->id))
            places_add(&rest, partition->id.topic, partition->id.index);
    }
    add_rows(admin, rows, &rest, NULL, described);
}

/* "-" for what is not there. */
static const char *number(char text[24], int64_t value, bool there)
{
    snprintf(text, 24, there ? "%lld" : "-", (long long)value);
    return text;
}

static void print_rows(const struct group_view *group, const struct rows *rows, bool verbose)
{
    int group_width = widest(15, str_of(group->name)), topic = 15, id = 15, host = 15;
    char a[24], b[24], c[24], d[24];
    for (size_t i = 0; i < rows->items.count; i++) {
        const struct row *row = &rows->items.items[i];
        topic = widest(topic, row->place.topic);
        id = row->member ? widest(id, row->member->id) : id;
        host = row->member ? widest(host, row->member->host) : host;
    }
    printf("\n%-*s %-*s %-10s %s%-15s %-15s %-15s %-*s %-*s %s", group_width, "GROUP", topic, "TOPIC",
           "PARTITION", verbose ? "LEADER-EPOCH    " : "", "CURRENT-OFFSET", "LOG-END-OFFSET", "LAG", id,
           "CONSUMER-ID", host, "HOST", "CLIENT-ID");
    for (size_t i = 0; i < rows->items.count; i++) {
        const struct row *row = &rows->items.items[i];
        const struct described_member none = {.id = STR("-"), .host = STR("-"), .client_id = STR("-")},
                                      *member = row->member ? row->member : &none;
        bool ended = !row->place.error, placed = row->committed >= 0;
        printf("\n%-*s %-*.*s %-10d ", group_width, terminal_name(group->name), topic,
               STR_ARG(row->place.topic), row->place.partition);
        if (verbose)
            printf("%-15s ", number(d, row->epoch, row->epoch >= 0));
        /* Unlike group_set_end(), Kafka's tool shows a negative lag for an offset beyond the end. */
        printf("%-15s %-15s %-15s %-*.*s %-*.*s %.*s", number(a, row->committed, placed),
               number(b, row->place.offset, ended),
               number(c, row->place.offset - row->committed, ended && placed), id, TERMINAL_ARG(member->id),
               host, STR_ARG(member->host), TERMINAL_ARG(member->client_id));
    }
    putchar('\n');
}

static void describe_offsets(struct admin *admin, struct group_view *group)
{
    struct rows rows = {0};
    int16_t error = group_view_offsets(group);
    if (error)
        opts_refuse(admin->opts, error, STR_NULL);
    collect_rows(admin, group, &rows);
    if (say_state(group, rows.items.count > 0))
        print_rows(group, &rows, opts_has(admin->opts, "verbose"));
    vec_free(&rows.items);
}

struct str groups_assignment(struct arena *arena, const struct member_partitions *from)
{
    struct places places = {0};
    struct buf out = {0};
    for (size_t i = 0; i < from->count; i++)
        places_add(&places, from->items[i].topic, from->items[i].index);
    places_sort(&places);
    for (size_t i = 0; i < places.items.count; i++) {
        const struct place *place = &places.items.items[i];
        if (i && str_eq(place[-1].topic, place->topic))
            buf_printf(&out, ",%d", place->partition);
        else
            buf_printf(&out, "%s%.*s:%d", i ? ";" : "", STR_ARG(place->topic), place->partition);
    }
    struct str text = arena_str(arena, (struct str){out.size ? (char *)out.data : "", (int32_t)out.size});
    buf_free(&out);
    places_free(&places);
    return text;
}

static struct str assignment_text(struct arena *arena, const struct member_partitions *from)
{
    return from->count ? groups_assignment(arena, from) : STR("-");
}

struct member_widths {
    int group, id, instance, host, client, has, wants;
    bool instances, mixed; /* Somebody has an instance id; both protocols are spoken. */
};

static void print_assignments(const struct group_view *group, const struct described_member *member,
                              const struct member_widths *widths, struct arena *arena)
{
    char epoch[24], target[24];
    bool has_epochs = group->described.type != GROUP_TYPE_CLASSIC;
    printf("%-15s %-*.*s %-15s %-*.*s", number(epoch, member->epoch, has_epochs), widths->has,
           STR_ARG(assignment_text(arena, &member->assigned)),
           number(target, group->described.assignment_epoch, has_epochs), widths->wants,
           STR_ARG(assignment_text(arena, &member->target)));
    if (widths->mixed)
        printf(" %s", member->type == 1 ? "true" : "false");
}

static void describe_members(struct admin *admin, struct group_view *group)
{
    struct member_widths widths = {widest(15, str_of(group->name)), 15, 17, 15, 15, 20, 20, false, false};
    bool verbose = opts_has(admin->opts, "verbose"), types[2] = {false, false};
    say_state(group, true);
    for (size_t i = 0; i < group->described.members.count; i++) {
        const struct described_member *member = &group->described.members.items[i];
        widths.id = widest(widths.id, member->id);
        widths.instance = widest(widths.instance, member->instance_id);
        widths.host = widest(widths.host, member->host);
        widths.client = widest(widths.client, member->client_id);
        widths.has = widest(widths.has, assignment_text(&group->arena, &member->assigned));
        widths.wants = widest(widths.wants, assignment_text(&group->arena, &member->target));
        widths.instances |= member->instance_id.size > 0;
        if (member->type == 0 || member->type == 1)
            types[member->type] = true;
    }
    widths.mixed = types[0] && types[1];
    printf("\n%-*s %-*s ", widths.group, "GROUP", widths.id, "CONSUMER-ID");
    if (widths.instances)
        printf("%-*s ", widths.instance, "GROUP-INSTANCE-ID");
    printf("%-*s %-*s %-15s ", widths.host, "HOST", widths.client, "CLIENT-ID", "#PARTITIONS");
    if (verbose)
        printf("%-15s %-*s %-15s %-*s%s", "CURRENT-EPOCH", widths.has, "CURRENT-ASSIGNMENT", "TARGET-EPOCH",
               widths.wants, "TARGET-ASSIGNMENT", widths.mixed ? " UPGRADED" : "");
    putchar('\n');
    for (size_t i = 0; i < group->described.members.count; i++) {
        const struct described_member *member = &group->described.members.items[i];
        printf("%-*s %-*.*s ", widths.group, terminal_name(group->name), widths.id, TERMINAL_ARG(member->id));
        if (widths.instances)
            printf("%-*.*s ", widths.instance, TERMINAL_ARG(member->instance_id));
        printf("%-*.*s %-*.*s %-15zu ", widths.host, STR_ARG(member->host), widths.client,
               TERMINAL_ARG(member->client_id), member->assigned.count);
        if (verbose)
            print_assignments(group, member, &widths, &group->arena);
        putchar('\n');
    }
}

struct str groups_coordinator(struct admin *admin, const struct group_view *group)
{
    for (int32_t i = 0; i < admin->cluster->brokers.count; i++) {
        const struct describe_cluster_response_broker *broker = &admin->cluster->brokers.items[i];
        if (broker->broker_id == group->coordinator)
            return arena_printf(&admin->arena, "%.*s:%d  (%d)", STR_ARG(broker->host), broker->port,
                                broker->broker_id);
    }
    return STR("");
}

static void describe_state(struct admin *admin, struct group_view *group)
{
    struct str coordinator = groups_coordinator(admin, group);
    char epoch[24], target[24];
    bool has_epochs = group->described.type != GROUP_TYPE_CLASSIC;
    if (!say_state(group, true))
        return;
    int width = widest(15, str_of(group->name)), place = widest(25, coordinator);
    bool verbose = opts_has(admin->opts, "verbose");
    printf("\n%-*s %-*s %-20s %-20s %s%s", width, "GROUP", place, "COORDINATOR (ID)", "ASSIGNMENT-STRATEGY",
           "STATE", verbose ? "GROUP-EPOCH     TARGET-ASSIGNMENT-EPOCH   " : "", "#MEMBERS");
    printf("\n%-*s %-*.*s %-20.*s %-20.*s ", width, terminal_name(group->name), place, STR_ARG(coordinator),
           TERMINAL_ARG(group->described.assignor.size > 0 ? group->described.assignor : STR("-")),
           STR_ARG(group->described.state));
    if (verbose)
        printf("%-15s %-25s ", number(epoch, group->described.epoch, has_epochs),
               number(target, group->described.assignment_epoch, has_epochs));
    printf("%zu\n", group->described.members.count);
}

void groups_describe(struct admin *admin)
{
    struct names names = groups_selected(admin, "consumer");
    const struct opts *opts = admin->opts;
    struct group_view *groups = arena_alloc(&admin->arena, ((size_t)names.count + 1) * sizeof *groups);
    sort_array(&names, sort_by_str);
    for (int32_t i = 0; i < names.count; i++) { /* One that is missing spoils it for all. */
        int16_t error = group_view_look(&groups[i], admin->client, names.items[i].data);
        if (error)
            opts_refuse(opts, error, groups[i].error_message);
        struct str protocol = groups[i].described.protocol_type;
        if (!str_is(protocol, "consumer") && protocol.size > 0)
            opts_fail(opts, "java.lang.IllegalArgumentException: GroupId %s is not a consumer group (%.*s).",
                      groups[i].name, STR_ARG(protocol));
    }
    for (int32_t i = 0; i < names.count; i++) {
        if (opts_has(opts, "members"))
            describe_members(admin, &groups[i]);
        else if (opts_has(opts, "state"))
            describe_state(admin, &groups[i]);
        else
            describe_offsets(admin, &groups[i]);
        group_view_free(&groups[i]);
    }
}
