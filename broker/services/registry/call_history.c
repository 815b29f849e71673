/*
 * call_history.c - has a job look for the draft among a subject's versions, and compare it with them.
 *
 * WHY IT LOOKS. Another registry may have printed the same schema differently, and its text stays as it is.
 * So a stored text is parsed and printed again, until that has once given the text itself. A descriptor
 * has less than its text, such as the way in which a type was named, so it is also compared with the
 * descriptor that each version is served as.
 *
 * As with a draft, only a step that may decide collects the versions a second time.
 */
#include "broker/services/registry/call_parts.h"

#include "broker/services/registry/call.h"
#include "broker/services/registry/lenient.h"
#include "common/utf8.h"

enum { OLD_TEXT_SHOWN_MAX = 4096 };

void call_free_history(struct call_history *history)
{
    if (!history)
        return;

    registry_sources_free(history->sources);
    registry_sources_free(history->searched);
    arena_free(&history->arena);
    vec_free(&history->versions);
    buf_free(&history->identity);
    buf_free(&history->messages);
    buf_free(&history->why);
    mem_free(history);
}

/* ---- The job ---- */

struct history_job {
    const struct call_draft *draft;
    struct call_history *history;
    size_t parsed_bytes, steps;
};

/* A client may send an Avro schema with the types written out that the stored one refers to. */
static bool may_be_resolved(const struct registry_schema *draft, const struct registry_schema *old)
{
    return old->type == SCHEMA_AVRO && old->reference_count && !draft->reference_count;
}

static bool has_references(const struct call_draft *draft, const struct registry_schema *old)
{
    return may_be_resolved(&draft->schema, old) || entry_same_references(&draft->schema, old) ||
           (draft->normalizes && references_are_same_set(&draft->schema, old));
}

/*
 * If only one of the two contracts names a version, the rest of them decides. The version that the wanted
 * one names must then be the number of the stored one.
 */
static bool has_contract(const struct old_version *old, struct call_contract wanted)
{
    struct str stored = old->schema->metadata;
    if (!str_eq(old->schema->rule_set, wanted.rule_set))
        return false;
    if (str_eq(stored, wanted.metadata))
        return true;

    struct arena arena = {0};
    struct str named = contract_property(wanted.metadata, STR(CONTRACT_VERSION), &arena);
    bool is_stored_named = contract_property(stored, STR(CONTRACT_VERSION), &arena).size >= 0;
    int32_t number = 0;

    bool may_be_equal = is_stored_named || wanted.metadata.size < 0;
    if (named.size >= 0)
        may_be_equal = !is_stored_named && call_parse_int32(named, &number) && number == old->number;

    bool is_equal = may_be_equal && str_eq(contract_with_version(stored, 0, &arena),
                                           contract_with_version(wanted.metadata, 0, &arena));
    arena_free(&arena);
    return is_equal;
}

static bool is_served_as(const struct schema *parsed, struct str descriptor)
{
    struct buf served = {0};
    schema_print(parsed, SCHEMA_FORM_SERIALIZED, &served);
    bool is_equal = str_eq(buf_text(&served), lenient_trim(descriptor));
    buf_free(&served);
    return is_equal;
}

static bool prints_as_draft(struct history_job *job, const struct old_version *old)
{
    bool is_resolved = may_be_resolved(&job->draft->schema, old->schema), is_equal = false;
    struct schema *parsed = NULL;
    struct buf text = {0}, why = {0};

    job->parsed_bytes += sources_weight(old->source);
    if (!schema_parse(old->source, SCHEMA_STORED, &parsed, &why)) {
        schema_print(parsed, is_resolved ? SCHEMA_FORM_RESOLVED : SCHEMA_FORM_STORED, &text);
        is_equal = str_eq(buf_text(&text), job->draft->schema.text) ||
                   (job->draft->is_descriptor && is_served_as(parsed, job->draft->source.text));
        if (!is_resolved && str_eq(buf_text(&text), old->schema->text))
            __atomic_store_n(&state_stored_schema(old->schema)->is_canonical, 1, __ATOMIC_RELAXED);
    }

    schema_free(parsed);
    buf_free(&text);
    buf_free(&why);
    return is_equal;
}

/* Whether printing a version again cannot give the draft. This may change, so it is not in the identity. */
static bool is_known_to_differ(const struct call_draft *draft, const struct registry_schema *old)
{
    return __atomic_load_n(&state_stored_schema(old)->is_canonical, __ATOMIC_RELAXED) &&
           !draft->is_descriptor && !may_be_resolved(&draft->schema, old) &&
           !str_eq(old->text, draft->schema.text);
}

