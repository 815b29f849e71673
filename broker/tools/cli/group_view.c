/* group_view.c - see group_view.h. */
#include "broker/tools/cli/group_view.h"

#include "broker/tools/client/cluster.h"
#include "broker/tools/client/routes.h"

#include <stdlib.h>

enum { PAUSE_MS = 50 };

static void find_coordinator(struct group_view *view)
{
    int64_t until = client_now(view->client) + CALL_MS;
    int16_t error;
    while (
        (error = cluster_coordinator(view->client, COORDINATOR_OF_GROUP, view->name, &view->coordinator))) {
        if (error == KE_NETWORK_EXCEPTION)
            client_exit_unanswered(view->client);
        if (error == KE_GROUP_AUTHORIZATION_FAILED || client_now(view->client) > until)
            exit(
                client_complain("cannot find the coordinator of group", str_of(view->name), error, STR_NULL));
        cluster_pause(view->client, PAUSE_MS);
    }
}

static struct group_view view_of(struct client *client, const char *name)
{
    return (struct group_view){.client = client, .name = name, .described.id = str_of(name)};
}

void group_view_find(struct group_view *view, struct client *client, const char *name)
{
    *view = view_of(client, name);
    find_coordinator(view);
}

static int16_t take(struct group_view *view, enum group_type type, int16_t key, const void *response)
{
    struct groups_reader reader = {
        .arena = &view->arena, .keeps_unknown_offsets = true, .only = &view->described};
    struct groups_outcome outcome = groups_take(&reader, key, response);
    client_expect(outcome.count > 0);
    if (type == GROUP_TYPE_SHARE)
        view->error_message = outcome.message;
    return outcome.error;
}

/* Tries the types in turn. The result is UNSUPPORTED_VERSION only if all of them are disabled. */
static int16_t describe(struct group_view *view, const enum group_type *types, size_t count)
{
    int16_t missing = KE_UNSUPPORTED_VERSION;
    for (size_t i = 0; i < count; i++) {
        struct groups_request request =
            groups_describe_request(types[i], &view->described.id, 1, &view->arena);
        void *response;
        if (client_ask(view->client, view->coordinator, request.key, request.version, request.body,
                       &view->arena, &response))
            return KE_NETWORK_EXCEPTION;

        int16_t error = take(view, types[i], request.key, response);
        if (!group_may_have_other_type(error))
            return error;
        if (error == KE_GROUP_ID_NOT_FOUND)
            missing = error;
    }
    return missing;
}

static int16_t look(struct group_view *view, const enum group_type *types, size_t count)
{
    int64_t until = client_now(view->client) + CALL_MS;
    for (;; cluster_pause(view->client, PAUSE_MS)) {
        find_coordinator(view);
        int16_t error = describe(view, types, count);
        /* A coordinator that has just died is named until the cluster has noticed. */
        if ((error != KE_NOT_COORDINATOR && !routes_heal(error)) || client_now(view->client) > until)
            return error;
    }
}

/* A classic group may have become a consumer group between the first two requests. */
static const enum group_type search_order[] = {GROUP_TYPE_CONSUMER, GROUP_TYPE_CLASSIC, GROUP_TYPE_CONSUMER,
                                               GROUP_TYPE_SHARE, GROUP_TYPE_STREAMS};
enum { CONSUMER_SEARCHES = 3 };

int16_t group_view_look(struct group_view *view, struct client *client, const char *name)
{
    *view = view_of(client, name);
    return look(view, search_order, CONSUMER_SEARCHES);
}

int16_t group_view_look_shared(struct group_view *view, struct client *client, const char *name)
{
    *view = view_of(client, name);
    return look(view, &(enum group_type){GROUP_TYPE_SHARE}, 1);
}

int16_t group_view_look_any(struct group_view *view, struct client *client, const char *name)
{
    *view = view_of(client, name);
    return look(view, search_order, countof(search_order));
}

int16_t group_view_offsets(struct group_view *view)
{
    struct described_group *group = &view->described;
    struct groups_request request = groups_offsets_request(group->type, &group->id, 1, &view->arena);
    const void *response = client_must_ask(view->client, view->coordinator, request.key, request.version,
                                           request.body, &view->arena);
    int16_t error = take(view, group->type, request.key, response);

    for (size_t m = 0; m < group->members.count; m++)
        for (size_t p = 0; p < group->members.items[m].assigned.count; p++)
            map_put_str(&view->topics, group->members.items[m].assigned.items[p].topic, view);
    for (size_t p = 0; p < group->partitions.count; p++)
        map_put_str(&view->topics, group->partitions.items[p].id.topic, view);

    group_sort_partitions(group);
    return error;
}

void group_view_free(struct group_view *view)
{
    described_group_free(&view->described);
    map_free(&view->topics);
    arena_free(&view->arena);
}
