/*
 * groups_reset.c - `kafka-consumer-groups --reset-offsets`, and that of `kafka-share-groups`: where groups
 * without members go on.
 */
#define _GNU_SOURCE
#include "broker/cli/kafka/groups.h"
#include "broker/cli/kafka/places.h"
#include "common/duration.h"
#include "common/utf8.h"
#include "protocol/list_offsets.h"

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

static void add_committed(struct places *places, const struct offset_fetch_response_group *offsets)
{
    for (int32_t t = 0; t < offsets->topics.count; t++)
        for (int32_t p = 0; p < offsets->topics.items[t].partitions.count; p++)
            if (offsets->topics.items[t].partitions.items[p].committed_offset >= 0)
                places_add(places, offsets->topics.items[t].name,
                           offsets->topics.items[t].partitions.items[p].partition_index);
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
            places_add(places, unquoted(topic ? topic : line), (int32_t)partition)->timestamp = offset;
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

/* What a leader does not tell must not be committed as -1. */
static void ask(struct admin *admin, struct places *places, int64_t timestamp)
{
    places_ask(admin, places, timestamp, false);
    refuse_unknown(admin, places);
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
                          const struct offset_fetch_response_group *offsets)
{
    const char *topic;
    if (opts_has(admin->opts, "from-file")) /* Whatever scope stands beside it. */
        read_plan(places, admin, group);
    else if (opts_has(admin->opts, "all-topics"))
        add_committed(places, offsets);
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

/* Moves each wanted offset, which stands in `timestamp`, to what its partition has. */
static void keep_in_range(struct admin *admin, struct places *places)
{
    size_t count = places->items.count;
    int64_t *wanted = mem_alloc((count + 1) * sizeof *wanted), *ends = mem_alloc((count + 1) * sizeof *ends);
    for (size_t i = 0; i < count; i++)
        wanted[i] = places->items.items[i].timestamp;
    ask(admin, places, OFFSET_LATEST);
    for (size_t i = 0; i < count; i++)
        ends[i] = places->items.items[i].offset;
    ask(admin, places, OFFSET_EARLIEST);
    for (size_t i = 0; i < count; i++) {
        struct place *place = &places->items.items[i];
        int64_t offset = wanted[i] > ends[i]         ? ends[i]
                         : wanted[i] < place->offset ? place->offset
                                                     : wanted[i];
        if (offset != wanted[i])
            fprintf(stderr,
                    "[%s] WARN New offset (%lld) is %s offset for topic partition %.*s-%d. Value will be set "
                    "to %lld\n",
                    admin->opts->tool->name, (long long)wanted[i],
                    offset < wanted[i] ? "higher than latest" : "lower than earliest", STR_ARG(place->topic),
                    place->partition, (long long)offset);
        place->offset = offset;
    }
    mem_free(wanted);
    mem_free(ends);
}

static void go_to_time(struct admin *admin, struct places *places, int64_t time)
{
    struct places later = {0};
    ask(admin, places, time < 0 ? 0 : time);
    for (size_t i = 0; i < places->items.count; i++) {
        const struct place *place = &places->items.items[i];
        if (place->offset >= 0)
            continue;
        printf("\nWarn: Partition %d from topic %.*s is empty. Falling back to latest known offset.\n",
               place->partition, STR_ARG(place->topic));
        places_add(&later, place->topic, place->partition);
    }
    ask(admin, &later, OFFSET_LATEST);
    for (size_t i = 0; i < later.items.count; i++)
        places_find(places, later.items.items[i].topic, later.items.items[i].partition)->offset =
            later.items.items[i].offset;
    places_free(&later);
}

/* Relative to where the group is; from there, the end counts where it has not been. */
static void go_from_committed(struct admin *admin, struct places *places,
                              const struct offset_fetch_response_group *offsets, bool shift)
{
    int64_t by = opts_int(admin->opts, "shift-by", 0);
    if (!shift)
        ask(admin, places, OFFSET_LATEST);
    for (size_t i = 0; i < places->items.count; i++) {
        struct place *place = &places->items.items[i];
        int64_t committed = cluster_committed(offsets, place->topic, place->partition);
        if (shift && committed < 0)
            opts_usage(admin->opts,
                       "Cannot shift offset for partition %.*s-%d since there is no current committed offset",
                       STR_ARG(place->topic), place->partition);
        place->timestamp = committed + by;
        place->offset = committed < 0 ? place->offset : committed;
    }
    if (shift)
        keep_in_range(admin, places);
}

static void find_offsets(struct admin *admin, struct places *places,
                         const struct offset_fetch_response_group *offsets)
{
    const struct opts *opts = admin->opts;
    const char *time = opts_text(opts, "to-datetime"), *duration = opts_text(opts, "by-duration");
    if (opts_has(opts, "to-earliest")) {
        ask(admin, places, OFFSET_EARLIEST);
    } else if (opts_has(opts, "to-latest")) {
        ask(admin, places, OFFSET_LATEST);
    } else if (opts_has(opts, "to-offset") || opts_has(opts, "from-file")) {
        for (size_t i = 0; i < places->items.count && opts_has(opts, "to-offset"); i++)
            places->items.items[i].timestamp = opts_int(opts, "to-offset", 0);
        keep_in_range(admin, places);
    } else if (opts_has(opts, "shift-by") || opts_has(opts, "to-current")) {
        go_from_committed(admin, places, offsets, opts_has(opts, "shift-by"));
    } else if (time || duration) {
        go_to_time(admin, places,
                   time ? read_time(opts, time)
                        : env_wall(&admin->client->shell.env) - read_duration(opts, duration));
    } else {
        opts_usage(opts,
                   "Option '[reset-offsets]' requires one of the following scenarios: [to-offset], "
                   "[shift-by], [to-datetime], [by-duration], [to-earliest], [to-latest], [to-current], "
                   "[from-file]");
    }
}

/* ---- doing it ---- */

static void commit(struct admin *admin, const struct group_view *group, const struct places *places)
{
    struct offset_commit_request *request = wire_new(&admin->arena, offset_commit_request);
    request->group_id = str_of(group->name);
    wire_array(&admin->arena, &request->topics, offset_commit_request_topic, (int32_t)places->items.count);
    for (size_t i = 0; i < places->items.count; i++) {
        struct offset_commit_request_topic *topic = &request->topics.items[i];
        topic->name = places->items.items[i].topic;
        wire_array(&admin->arena, &topic->partitions, offset_commit_request_partition, 1);
        topic->partitions.items[0].partition_index = places->items.items[i].partition;
        topic->partitions.items[0].committed_offset = places->items.items[i].offset;
        topic->partitions.items[0].committed_metadata = STR("");
    }
    if (!places->items.count)
        return;
    const struct offset_commit_response *response =
        admin_ask(admin, group->coordinator, API_OFFSET_COMMIT, 9, request);
    for (int32_t t = 0; t < response->topics.count; t++)
        for (int32_t p = 0; p < response->topics.items[t].partitions.count; p++)
            if (response->topics.items[t].partitions.items[p].error_code)
                opts_refuse(admin->opts, response->topics.items[t].partitions.items[p].error_code, STR_NULL);
}

static void commit_shared(struct admin *admin, const struct group_view *group, const struct places *places)
{
    struct alter_share_group_offsets_request *request =
        wire_new(&admin->arena, alter_share_group_offsets_request);
    request->group_id = str_of(group->name);
    wire_array(&admin->arena, &request->topics, alter_share_group_offsets_request_topic,
               (int32_t)places->items.count);
    for (size_t i = 0; i < places->items.count; i++) {
        struct alter_share_group_offsets_request_topic *topic = &request->topics.items[i];
        topic->topic_name = places->items.items[i].topic;
        wire_array(&admin->arena, &topic->partitions, alter_share_group_offsets_request_partition, 1);
        topic->partitions.items[0].partition_index = places->items.items[i].partition;
        topic->partitions.items[0].start_offset = places->items.items[i].offset;
    }
    const struct alter_share_group_offsets_response *response =
        admin_ask(admin, group->coordinator, API_ALTER_SHARE_GROUP_OFFSETS, 0, request);
    int16_t error = response->error_code;
    struct str why = response->error_message;
    for (int32_t t = 0; t < response->responses.count; t++)
        for (int32_t p = 0; p < response->responses.items[t].partitions.count && !error; p++) {
            error = response->responses.items[t].partitions.items[p].error_code;
            why = response->responses.items[t].partitions.items[p].error_message;
        }
    if (error)
        opts_fail(admin->opts, "%.*s", STR_ARG(why.size >= 0 ? why : str_of(kafka_error_name(error))));
}

/* false: the group has members. */
static bool is_inactive(const struct group_view *group, bool shared)
{
    if (str_is(group->state, "Empty") || str_is(group->state, "Dead"))
        return true;
    if (shared) {
        fprintf(stderr, "Share group '%s' is not empty.\n", group->name);
        exit(1);
    }
    groups_complain(
        "Assignments can only be reset if the group '%s' is inactive, but the current state is %.*s.",
        group->name, STR_ARG(group->state));
    return false;
}

/* Leaves `places` empty when the group has members. */
static void reset(struct admin *admin, const char *name, bool shared, struct places *places)
{
    struct group_view group;
    int16_t error = (shared ? group_view_look_shared : group_view_look)(&group, admin->client, name);
    if (error && error != KE_GROUP_ID_NOT_FOUND)
        opts_refuse(admin->opts, error, group.history);
    if (!error && !is_inactive(&group, shared)) {
        group_view_free(&group);
        return;
    }
    const struct offset_fetch_response_group *offsets = group_view_offsets(&group, &error), none = {0};
    if (!offsets &&
        error != KE_GROUP_ID_NOT_FOUND) /* Or it would be sent to the end, as one that has none. */
        opts_refuse(admin->opts, error, STR_NULL);
    select_places(places, admin, name, offsets ? offsets : &none);
    find_offsets(admin, places, offsets ? offsets : &none);
    if (opts_has(admin->opts, "execute"))
        (shared ? commit_shared : commit)(admin, &group, places);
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
    if (!csv && names.count)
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
