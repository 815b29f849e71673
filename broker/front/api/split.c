/* split.c - see split.h. */
#include "broker/front/api/split.h"

#include "broker/base/net/local_call.h"

enum { CALL_MS = 60000 };

struct spread {                     /* An array of the request. */
    const struct wire_field *field; /* NULL: it has no such array. */
    struct wire_array all;
    uint8_t *loops; /* Of each item. */
};

struct split { /* In the request's arena. */
    struct request *request;
    const struct split_shape *shape;
    struct spread items, partitions;
    const struct wire_field *results, *error; /* Of the response, which may have no error code. */
    bool calls[DATA_LOOPS_MAX + 1];
    int loop;      /* The one that was called last. */
    int32_t asked; /* Items in that call. */
    int16_t error_code;
    void *response;    /* The first that came, into which the others are merged. */
    struct buf merged; /* The results. */
    VEC(struct arena) kept;
};

int split_target(const struct api_common *common, int owner)
{
    return owner == NO_COORDINATOR || loop_hangs(common->loop->loops->at[owner]) ? common->loop->number
                                                                                 : owner;
}

/* ---- one loop ---- */

static void on_passed_back(void *context, enum err err, void *response, struct arena *arena)
{
    struct request *request = context;
    (void)arena;
    if (err)
        request_abort(request);
    else
        request_reply(request, response);
}

bool request_pass_on(struct request *request, int owner)
{
    struct local_target target = {
        .loop = split_target(api_common_of(request), owner), .client = request, .waiter = request};
    if (target.loop == request->server->loop->number)
        return false;

    request->is_passed_on = !request->of_broker;
    local_call(request->server, &target,
               &(struct call){on_passed_back, request, request->key, request->version, CALL_MS},
               request->body);
    return true;
}

/* ---- merging ---- */

static void *field_in(void *message, const struct wire_field *field)
{
    return (char *)message + field->offset;
}

/* NULL closes the connection. */
static void end(struct split *split, const void *response)
{
    struct split self = *split; /* The request's arena ends with the response. */
    if (!response)
        request_abort(self.request);
    else if (!request_outgrows(self.request))
        request_reply(self.request, response);

    for (size_t i = 0; i < self.kept.count; i++)
        arena_free(&self.kept.items[i]);
    vec_free(&self.kept);
    buf_free(&self.merged);
}

static void finish(struct split *split)
{
    int32_t count = (int32_t)(split->merged.size / wire_value_size(split->results));
    *(struct wire_array *)field_in(split->response, split->results) =
        (struct wire_array){split->merged.data, count};
    if (split->error)
        *(int16_t *)field_in(split->response, split->error) = split->error_code;

    if (split->shape->finish)
        split->shape->finish(split->request, split->response);
    end(split, split->response);
}

static void merge(struct split *split, const struct wire_array *results)
{
    size_t size = wire_value_size(split->results);
    const char *next = results->items;
    if (!split->items.field && results->count > 0)
        buf_put(&split->merged, next, (size_t)results->count * size);

    for (int32_t i = 0; i < split->items.all.count; i++) {
        if (split->items.loops[i] != split->loop)
            continue;
        memcpy(split->merged.data + (size_t)i * size, next, size);
        next += size;
    }
}

static void call_next(struct split *split);

static void on_part(void *context, enum err err, void *response, struct arena *arena)
{
    struct split *split = context;
    struct request *request = split->request;
    if (err || !request->conn) {
        end(split, NULL);
        return;
    }

    const struct wire_array *results = field_in(response, split->results);
    if (split->items.field && results->count != split->asked) { /* It has failed as a whole. */
        end(split, response);
        return;
    }

    merge(split, results);
    if (split->error && !split->error_code)
        split->error_code = *(const int16_t *)field_in(response, split->error);
    if (!split->response)
        split->response = response;

    request->apart_bytes += arena->total;
    vec_push(&split->kept, *arena);
    *arena = (struct arena){0};
    request_count(request);
    budget_count(request->conn);

    if (request_room(request) == 0)
        end(split, response);
    else
        call_next(split);
}

/* ---- splitting ---- */

