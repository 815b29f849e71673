/* names.c - see names.h. */
#include "broker/services/mirror/names.h"

#include "broker/services/mirror/selection.h"
#include "common/minmax.h"
#include "protocol/kafka_error.h"

enum { METADATA_MIN = 4, METADATA_MAX = 12 }; /* From 4 on, asking creates no topic. */
enum { NAMES_MAX = 4096, RESULT_MS = 1000 };
enum { UNUSED_MS = 60000 }; /* A member of a streams group comes back with its next heartbeat. */

enum name_state { NAME_FREE, NAME_PENDING, NAME_RESERVED }; /* Of several mirrors, the highest counts. */

struct name {
    enum name_state state;
    bool asked;       /* It is in the request in flight. */
    int64_t until_ms; /* When a result expires. */
};

struct mirror_names {
    struct mirror *mirror;
    struct source *source;
    struct selection selection;
    char *revision;     /* Of the settings that the selection was made from. */
    struct map by_name; /* struct name */
    struct timer timer;
    bool asking, closing;
};

static int64_t now_of(const struct mirror_names *names)
{
    return env_now(names->mirror->mirrors->runtime->env);
}

static void run_after(struct mirror_names *names, int64_t delay_ms)
{
    timer_set(&names->mirror->mirrors->runtime->timers, &names->timer, now_of(names) + delay_ms);
}

/* ---- asking the source ---- */

static void take_topics(struct mirror_names *names, const struct metadata_response *response)
{
    const struct mirror *mirror = names->mirror;
    const char *bound =
        image_config(mirror->mirrors->view->image, RESOURCE_MIRROR, str_of(mirror->name), MIRROR_KEY_CLUSTER);

    if (bound && *bound && !str_is(response->cluster_id, bound))
        return;

    for (int32_t i = 0; i < response->topics.count; i++) {
        const struct metadata_response_topic *topic = &response->topics.items[i];
        struct name *name = map_get_str(&names->by_name, topic->name);
        bool absent = topic->error_code == KE_UNKNOWN_TOPIC_OR_PARTITION ||
                      topic->error_code == KE_TOPIC_AUTHORIZATION_FAILED ||
                      topic->error_code == KE_INVALID_TOPIC_EXCEPTION || topic->is_internal;
        if (name && name->asked && absent)
            *name = (struct name){.state = NAME_FREE, .until_ms = now_of(names) + UNUSED_MS};
    }
}

static void on_metadata(void *context, enum err err, void *response, struct arena *arena)
{
    struct mirror_names *names = context;
    struct name *name;

    (void)arena;
    names->asking = false;
    if (names->closing)
        return;

    if (!err)
        take_topics(names, response);
    for (size_t at = 0; map_next(&names->by_name, &at, &name);)
        if (name->asked)
            *name = (struct name){.state = NAME_RESERVED, .until_ms = now_of(names) + RESULT_MS};
    run_after(names, 0);
}

static void ask(struct mirror_names *names, int32_t count)
{
    struct arena arena = {0};
    struct metadata_request *request = wire_new(&arena, metadata_request);
    struct name *name;
    struct str topic;

    request->allow_auto_topic_creation = false;
    wire_array(&arena, &request->topics, metadata_request_topic, count);
    for (size_t at = 0, i = 0; map_next_key(&names->by_name, &at, &topic, &name);) {
        name->asked = name->state == NAME_PENDING;
        if (name->asked)
            request->topics.items[i++].name = arena_str(&arena, topic);
    }

    names->asking = true;
    source_call(names->source, SOURCE_ANY,
                &(struct call){on_metadata, names, API_METADATA, METADATA_MAX, SOURCE_TIMEOUT_MS},
                METADATA_MIN, &arena, request);
}

