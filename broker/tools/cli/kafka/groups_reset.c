/*
 * groups_reset.c - `kafka-consumer-groups --reset-offsets`, and that of `kafka-share-groups`: where groups
 * without members go on.
 */
#define _GNU_SOURCE
#include "broker/front/operations/reset.h"
#include "broker/tools/cli/kafka/groups.h"
#include "broker/tools/cli/kafka/places.h"
#include "common/duration.h"
#include "common/utf8.h"

#include <stdlib.h>
#include <time.h>

static const char *const scenarios[] = {"to-offset",   "shift-by",  "to-datetime", "by-duration",
                                        "to-earliest", "to-latest", "to-current",  "from-file"};

void groups_check_reset(const struct opts *opts)
{
    if (opts_has(opts, "dry-run") && opts_has(opts, "execute"))
        opts_usage(opts, "Option [reset-offsets] only accepts one of [execute] and [dry-run]");
    if (!opts_has(opts, "dry-run") && !opts_has(opts, "execute"))
        fprintf(stderr, "WARN: No action will be performed as the --execute option is missing.\n");
    if (!opts_has(opts, "group") && !opts_has(opts, "all-groups"))
        opts_usage(opts, "Option [reset-offsets] takes one of these options: [group], [all-groups]");
    for (size_t a = 0; a < countof(scenarios); a++)
        for (size_t b = 0; b < countof(scenarios); b++)
            if (a != b)
                opts_exclude(opts, scenarios[a], scenarios[b]);
}

/* ---- times ---- */

/* "2026-01-31T12:30:00.000", perhaps with Z, +01:00 or +01 behind it; otherwise in UTC. */
static int64_t read_time(const struct opts *opts, const char *text)
{
    struct tm time = {0};
    const char *at = strptime(text, "%Y-%m-%dT%H:%M:%S", &time);
    int millis = 0, digits = 0, hours = 0, minutes = 0;
    if (at && *at == '.' && sscanf(at, ".%d%n", &millis, &digits) == 1 && digits > 1)
        at += digits;
    else
        at = NULL;
    int day = time.tm_mday;
    int64_t ms = (int64_t)timegm(&time) * 1000 + millis;
    if (time.tm_mday != day) /* The month has no such day. */
        at = NULL;
    if (at && (*at == '+' || *at == '-') && sscanf(at + 1, "%2d:%2d", &hours, &minutes) >= 1)
        ms += (*at == '+' ? -1 : 1) * (hours * 60 + minutes) * 60000LL;
    else if (!at || (*at && strcmp(at, "Z") != 0))
        opts_fail(opts, "java.text.ParseException: Unparseable date: \"%s\"", text);
    return ms;
}

static int64_t read_duration(const struct opts *opts, const char *text)
{
    int64_t ms = 0;
    if (!duration_parse(text, &ms))
        opts_fail(opts, "Text cannot be parsed to a Duration");
    return ms;
}

/* ---- what is reset ---- */

static void add_committed(struct places *places, const struct described_group *described)
{
    const struct described_partition *partitions = described->partitions.items;
    for (size_t p = 0; p < described->partitions.count; p++)
        if (partitions[p].committed >= 0)
            places_add(places, partitions[p].id.topic, partitions[p].id.index);
}

/* Takes the last field off a line. Only the first one, a group, can have a comma in it. NULL: it has only
 * one. */
static char *last_field(char *line)
{
    char *comma = strrchr(line, ',');
    if (comma)
        *comma = '\0';
    return comma ? comma + 1 : NULL;
}

static struct str unquoted(const char *field)
{
    struct str text = opts_trim(field);
    bool quoted = text.size >= 2 && text.data[0] == '"' && text.data[text.size - 1] == '"';
    return quoted ? (struct str){text.data + 1, text.size - 2} : text;
}

static bool read_number(const char *field, int64_t most, int64_t *number)
{
    struct str text = field ? unquoted(field) : STR("");
    char *end;
    *number = strtoll(text.data, &end, 10);
    return text.size > 0 && end == text.data + text.size && *number <= most && *number >= -most;
}