static const struct old_version *find_match(struct history_job *job)
{
    const struct call_history *history = job->history;
    for (size_t i = 0; i < history->versions.count && job->parsed_bytes < CALL_PARSED_MAX; i++) {
        const struct old_version *old = &history->versions.items[i];
        if (!old->may_match || !old->source || !has_references(job->draft, old->schema))
            continue;

        bool has_text = !may_be_resolved(&job->draft->schema, old->schema) &&
                        str_eq(old->schema->text, job->draft->schema.text);
        if (!has_text && (is_known_to_differ(job->draft, old->schema) || !prints_as_draft(job, old)))
            continue;

        job->parsed_bytes += text_size(old->schema->metadata);
        if (has_contract(old, history->question.given) || has_contract(old, history->question.merged))
            return old;
    }
    return NULL;
}

static void fail_limit(struct call_history *history)
{
    history->error = CALL_TOO_LARGE;
    buf_printf(&history->why,
               "The subject is too large for a comparison: the limits are %d versions, %d MiB and %d steps. "
               "Delete old versions, or choose a level that is not transitive.",
               CALL_HISTORY_MAX, CALL_PARSED_MAX / (1024 * 1024), CALL_STEPS_MAX);
}

static void compare_pair(struct history_job *job, struct schema_comparison comparison)
{
    struct call_history *history = job->history;
    comparison.is_lenient = history->question.is_lenient;
    if (schema_compare(&comparison, &history->why))
        history->error = CALL_TOO_LARGE;

    job->steps += comparison.steps;
    buf_put_str(&history->messages, buf_text(&comparison.differences));
    buf_free(&comparison.differences);
}

static void describe_old(struct call_history *history, const struct old_version *old)
{
    struct buf *out = &history->messages;
    struct str text = utf8_front(old->schema->text, OLD_TEXT_SHOWN_MAX);
    buf_printf(out, "{oldSchemaVersion: %d}%c", old->number, 0);
    buf_printf(out, "{oldSchema: '%.*s%s'}%c", STR_ARG(text), text.size < old->schema->text.size ? "..." : "",
               0);
    buf_printf(out, "{validateFields: 'false', compatibility: '%s'}%c", history->question.level->name, 0);
}

static void compare_with(struct history_job *job, const struct old_version *old)
{
    struct call_history *history = job->history;
    const struct compatibility_level *level = history->question.level;
    const struct schema *draft = job->draft->parsed;
    struct schema *parsed = NULL;
    struct buf why = {0};

    buf_put_str(&why, old->failure);
    if (!old->source || schema_parse(old->source, SCHEMA_STORED, &parsed, &why)) {
        history->error = CALL_INVALID_SCHEMA;
        buf_printf(&history->why,
                   "Invalid schema in the stored version %d, so nothing can be compared with it. Delete that "
                   "version, or set the level NONE. Details: %.*s",
                   old->number, STR_ARG(buf_text(&why)));
        buf_free(&why);
        return;
    }

    if (level->is_backward)
        compare_pair(job,
                     (struct schema_comparison){.reader = draft, .writer = parsed, .reader_is_new = true});
    bool type_is_reported = level->is_backward && draft->type != parsed->type;
    if (level->is_forward && !history->error && !type_is_reported)
        compare_pair(job, (struct schema_comparison){.reader = parsed, .writer = draft});
    if (history->messages.size)
        describe_old(history, old);

    schema_free(parsed);
    buf_free(&why);
}

/* With a compatibilityGroup, only versions count that have the same value of that property, or also none. */
static bool is_in_group(const struct call_history *history, const struct old_version *old, struct str value)
{
    if (str_empty(history->question.group))
        return true;

    struct arena arena = {0};
    bool is_equal = str_eq(contract_property(old->schema->metadata, history->question.group, &arena), value);
    arena_free(&arena);
    return is_equal;
}

static void compare_all(struct history_job *job)
{
    struct call_history *history = job->history;
    const struct history_question *question = &history->question;
    struct str value = STR_NULL;
    if (!str_empty(question->group))
        value = contract_property(question->merged.metadata, question->group, &history->arena);

    for (size_t i = 0; i < history->versions.count; i++) {
        const struct old_version *old = &history->versions.items[i];
        if (!old->is_compared)
            continue;

        job->parsed_bytes +=
            text_size(old->schema->metadata) + (old->source ? sources_weight(old->source) : 0);
        if (job->parsed_bytes > CALL_PARSED_MAX || job->steps > CALL_STEPS_MAX) {
            fail_limit(history);
            return;
        }
        if (!is_in_group(history, old, value))
            continue;

        compare_with(job, old);
        if (history->error || history->messages.size || !question->level->is_transitive)
            return;
    }

    if (history->is_cut)
        fail_limit(history);
}