static void on_timer(struct timer *timer)
{
    struct mirror_names *names = container_of(timer, struct mirror_names, timer);
    struct name *name;
    struct str topic;
    int32_t pending = 0;

    for (size_t at = 0; map_next_key(&names->by_name, &at, &topic, &name);)
        if (name->state == NAME_PENDING)
            pending++;
        else if (now_of(names) >= name->until_ms)
            mem_free(map_remove_str(&names->by_name, topic));

    if (names->by_name.count)
        run_after(names, RESULT_MS);
    if (pending && !names->asking)
        ask(names, pending);
}

/* ---- deciding ---- */

static struct mirror_names *names_of(struct mirror *mirror, const struct config_set *set)
{
    struct str revision = str_of(map_get_str(&set->values, STR(MIRROR_KEY_REVISION)));

    if (mirror->names && str_is(revision, mirror->names->revision))
        return mirror->names;

    mirror_names_close(mirror);
    mirror->names = mem_alloc(sizeof *mirror->names);
    *mirror->names =
        (struct mirror_names){.mirror = mirror,
                              .source = source_new(mirror->mirrors->peers->server, mirror->access),
                              .revision = mem_copy_str(revision),
                              .timer = {.fire = on_timer}};
    selection_set(&mirror->names->selection, set);
    return mirror->names;
}

static enum name_state state_in(struct mirror *mirror, struct str topic)
{
    const struct config_set *set = image_mirror(mirror->mirrors->view->image, str_of(mirror->name));

    if (!set || mirror_state(set) == MIRROR_STOPPED)
        return NAME_FREE;

    struct mirror_names *names = names_of(mirror, set);
    struct name *name = map_get_str(&names->by_name, topic);
    if (name)
        return name->state;
    if (!selection_has_topic(&names->selection, topic))
        return NAME_FREE;
    if (names->by_name.count == NAMES_MAX)
        return NAME_RESERVED;

    map_put_str(&names->by_name, topic, mem_copy(&(struct name){.state = NAME_PENDING}, sizeof *name));
    run_after(names, 0);
    return NAME_PENDING;
}

static enum name_state state_of(struct mirrors *mirrors, struct str topic)
{
    enum name_state highest = NAME_FREE;
    struct mirror *mirror;

    if (!mirrors->view->image->mirror_count || topic_is_internal(topic) || topic_name_fault(topic))
        return NAME_FREE;
    if (mirrors->stale || !mirrors->by_name.count) /* This broker has yet to take up a change of mirrors. */
        return NAME_PENDING;

    for (size_t at = 0; map_next(&mirrors->by_name, &at, &mirror);) {
        enum name_state state = state_in(mirror, topic);
        highest = max_of(state, highest);
    }
    return highest;
}

bool mirror_names_know(struct mirrors *mirrors, struct str topic)
{
    return state_of(mirrors, topic) != NAME_PENDING;
}

const char *mirror_names_refusal(struct mirrors *mirrors, struct str topic)
{
    struct mirror *mirror;

    if (state_of(mirrors, topic) != NAME_FREE)
        return "a mirror selects this name, and its source has such a topic or has not responded; wait for "
               "the mirror, create the topic explicitly, or add it to mirror.topics.exclude";

    for (size_t at = 0; map_next(&mirrors->by_name, &at, &mirror);) {
        struct name *name = mirror->names ? map_get_str(&mirror->names->by_name, topic) : NULL;
        if (name)
            name->until_ms = now_of(mirror->names);
    }
    return NULL;
}

void mirror_names_close(struct mirror *mirror)
{
    struct mirror_names *names = mirror->names;

    if (!names)
        return;

    names->closing = true;
    source_free(names->source);
    timer_cancel(&mirror->mirrors->runtime->timers, &names->timer);
    map_free_with_values(&names->by_name);
    selection_free(&names->selection);
    mem_free(names->revision);
    mem_free(names);
    mirror->names = NULL;
}

void mirror_names_check(const struct mirror *mirror)
{
    const struct mirror_names *names = mirror->names;

    if (!names)
        return;
    verify(names->by_name.count <= NAMES_MAX);
    verify(!names->by_name.count || timer_is_set(&names->timer));
}
