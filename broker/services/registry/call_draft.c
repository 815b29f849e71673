/*
 * call_draft.c - resolves the references of a submitted schema, and has a job parse and print it.
 *
 * A draft stays good for any response that changes nothing, since its state was current during the call. A
 * step that may decide resolves the references again, and keeps the draft only if they are the same.
 */
#include "broker/services/registry/call_parts.h"

#include "broker/services/registry/call.h"
#include "common/utf8.h"

void call_free_draft(struct call_draft *draft)
{
    if (!draft)
        return;

    schema_free(draft->parsed);
    registry_sources_free(draft->sources);
    arena_free(&draft->arena);
    buf_free(&draft->identity);
    buf_free(&draft->text);
    buf_free(&draft->why);
    mem_free(draft);
}

/* Each statement of a .proto file has one of these two signs, and base64 has neither. */
static bool is_descriptor(const struct schema_source *source)
{
    size_t size = text_size(source->text);
    return source->type == SCHEMA_PROTOBUF && size && !memchr(source->text.data, ';', size) &&
           !memchr(source->text.data, '{', size);
}

static void parse_draft(struct registry_call *call)
{
    struct call_draft *draft = call->draft;
    enum err err = schema_parse(&draft->source, draft->origin, &draft->parsed, &draft->why);

    /* What is registered already must be found, even if it would be refused as a new schema. */
    if (err == ERR_INVALID && draft->origin == SCHEMA_NEW) {
        struct buf why = {0};
        err = schema_parse(&draft->source, SCHEMA_STORED, &draft->parsed, &why);
        buf_free(&why);
    }
    if (err)
        return;

    schema_print(draft->parsed, draft->normalizes ? SCHEMA_FORM_NORMALIZED : SCHEMA_FORM_STORED,
                 &draft->text);
    draft->schema.text = buf_text(&draft->text);
    draft->is_descriptor = is_descriptor(&draft->source);
}

/* A registration without a text changes only the metadata or the rules of the latest version. */
static bool take_latest(const struct registry_call *call, struct call_draft *draft)
{
    const struct stored_subject *subject = state_subject(call->state, call->subject);
    const struct registry_version *latest = state_version_before(subject, STATE_BEYOND, false);
    if (!latest || call->handler != call_register || call->submission.id >= 0) {
        text_put(&draft->why, "Empty schema.");
        return false;
    }

    sources_hold(draft->sources, latest->schema);
    draft->schema = *latest->schema;
    return true;
}

static bool resolve_references(const struct registry_call *call, struct call_draft *draft)
{
    size_t count = draft->schema.reference_count;
    struct registry_reference *resolved = arena_alloc(&draft->arena, count * sizeof *resolved);

    for (size_t i = 0; i < count; i++) {
        resolved[i] = draft->schema.references[i];
        const struct registry_version *target =
            state_resolve(call->state, call->subject.context, &resolved[i]);
        if (!target || (target->is_deleted && call->handler != call_look_up && call->submission.id < 0)) {
            buf_printf(&draft->why, "No schema reference found for subject \"%.*s\" and version %d.",
                       STR_ARG(utf8_front(resolved[i].subject, SUBJECT_SIZE_MAX)), resolved[i].version);
            return false;
        }

        resolved[i].version = target->number;
        buf_put_u32(&draft->identity, (uint32_t)target->number);
    }

    draft->schema.references = resolved;
    if (draft->normalizes)
        references_normalize(&draft->schema, &draft->arena);
    return true;
}

static bool collect_sources(const struct registry_call *call, struct call_draft *draft)
{
    size_t count = draft->schema.reference_count;
    struct schema_reference *sources = arena_alloc(&draft->arena, count * sizeof *sources);

    for (size_t i = 0; i < count; i++) {
        const struct registry_reference *reference = &draft->schema.references[i];
        const struct registry_version *target = state_resolve(call->state, call->subject.context, reference);
        sources[i].name = reference->name;
        sources[i].source = registry_sources_add(draft->sources, call->state, target, &draft->why);
        if (!sources[i].source)
            return false;
    }

    draft->source = (struct schema_source){draft->schema.type, draft->schema.text, sources, count};
    return true;
}

static struct call_draft *new_draft(const struct registry_call *call, enum schema_origin origin,
                                    bool normalizes)
{
    struct call_draft *draft = mem_zalloc(sizeof *draft);
    draft->sources = registry_sources_new();
    draft->origin = origin;
    draft->normalizes = normalizes;
    draft->schema = call->submission.schema;

    bool is_resolved = (!str_empty(str_trim(draft->schema.text)) || take_latest(call, draft)) &&
                       resolve_references(call, draft) && collect_sources(call, draft);
    draft->schema.metadata = draft->schema.rule_set = STR_NULL;

    buf_put_u8(&draft->identity, is_resolved);
    buf_put_u8(&draft->identity, (uint8_t)origin);
    buf_put_u8(&draft->identity, normalizes);
    sources_put_identity(draft->sources, &draft->identity);
    return draft;
}

bool call_need_draft(struct registry_call *call, enum schema_origin origin, bool normalizes)
{
    if (call->draft && !call->moment->may_decide)
        return true;

    struct call_draft *draft = new_draft(call, origin, normalizes);
    if (call->draft && str_eq(buf_text(&draft->identity), buf_text(&call->draft->identity))) {
        call_free_draft(draft);
        return true;
    }

    call_free_history(call->history);
    call_free_draft(call->draft);
    call->history = NULL;
    call->draft = draft;
    if (!call_authorize_sources(call, draft->sources))
        return false;
    return draft->why.size || call_start_work(call, parse_draft);
}

struct str call_draft_refusal(struct registry_call *call)
{
    return arena_printf(&call->arena, "Invalid schema of type %s, details: %.*s",
                        schema_type_name(call->draft->schema.type), STR_ARG(buf_text(&call->draft->why)));
}