/* Only then a plan need not say of which group it is. */
static bool names_one_group(const struct opts *opts)
{
    int at = 0;
    return opts_next(opts, "group", &at) && !opts_next(opts, "group", &at);
}

/* Lines of what --export prints: "topic,partition,offset", with the group before it when there were several.
 */
static void read_plan(struct places *places, struct admin *admin, const char *group)
{
    const char *path = opts_text(admin->opts, "from-file");
    static struct str text; /* Read once for all groups: it may be a pipe. */
    if (!text.data)
        text = places_read_file(admin, path);
    if (str_has_nul(text))
        opts_fail(admin->opts, "%s has a NUL byte, so it is not CSV text; save it as CSV in UTF-8", path);
    bool with_group = false, without_group = false;
    char *rest = (char *)arena_str(&admin->arena, text).data;
    for (int number = 1; rest; number++) {
        size_t size = strcspn(rest, "\r\n");
        bool crlf = rest[size] == '\r' && rest[size + 1] == '\n';
        char *line = strsep(&rest, "\r\n");
        rest = crlf ? rest + 1 : rest;
        int64_t offset, partition;
        if (!line[strspn(line, " \t")])
            continue;
        struct str whole = utf8_front(arena_str(&admin->arena, str_of(line)), 200);
        if (!read_number(last_field(line), INT64_MAX, &offset) ||
            !read_number(last_field(line), INT32_MAX, &partition))
            opts_fail(admin->opts,
                      "%s, line %d: a line is not [GROUP,]TOPIC,PARTITION,OFFSET, with commas and without a "
                      "header, as --export prints it: %.*s",
                      path, number, STR_ARG(whole));
        const char *topic = last_field(line);
        if (!topic && !names_one_group(admin->opts))
            opts_fail(admin->opts,
                      "%s, line %d: a line is not GROUP,TOPIC,PARTITION,OFFSET; or name one --group", path,
                      number);
        with_group |= topic != NULL;
        without_group |= topic == NULL;
        if (!topic || str_is(unquoted(line), group))
            places_add(places, unquoted(topic ? topic : line), (int32_t)partition)->offset = offset;
    }
    if (with_group && without_group) /* Like t,0,1,500 for offset 1500. */
        fprintf(stderr,
                "WARN: %s has lines of three and of four fields. Those of four are read as "
                "GROUP,TOPIC,PARTITION,OFFSET, and skipped if the group is not %s\n",
                path, group);
    if (!places->items.count)
        groups_complain("No reset plan for group %s found", group);
}

static void refuse_unknown(const struct admin *admin, const struct places *places)
{
    for (size_t i = 0; i < places->items.count; i++) {
        const struct place *place = &places->items.items[i];
        if (place->error == KE_LEADER_NOT_AVAILABLE || place->error == KE_UNKNOWN_TOPIC_OR_PARTITION)
            opts_fail(admin->opts, "The partitions \"%.*s-%d\" %s", STR_ARG(place->topic), place->partition,
                      place->error == KE_LEADER_NOT_AVAILABLE ? "have no leader" : "do not exist");
        if (place->error)
            opts_refuse(admin->opts, place->error, STR_NULL);
    }
}

/* Of those that are sorted. */
static void drop_twins(struct places *places)
{
    struct place *items = places->items.items;
    size_t kept = 0;
    for (size_t i = 0; i < places->items.count; i++)
        if (!kept || items[i].partition != items[kept - 1].partition ||
            !str_eq(items[i].topic, items[kept - 1].topic))
            items[kept++] = items[i];
    places->items.count = kept;
}

static void select_places(struct places *places, struct admin *admin, const char *group,
                          const struct described_group *described)
{
    const char *topic;
    if (opts_has(admin->opts, "from-file")) /* Whatever scope stands beside it. */
        read_plan(places, admin, group);
    else if (opts_has(admin->opts, "all-topics"))
        add_committed(places, described);
    else if (opts_has(admin->opts, "topic"))
        for (int at = 0; (topic = opts_next(admin->opts, "topic", &at));)
            places_read(places, admin, topic);
    else
        opts_usage(admin->opts, "One of the reset scopes should be defined: --all-topics, --topic.");
    places_sort(places);
    drop_twins(places);
    places_lead(admin, places);
    refuse_unknown(admin, places);
}

