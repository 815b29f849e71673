/* registry_driver.c - see registry_driver.h. */
#include "tests/unit/registry/registry_driver.h"

#include "broker/services/registry/state_parts.h"
#include "broker/services/registry/text.h"

#include <stdarg.h>
#include <stdio.h>

enum { DRIVER_STEPS_MAX = 10000 };

void driver_init(struct registry_driver *driver)
{
    *driver = (struct registry_driver){.state = registry_state_new()};
}

void driver_free(struct registry_driver *driver)
{
    registry_state_free(driver->state);
    arena_free(&driver->arena);
    vec_free(&driver->log);
    buf_free(&driver->body);
}

static bool apply(struct registry_state *state, size_t offset, const struct registry_record *record)
{
    struct buf why = {0};
    bool is_read = registry_state_apply(state, (int64_t)offset, record, &why);
    verify(is_read == !why.size);
    buf_free(&why);
    return is_read;
}

bool driver_append(struct registry_driver *driver, struct registry_record record)
{
    record.key = arena_str(&driver->arena, record.key);
    record.value = arena_str(&driver->arena, record.value);
    vec_push(&driver->log, record);
    return apply(driver->state, driver->log.count - 1, &record);
}

static PRINTF(2, 0) struct str format_with(struct registry_driver *driver, const char *format, va_list args)
{
    va_list copy;
    va_copy(copy, args);
    size_t size = (size_t)vsnprintf(NULL, 0, format, copy);
    va_end(copy);
    char *plain = mem_alloc(size + 1), *json = arena_alloc(&driver->arena, 2 * size + 1), *at = json;
    vsnprintf(plain, size + 1, format, args);

    for (size_t i = 0; i < size; i++) {
        if (plain[i] == '`')
            *at++ = '\\';
        *at++ = (char)(plain[i] == '`' || plain[i] == '\'' ? '"' : plain[i]);
    }
    *at = '\0';
    mem_free(plain);
    return (struct str){json, (int32_t)(at - json)};
}

struct str driver_format(struct registry_driver *driver, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    struct str text = format_with(driver, format, args);
    va_end(args);
    return text;
}

bool driver_write(struct registry_driver *driver, const char *key, const char *value)
{
    return driver_append(driver,
                         (struct registry_record){driver_format(driver, "%s", key),
                                                  value ? driver_format(driver, "%s", value) : STR_NULL});
}

static bool allows_by_driver(void *context, const struct registry_right *right)
{
    struct registry_driver *driver = context;
    bool is_allowed = !driver || !driver->allows || driver->allows(right);
    if (!is_allowed && !right->is_filter)
        driver->audited++;
    return is_allowed;
}

struct driver_call driver_begin(struct registry_driver *driver, struct str line, struct str body)
{
    struct registry_request request = {.body = body, .caller = {allows_by_driver, driver}};
    request.method = text_take_until(&line, ' ');
    request.path = text_take_until(&line, '?');
    request.query = line;

    memset(driver->steps, 0, sizeof driver->steps);
    driver->audited = 0;
    return (struct driver_call){.call = registry_call_new(&request)};
}

static void append_batch(struct registry_driver *driver, const struct registry_call *call)
{
    size_t count = 0, size = 0;
    const struct registry_record *records = registry_call_records(call, &count);
    for (size_t i = 0; i < count; i++) {
        size += text_size(records[i].key) + text_size(records[i].value);
        verify(driver_append(driver, records[i]));
    }

    verify(count > 0 && count <= REGISTRY_BATCH_RECORDS_MAX);
    verify(size <= REGISTRY_BATCH_SIZE_MAX);
}

static void forward(struct driver_call *call)
{
    struct registry_call *old = call->call;
    struct registry_request request = *registry_call_request(old);
    request.caller.context = NULL;
    call->call = registry_call_new(&request);
    call->forwards = false;
    registry_call_free(old);
}

enum registry_step driver_step(struct registry_driver *driver, struct driver_call *call)
{
    call->moment.state = driver->state;
    call->moment.why_read_only = driver->why_read_only;
    enum registry_step step = registry_call_step(call->call, &call->moment);
    verify(++driver->steps[step] < DRIVER_STEPS_MAX);

    switch (step) {
    case REGISTRY_RESPOND: break;
    case REGISTRY_CATCH_UP:
        verify(!call->moment.is_current);
        call->moment.is_current = true;
        break;
    case REGISTRY_WORK: registry_call_work(call->call); break;
    case REGISTRY_DECIDE:
        verify(!call->moment.may_decide);
        call->moment.may_decide = !call->forwards;
        if (call->forwards)
            forward(call);
        break;
    case REGISTRY_APPEND:
    case REGISTRY_APPEND_PART: append_batch(driver, call->call); break;
    }
    return step;
}

