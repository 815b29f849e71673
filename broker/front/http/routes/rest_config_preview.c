/* rest_config_preview.c - the records that a change of configs would delete; see openapi/configs.json. */
#include "broker/front/http/routes/rest_topics.h"

#include "broker/front/http/admin.h"
#include "broker/front/operations/config_names.h"
#include "broker/front/operations/deletion_preview.h"

struct previewing {
    config_changes changes;
    struct deletion_preview preview;
    struct preview_request *pending;
};

static struct str or_null(struct str text)
{
    return str_empty(text) ? STR_NULL : text;
}

/* The listeners that the brokers advertise, and all of this node's. */
static const char *listener_names(struct rest_call *call)
{
    const struct cluster_view *view = call->admin->view;
    const struct image_broker *broker;
    struct buf names = {0};

    for (int i = 0; i < view->listeners.count; i++)
        if (!view->listeners.list[i].removed)
            buf_printf(&names, "%s,", view->listeners.list[i].name);
    for (size_t at = 0; map_next(&view->image->brokers, &at, &broker);)
        for (int32_t i = 0; i < broker->info.endpoint_count; i++)
            buf_printf(&names, "%.*s,", STR_ARG(broker->info.endpoints[i].listener));

    struct str list = arena_str(&call->arena, (struct str){(char *)names.data, (int32_t)names.size});
    buf_free(&names);
    return list.data;
}

static const char *first_note(struct rest_call *call, const config_changes *changes)
{
    const char *listeners = changes->resource_type == RESOURCE_BROKER ? listener_names(call) : NULL;
    const char *note = NULL;

    for (int32_t i = 0; i < changes->configs.count && !note; i++) {
        if (changes->configs.items[i].value.size < 0)
            continue;

        const char *name = arena_str(&call->arena, changes->configs.items[i].name).data;
        note = config_names_note(changes->resource_type, name, &call->arena);
        if (!note && listeners)
            note = config_names_listener_note(name, listeners, &call->arena);
    }
    return note;
}

static void reply_preview(struct rest_call *call, const struct deletion_preview *preview)
{
    json_out_object(&call->out, NULL);
    json_out_int(&call->out, "records", preview->records);
    json_out_text(&call->out, "accuracy", count_accuracy_name(preview->accuracy));
    json_out_int(&call->out, "topicCount", preview->topic_count);
    json_out_str(&call->out, "problem", or_null(preview->problem));
    json_out_str(&call->out, "warning", or_null(preview->warning));
    json_out_text(&call->out, "note", first_note(call, preview->changes));
    json_out_end(&call->out);
    rest_reply(call, 200);
}

static void go_on(struct rest_call *call)
{
    struct previewing *self = call->state;
    for (struct preview_request *request = self->pending; request; request = request->next) {
        const struct rest_answer *answer = request->context;
        request->response = answer->response;
    }

    self->pending = deletion_preview_next(&self->preview);
    if (!self->pending) {
        reply_preview(call, &self->preview);
        return;
    }

    call->timeout_ms = REST_USAGE_MS;
    for (struct preview_request *request = self->pending; request; request = request->next) {
        int32_t broker = request->broker == PREVIEW_ANY_BROKER ? REST_ANY_BROKER : request->broker;
        request->context = rest_ask(call, broker, request->key, request->version, request->request);
    }
    rest_then(call, go_on);
}

void rest_preview_deletion(struct rest_call *call, config_changes changes)
{
    struct previewing *self = call->state = arena_zalloc(&call->arena, sizeof *self);

    self->changes = changes;
    self->preview = (struct deletion_preview){
        .arena = &call->arena, .changes = &self->changes, .now_ms = env_wall(call->admin->runtime->env)};
    go_on(call);
}
