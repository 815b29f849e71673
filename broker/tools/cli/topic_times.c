/* topic_times.c - see topic_times.h. */
#include "broker/tools/cli/topic_times.h"

#include "broker/base/metadata/image.h"
#include "messages.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { DAY_MS = 86400000 };

#define BEFORE_MAX "message.timestamp.before.max.ms"
#define AFTER_MAX "message.timestamp.after.max.ms"

static void take_config(struct topic_times *times, bool *deletes, struct str name, const char *value)
{
    if (str_is(name, "retention.ms"))
        times->retention_ms = strtoll(value, NULL, 10);
    if (str_is(name, BEFORE_MAX))
        times->before_max_ms = strtoll(value, NULL, 10);
    if (str_is(name, AFTER_MAX))
        times->after_max_ms = strtoll(value, NULL, 10);

    *deletes |= str_is(name, "cleanup.policy") && strstr(value, "delete");
    times->uses_append_time |= str_is(name, "message.timestamp.type") && strcmp(value, "LogAppendTime") == 0;
}

struct topic_times topic_times_read(struct client *client, const char *topic)
{
    struct arena arena = {0};
    struct describe_configs_request *request = wire_new(&arena, describe_configs_request);
    wire_array(&arena, &request->resources, describe_configs_request_resource, 1);
    request->resources.items[0].resource_type = RESOURCE_TOPIC;
    request->resources.items[0].resource_name = str_of(topic);
    request->resources.items[0].configuration_keys.count = -1;

    void *body = NULL;
    enum err err = client_ask(client, ANY_BROKER, API_DESCRIBE_CONFIGS, 4, request, &arena, &body);
    const struct describe_configs_response *response = body;
    int32_t count = !err && response->results.count == 1 ? response->results.items[0].configs.count : 0;

    struct topic_times times = {.retention_ms = -1, .before_max_ms = INT64_MAX, .after_max_ms = INT64_MAX};
    bool deletes = false;
    for (int32_t i = 0; i < count; i++) {
        struct str value = arena_str(&arena, response->results.items[0].configs.items[i].value);
        if (value.size > 0)
            take_config(&times, &deletes, response->results.items[0].configs.items[i].name, value.data);
    }

    if (!deletes || times.uses_append_time)
        times.retention_ms = -1;
    arena_free(&arena);
    return times;
}

bool topic_times_accept(struct client *client, const char *topic, int64_t timestamp)
{
    struct topic_times times = topic_times_read(client, topic);
    int64_t ahead_ms = timestamp - env_wall(&client->shell.env);
    if (times.uses_append_time) {
        (void)fprintf(
            stderr,
            "cairn: --timestamp: topic %s has message.timestamp.type=LogAppendTime, so the broker "
            "would replace it; run: cairn config set --topic %s message.timestamp.type=CreateTime\n",
            topic, topic);
        return false;
    }

    bool is_ahead = ahead_ms > 0;
    int64_t distance_ms = is_ahead ? ahead_ms : -ahead_ms;
    int64_t limit_ms = is_ahead ? times.after_max_ms : times.before_max_ms;
    if (distance_ms > limit_ms) {
        (void)fprintf(
            stderr,
            "cairn: --timestamp is %lld ms in the %s, and topic %s allows %lld; to raise that, run: "
            "cairn config set --topic %s %s=%lld\n",
            (long long)distance_ms, is_ahead ? "future" : "past", topic, (long long)limit_ms, topic,
            is_ahead ? AFTER_MAX : BEFORE_MAX, (long long)(distance_ms / DAY_MS + 2) * DAY_MS);
        return false;
    }

    if (!is_ahead && times.retention_ms >= 0 && distance_ms > times.retention_ms)
        (void)fprintf(
            stderr,
            "cairn: warning: --timestamp is older than the retention of topic %s, so the records may "
            "soon be deleted\n",
            topic);
    return true;
}