static const char *readable(struct registry_driver *driver)
{
    char *text = arena_alloc(&driver->arena, driver->body.size + 1), *at = text;
    for (size_t i = 0; i < driver->body.size; i++) {
        char c = (char)driver->body.data[i];
        if (c == '"' && at > text && at[-1] == '\\')
            at[-1] = '`';
        else
            *at++ = (char)(c == '"' ? '\'' : c);
    }
    *at = '\0';
    return text;
}

int driver_finish(struct registry_driver *driver, struct driver_call *call)
{
    enum registry_step step = REGISTRY_WORK;
    while (step != REGISTRY_RESPOND && step != REGISTRY_APPEND)
        step = driver_step(driver, call);

    struct str subject;
    struct registry_response *response = registry_call_response(call->call);
    buf_free(&driver->body);
    driver->status = response->status;
    driver->body = response->body;
    driver->text = readable(driver);
    driver->change = registry_call_change(call->call, &subject);
    response->body = (struct buf){0};

    verify(driver->body.size <= REGISTRY_RESPONSE_MAX);
    registry_call_free(call->call);
    return driver->status;
}

int driver_run(struct registry_driver *driver, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    struct str text = format_with(driver, format, args), body = text;
    va_end(args);

    int32_t size = text_take_until(&body, ' ').size + 1;
    size += text_take_until(&body, ' ').size;
    struct driver_call call = driver_begin(driver, (struct str){text.data, size}, body);
    if (driver_finish(driver, &call) < 400)
        return driver->status;

    int64_t code = 0;
    enum err err = OK;
    struct buf why = {0};
    const struct doc *error = doc_parse(buf_text(&driver->body), DOC_STRICT, &driver->arena, &err, &why);
    verify(doc_int64(doc_get(error, "error_code"), &code) && doc_is(doc_get(error, "message"), DOC_STRING));
    verify(code == driver->status || code / 100 == driver->status);
    return (int)code;
}

static void put_record(void *out, const struct registry_record *record)
{
    buf_put_str(out, record->key);
    text_put(out, " ");
    buf_put_str(out, record->value);
    text_put(out, "\n");
}

struct guid_listing {
    const struct registry_state *state;
    struct buf *out;
};

/* A contested version is not exported, since the leader is about to delete it. */
static void put_guid(void *context, const struct registry_version *version)
{
    const struct guid_listing *listing = context;
    char guid[SCHEMA_GUID_TEXT_SIZE];
    if (state_is_contested(listing->state, version))
        return;

    schema_guid_print(version->schema->guid, guid);
    buf_printf(listing->out, "%s\n", guid);
}

struct buf driver_export(const struct registry_state *state)
{
    struct buf out = {0};
    registry_state_check(state);
    registry_state_export(state, put_record, &out);
    registry_state_each(state, put_guid, &(struct guid_listing){state, &out});
    return out;
}

/* It frees `copy`. */
static void check_equal(const struct registry_state *state, struct registry_state *copy)
{
    struct buf expected = driver_export(state), actual = driver_export(copy);
    struct registry_counts a = registry_state_counts(state), b = registry_state_counts(copy);
    if (!str_eq(buf_text(&expected), buf_text(&actual)))
        fprintf(stderr, "expected:\n%.*s\nactual:\n%.*s\n", STR_ARG(buf_text(&expected)),
                STR_ARG(buf_text(&actual)));

    verify(str_eq(buf_text(&expected), buf_text(&actual)));
    if (state->contested.count == copy->contested.count)
        verify(a.subjects == b.subjects && !memcmp(a.schemas, b.schemas, sizeof a.schemas));
    else
        verify(a.versions + a.deleted_versions - (int64_t)state->contested.count ==
               b.versions + b.deleted_versions - (int64_t)copy->contested.count);
    buf_free(&expected);
    buf_free(&actual);
    registry_state_free(copy);
}

void driver_check_compaction(const struct registry_driver *driver, size_t end)
{
    struct map last = {0};
    for (size_t i = 0; i < end; i++)
        map_put_str(&last, driver->log.items[i].key, &driver->log.items[i]);

    struct registry_state *copy = registry_state_new();
    for (size_t i = 0; i < driver->log.count; i++) {
        const struct registry_record *record = &driver->log.items[i];
        if (i >= end || (record->value.size >= 0 && map_get_str(&last, record->key) == record))
            apply(copy, i, record);
    }

    map_free(&last);
    check_equal(driver->state, copy);
}

static void apply_exported(void *copy, const struct registry_record *record)
{
    verify(apply(copy, 0, record));
}

void driver_check_export(const struct registry_driver *driver)
{
    struct registry_state *copy = registry_state_new();
    registry_state_export(driver->state, apply_exported, copy);
    check_equal(driver->state, copy);
}