static void judge(struct registry_call *call)
{
    struct call_history *history = call->history;
    history->match = find_match(&(struct history_job){.draft = call->draft, .history = history});
    if (!history->match && history->question.level)
        compare_all(&(struct history_job){.draft = call->draft, .history = history});
}

/* ---- The step ---- */

static struct str keep_text(struct call_history *history, struct str text)
{
    buf_put_u32(&history->identity, (uint32_t)text.size);
    buf_put_str(&history->identity, text);
    return arena_str(&history->arena, text);
}

static void keep_question(struct call_history *history, const struct history_question *question)
{
    struct history_question *kept = &history->question;
    kept->given.metadata = keep_text(history, question->given.metadata);
    kept->given.rule_set = keep_text(history, question->given.rule_set);
    kept->merged.metadata = keep_text(history, question->merged.metadata);
    kept->merged.rule_set = keep_text(history, question->merged.rule_set);
    kept->group = keep_text(history, question->group);
    kept->is_lenient = question->is_lenient;
    if (question->level && (question->level->is_backward || question->level->is_forward))
        kept->level = question->level;

    keep_text(history, str_of(kept->level ? kept->level->name : NULL));
    buf_put_u8(&history->identity, kept->is_lenient);
}

static bool may_match(const struct registry_call *call, const struct history_question *question,
                      const struct registry_version *version)
{
    const struct registry_schema *draft = &call->draft->schema, *old = version->schema;

    /* Comparing the references in any order takes too long for a step, so the job does that. */
    bool may_be_reordered = call->draft->normalizes && old->reference_count >= draft->reference_count;
    return question->may_match && old->type == draft->type &&
           (may_be_resolved(draft, old) || may_be_reordered || entry_same_references(draft, old)) &&
           question->may_match(call, version);
}

static void add_version(const struct registry_call *call, struct call_history *history,
                        const struct registry_version *version, struct old_version old)
{
    old.number = version->number;
    old.schema = version->schema;
    sources_hold(history->sources, old.schema);
    buf_put_u32(&history->identity, (uint32_t)old.number);
    buf_put_u8(&history->identity, (uint8_t)(old.may_match * 2 + old.is_compared));

    old.may_match = old.may_match && !is_known_to_differ(call->draft, old.schema);
    if (!old.may_match && !old.is_compared)
        return;

    struct buf why = {0};
    struct registry_sources *sources = old.is_compared ? history->sources : history->searched;
    old.source = registry_sources_add(sources, call->state, version, &why);
    old.failure = arena_str(&history->arena, buf_text(&why));
    buf_free(&why);

    if (!old.source && sources->count > REGISTRY_SOURCES_MAX)
        history->is_cut |= old.is_compared;
    else
        vec_push(&history->versions, old);
}

static void collect(const struct registry_call *call, struct call_history *history,
                    const struct history_question *question)
{
    const struct compatibility_level *level = history->question.level;
    if (question->only) {
        add_version(call, history, question->only, (struct old_version){.is_compared = level != NULL});
        return;
    }

    const struct stored_subject *subject = state_subject(call->state, call->subject);
    bool with_deleted = call->handler == call_look_up, compares = level != NULL;
    const struct registry_version *version = state_version_before(subject, STATE_BEYOND, with_deleted);
    for (int i = 0; version && (compares || question->may_match); i++) {
        if (i == CALL_HISTORY_MAX || history->sources->count > REGISTRY_SOURCES_MAX) {
            history->is_cut |= compares;
            return;
        }

        struct old_version old = {.may_match = may_match(call, question, version), .is_compared = compares};
        if (old.may_match || old.is_compared)
            add_version(call, history, version, old);
        compares = compares && (level->is_transitive || !str_empty(question->group));
        version = state_version_before(subject, version->number, with_deleted);
    }
}

bool call_need_history(struct registry_call *call, const struct history_question *question)
{
    verify(call->draft && call->draft->parsed);
    if (call->history && !call->moment->may_decide)
        return true;

    struct call_history *history = mem_zalloc(sizeof *history);
    history->sources = registry_sources_new();
    history->searched = registry_sources_new();
    keep_question(history, question);
    collect(call, history, question);
    buf_put_u8(&history->identity, history->is_cut);
    sources_put_identity(history->sources, &history->identity);

    if (call->history && str_eq(buf_text(&history->identity), buf_text(&call->history->identity))) {
        call_free_history(history);
        return true;
    }

    call_free_history(call->history);
    call->history = history;
    return (!history->versions.count && !history->is_cut) || call_start_work(call, judge);
}