/* ---- where it goes ---- */

static struct reset read_scenario(const struct admin *admin)
{
    const struct opts *opts = admin->opts;
    const char *time = opts_text(opts, "to-datetime"), *duration = opts_text(opts, "by-duration");
    int64_t now_ms = env_wall(&admin->client->shell.env);

    if (opts_has(opts, "to-earliest"))
        return (struct reset){.target = RESET_EARLIEST};
    if (opts_has(opts, "to-latest"))
        return (struct reset){.target = RESET_LATEST};
    if (opts_has(opts, "to-current"))
        return (struct reset){.target = RESET_CURRENT};
    if (opts_has(opts, "to-offset") || opts_has(opts, "from-file"))
        return (struct reset){.target = RESET_OFFSET, .value = opts_int(opts, "to-offset", 0)};
    if (opts_has(opts, "shift-by"))
        return (struct reset){.target = RESET_SHIFT, .value = opts_int(opts, "shift-by", 0)};
    if (time)
        return (struct reset){.target = RESET_TIMESTAMP, .value = read_time(opts, time)};
    if (duration)
        return (struct reset){.target = RESET_TIMESTAMP, .value = now_ms - read_duration(opts, duration)};
    opts_usage(opts, "Option '[reset-offsets]' requires one of the following scenarios: [to-offset], "
                     "[shift-by], [to-datetime], [by-duration], [to-earliest], [to-latest], [to-current], "
                     "[from-file]");
}

static void warn_if_moved(const struct admin *admin, const struct reset_partition *partition)
{
    if (partition->outcome == RESET_NO_LATER_RECORD)
        printf("\nWarn: Partition %d from topic %.*s is empty. Falling back to latest known offset.\n",
               partition->id.index, STR_ARG(partition->id.topic));
    else if (partition->outcome != RESET_AS_ASKED)
        fprintf(stderr,
                "[%s] WARN New offset (%lld) is %s offset for topic partition %.*s-%d. Value will be set "
                "to %lld\n",
                admin->opts->tool->name, (long long)partition->wanted,
                partition->outcome == RESET_AFTER_END ? "higher than latest" : "lower than earliest",
                STR_ARG(partition->id.topic), partition->id.index, (long long)partition->offset);
}

/* Also stores the new offsets in `places`. */
static struct reset find_offsets(struct admin *admin, struct places *places,
                                 const struct described_group *described)
{
    struct reset plan = read_scenario(admin);
    for (size_t i = 0; i < places->items.count; i++) {
        const struct place *place = &places->items.items[i];
        struct topic_partition_id id = {place->topic, place->partition};
        struct reset_partition *added =
            reset_add(&plan, id, group_committed_offset(described, id.topic, id.index));
        if (opts_has(admin->opts, "from-file"))
            added->value = place->offset;
    }

    const struct reset_partition *lacking = reset_find_unshiftable(&plan);
    if (lacking)
        opts_usage(admin->opts,
                   "Cannot shift offset for partition %.*s-%d since there is no current committed offset",
                   STR_ARG(lacking->id.topic), lacking->id.index);

    for (enum reset_lookup kind = RESET_START; kind < RESET_LOOKUPS; kind++) {
        int64_t timestamp;
        if (!reset_needs(&plan, kind, &timestamp))
            continue;
        places_ask(admin, places, timestamp, false);
        refuse_unknown(admin, places); /* What a leader does not tell must not be committed as -1. */
        for (size_t i = 0; i < plan.partitions.count; i++)
            plan.partitions.items[i].found[kind] = places->items.items[i].offset;
    }

    reset_plan(&plan);
    for (size_t i = 0; i < plan.partitions.count; i++) {
        warn_if_moved(admin, &plan.partitions.items[i]);
        places->items.items[i].offset = plan.partitions.items[i].offset;
    }
    return plan;
}