/* Leaves the items of one loop in `body`, and yields their number. */
static int32_t select_items(const struct spread *spread, int loop, void *body, struct buf *selected)
{
    if (!spread->field)
        return 0;

    size_t size = wire_value_size(spread->field);
    for (int32_t i = 0; i < spread->all.count; i++)
        if (spread->loops[i] == loop)
            buf_put(selected, (const char *)spread->all.items + (size_t)i * size, size);

    int32_t count = (int32_t)(selected->size / size);
    *(struct wire_array *)field_in(body, spread->field) = (struct wire_array){selected->data, count};
    return count;
}

static void call_next(struct split *split)
{
    struct request *request = split->request;
    while (split->loop <= DATA_LOOPS_MAX && !split->calls[split->loop])
        split->loop++;
    if (split->loop > DATA_LOOPS_MAX) {
        finish(split);
        return;
    }

    size_t size = wire_apis[request->key].request->fields->size;
    void *body = memcpy(arena_alloc(&request->arena, size), request->body, size);
    struct buf items = {0}, partitions = {0};
    split->calls[split->loop] = false;
    split->asked = select_items(&split->items, split->loop, body, &items);
    select_items(&split->partitions, split->loop, body, &partitions);

    local_call(request->server,
               &(struct local_target){.loop = split->loop, .client = request, .waiter = request},
               &(struct call){on_part, split, request->key, request->version, CALL_MS}, body);
    buf_free(&items);
    buf_free(&partitions);
}

static const struct wire_field *field_named(const struct wire_message *message, const char *name)
{
    for (uint32_t i = 0; i < message->fields->field_count; i++)
        if (strcmp(message->fields->fields[i].name, name) == 0)
            return &message->fields->fields[i];
    return NULL;
}

static int owner_of(const struct split *split, const struct spread *spread, const void *item)
{
    const struct coordinators *coordinators = api_common_of(split->request)->coordinators;
    if (spread == &split->partitions)
        return coordinator_loop_at(coordinators, split->shape->type, *(const int32_t *)item);
    if (split->shape->loop_of)
        return split->shape->loop_of(coordinators, split->request->body, item);
    return coordinator_loop(coordinators, split->shape->type, *(const struct str *)item);
}

static void plan_array(struct split *split, struct spread *spread, const char *name)
{
    struct request *request = split->request;
    spread->field = field_named(wire_apis[request->key].request, name);
    verify(spread->field != NULL);
    spread->all = *(const struct wire_array *)field_in(request->body, spread->field);
    spread->loops = arena_alloc(&request->arena, (size_t)spread->all.count + 1);

    size_t size = wire_value_size(spread->field);
    for (int32_t i = 0; i < spread->all.count; i++) {
        int owner = owner_of(split, spread, (const char *)spread->all.items + (size_t)i * size);
        spread->loops[i] = (uint8_t)split_target(api_common_of(request), owner);
        split->calls[spread->loops[i]] = true;
    }
}

static void plan_listing(struct split *split)
{
    const struct api_common *common = api_common_of(split->request);
    coordinator_loops(common->coordinators, split->shape->type, split->calls);

    for (int loop = 0; loop <= DATA_LOOPS_MAX; loop++) {
        if (!split->calls[loop] || split_target(common, loop) == loop)
            continue;
        split->calls[loop] = false;
        split->calls[common->loop->number] = true;
        split->error_code = KE_COORDINATOR_LOAD_IN_PROGRESS;
    }
}

static bool calls_others(const struct split *split)
{
    for (int loop = 0; loop <= DATA_LOOPS_MAX; loop++)
        if (split->calls[loop] && loop != split->request->server->loop->number)
            return true;
    return false;
}

bool request_split(struct request *request, const struct split_shape *shape)
{
    struct split *split = arena_alloc(&request->arena, sizeof *split);
    *split = (struct split){.request = request, .shape = shape};
    if (shape->items)
        plan_array(split, &split->items, shape->items);
    else
        plan_listing(split);
    if (shape->partitions)
        plan_array(split, &split->partitions, shape->partitions);
    if (!calls_others(split) && !split->error_code)
        return false;

    split->results = field_named(wire_apis[request->key].response, shape->results);
    split->error = field_named(wire_apis[request->key].response, "error_code");
    verify(split->results != NULL);
    request->apart_bytes = (size_t)split->items.all.count * wire_value_size(split->results);
    buf_reserve(&split->merged, request->apart_bytes + 1);
    split->merged.size = request->apart_bytes;

    request->is_passed_on = true;
    call_next(split);
    return true;
}
