/* call.c - the life of a call: its steps, its job, its body and its refusal. See call.h and call_parts.h. */
#include "broker/services/registry/call_parts.h"

#include "broker/services/registry/lenient.h"
#include "common/printable.h"

#include <stdarg.h>
#include <stdio.h>

enum { MESSAGE_MAX = 64 * 1024, STATUS_OK = 200, STATUS_LIMIT = 1000 };

static PRINTF(3, 0) void fail_with(struct registry_response *response, int error_code, const char *format,
                                   va_list args)
{
    char *message = mem_alloc(MESSAGE_MAX);
    vsnprintf(message, MESSAGE_MAX, format, args);

    for (response->status = error_code; response->status >= STATUS_LIMIT;)
        response->status /= 10;
    buf_free(&response->body);
    buf_printf(&response->body, "{\"error_code\":%d,\"message\":", error_code);
    printable_put_json(&response->body, str_of(message));
    text_put(&response->body, "}");
    mem_free(message);
}

void registry_response_fail(struct registry_response *response, int error_code, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    fail_with(response, error_code, format, args);
    va_end(args);
}

bool call_fail(struct registry_call *call, enum call_error error, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    fail_with(&call->response, (int)error, format, args);
    va_end(args);

    call->is_answered = true;
    return false;
}

bool call_fail_subject(struct registry_call *call)
{
    return call_fail(call, CALL_NO_SUBJECT, "Subject '" SUBJECT_FORMAT "' not found.",
                     SUBJECT_ARG(call->subject));
}

static struct str copy_text(struct arena *arena, struct str text)
{
    return str_empty(text) ? STR("") : arena_str(arena, text);
}

static void repair(struct registry_call *call)
{
    if (call_authorize_cluster(call, ACL_ALTER_CONFIGS))
        call_may_change(call);
}

struct registry_call *registry_call_new(const struct registry_request *request)
{
    struct registry_call *call = mem_zalloc(sizeof *call);
    call->response.status = STATUS_OK;
    call->list.at = STATE_START;
    call->request = (struct registry_request){.method = copy_text(&call->arena, request->method),
                                              .path = copy_text(&call->arena, request->path),
                                              .query = copy_text(&call->arena, request->query),
                                              .body = STR(""),
                                              .caller = request->caller};

    if (request->body.size > REGISTRY_BODY_MAX) {
        call_fail(call, CALL_BODY_TOO_LARGE, "The body has %d bytes, and the limit is %d.",
                  request->body.size, REGISTRY_BODY_MAX);
        return call;
    }

    call->request.body = copy_text(&call->arena, request->body);
    if (str_is(request->method, REGISTRY_REPAIR) && str_empty(request->path))
        call->handler = repair;
    else
        call_route(call);
    return call;
}

void registry_call_free(struct registry_call *call)
{
    if (!call)
        return;

    call_free_history(call->history);
    call_free_draft(call->draft);
    call_free_batch(&call->batch);
    registry_sources_free(call->shown.sources);
    vec_free(&call->list.ids);
    buf_free(&call->response.body);
    arena_free(&call->arena);
    mem_free(call);
}

enum registry_step registry_call_step(struct registry_call *call, const struct registry_moment *moment)
{
    if (call->is_answered)
        return REGISTRY_RESPOND;

    call->moment = moment;
    call->state = moment->state;
    call->next = REGISTRY_RESPOND;
    call->effort = 0;
    call->subject = call->named;
    call->work = NULL;
    call_free_batch(&call->batch);

    call->handler(call);

    bool appends = call->next == REGISTRY_APPEND || call->next == REGISTRY_APPEND_PART;
    verify(implies(call->is_answered, call->next == REGISTRY_RESPOND));
    verify(implies(appends, moment->may_decide && call->batch.records.count > 0));
    verify(call->batch.records.count <= REGISTRY_BATCH_RECORDS_MAX);

    call->is_answered = call->next == REGISTRY_RESPOND;
    call->subject = call->named;
    call->moment = NULL;
    call->state = NULL;
    return call->next;
}

bool call_start_work(struct registry_call *call, call_handler *work)
{
    call->work = work;
    call->next = REGISTRY_WORK;
    return false;
}

void registry_call_work(struct registry_call *call)
{
    verify(call->next == REGISTRY_WORK);
    if (call->work)
        call->work(call);
}

bool call_is_current(const struct registry_call *call)
{
    return call->moment->is_current || call->moment->may_decide;
}

bool call_need_current(struct registry_call *call)
{
    if (!call_is_current(call))
        call->next = REGISTRY_CATCH_UP;
    return call_is_current(call);
}

static void parse_body(struct registry_call *call)
{
    enum err err = OK;
    struct buf why = {0};
    call->body = doc_parse(call->request.body, DOC_STRICT, &call->arena, &err, &why);
    if (call->body)
        call->body = lenient_convert_body(call->body, &call->arena);

    if (!call->body)
        call_fail(call, CALL_BAD_REQUEST, "The body cannot be read. %.*s", STR_ARG(buf_text(&why)));
    else if (call->body->kind != DOC_OBJECT)
        call_fail(call, CALL_BAD_REQUEST, "The body must be a JSON object.");
    else
        call->read_body(call);

    call->has_read_body = true;
    buf_free(&why);
}

bool call_read_body(struct registry_call *call, call_handler *read)
{
    if (call->has_read_body)
        return true;
    if (!call->request.body.size)
        return call_fail(call, CALL_NO_BODY, "The request needs a JSON object as its body.");

    call->read_body = read;
    if (call->request.body.size > CALL_SMALL_BODY_MAX)
        return call_start_work(call, parse_body);

    parse_body(call);
    return !call->is_answered;
}

const struct registry_request *registry_call_request(const struct registry_call *call)
{
    return &call->request;
}

struct registry_response *registry_call_response(struct registry_call *call)
{
    return &call->response;
}

const struct registry_record *registry_call_records(const struct registry_call *call, size_t *count)
{
    *count = call->batch.records.count;
    return call->batch.records.items;
}

const char *registry_call_change(const struct registry_call *call, struct str *subject)
{
    *subject = call->named_text;
    return call->change;
}