/* ---- doing it ---- */

static void commit(struct admin *admin, const struct group_view *group, bool shared, const struct reset *plan)
{
    struct reset_commit made = reset_commit(plan, str_of(group->name), shared, &admin->arena);
    const void *response = admin_ask(admin, group->coordinator, made.key, made.version, made.request);

    struct str why;
    int16_t error = reset_commit_error(shared, response, &why);
    if (error && shared)
        opts_fail(admin->opts, "%.*s", STR_ARG(why.size >= 0 ? why : str_of(kafka_error_name(error))));
    if (error)
        opts_refuse(admin->opts, error, STR_NULL);
}

/* false: the group has members. */
static bool is_inactive(const struct group_view *group, bool shared)
{
    if (str_is(group->described.state, "Empty") || str_is(group->described.state, "Dead"))
        return true;
    if (shared) {
        fprintf(stderr, "Share group '%s' is not empty.\n", group->name);
        exit(1);
    }
    groups_complain(
        "Assignments can only be reset if the group '%s' is inactive, but the current state is %.*s.",
        group->name, STR_ARG(group->described.state));
    return false;
}

/* Leaves `places` empty when the group has members. */
static void reset(struct admin *admin, const char *name, bool shared, struct places *places)
{
    struct group_view group;
    int16_t error = (shared ? group_view_look_shared : group_view_look)(&group, admin->client, name);
    if (error && error != KE_GROUP_ID_NOT_FOUND)
        opts_refuse(admin->opts, error, group.error_message);
    if (!error && !is_inactive(&group, shared)) {
        group_view_free(&group);
        return;
    }
    error = group_view_offsets(&group);
    if (error && error != KE_GROUP_ID_NOT_FOUND) /* Or it would be sent to the end, as one that has none. */
        opts_refuse(admin->opts, error, STR_NULL);
    select_places(places, admin, name, &group.described);
    struct reset plan = find_offsets(admin, places, &group.described);
    if (opts_has(admin->opts, "execute") && (shared || plan.partitions.count))
        commit(admin, &group, shared, &plan);
    vec_free(&plan.partitions);
    for (size_t i = 0; i < places->items.count; i++) /* They outlive the view. */
        places->items.items[i].topic = arena_str(&admin->arena, places->items.items[i].topic);
    group_view_free(&group);
}

void groups_reset(struct admin *admin, const char *protocol)
{
    struct names names = groups_selected(admin, protocol);
    struct places *places = arena_zalloc(&admin->arena, ((size_t)names.count + 1) * sizeof *places);
    bool csv = opts_has(admin->opts, "export"), named = !names_one_group(admin->opts);
    int group = 15, topic = 15;
    for (int32_t i = 0; i < names.count; i++) {
        reset(admin, names.items[i].data, strcmp(protocol, "share") == 0, &places[i]);
        group = names.items[i].size > group ? names.items[i].size : group;
        for (size_t p = 0; p < places[i].items.count; p++)
            topic = places[i].items.items[p].topic.size > topic ? places[i].items.items[p].topic.size : topic;
    }
    bool has_header = names.count && (strcmp(protocol, "share") != 0 || places[0].items.count);
    if (!csv && has_header)
        printf("\n%-*s %-*s %-10s %s", group, "GROUP", topic, "TOPIC", "PARTITION", "NEW-OFFSET");
    for (int32_t i = 0; i < names.count; i++) {
        for (size_t p = 0; p < places[i].items.count; p++) {
            const struct place *place = &places[i].items.items[p];
            if (csv)
                printf("%s%s%.*s,%d,%lld\n", named ? names.items[i].data : "", named ? "," : "",
                       STR_ARG(place->topic), place->partition, (long long)place->offset);
            else
                printf("\n%-*s %-*.*s %-10d %lld", group, names.items[i].data, topic, STR_ARG(place->topic),
                       place->partition, (long long)place->offset);
        }
        places_free(&places[i]);
    }
    putchar('\n');
}
