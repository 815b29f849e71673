/*
 * call_lists.c - the calls that respond with a list, of which the caller sees only what it may read.
 *
 * A long list takes several steps. Each continues after the position that the last one reached, so an entry
 * that exists throughout is listed exactly once.
 */
#include "broker/services/registry/call_parts.h"

#include "common/sort.h"

static void keep_position(struct registry_call *call)
{
    struct subject_name *subject = &call->list.at.subject;
    subject->context = arena_str(&call->arena, subject->context);
    subject->name = arena_str(&call->arena, subject->name);
}

bool call_may_go_on(struct registry_call *call)
{
    if (call->response.body.size > REGISTRY_RESPONSE_MAX - 1)
        return call_fail(
            call, CALL_TOO_LARGE,
            "The list would have more than %d bytes. Ask for a part of it with offset and limit.",
            REGISTRY_RESPONSE_MAX);
    if (++call->effort < CALL_EFFORT_MAX)
        return true;

    keep_position(call);
    return call_start_work(call, NULL);
}

static bool read_bound(struct registry_call *call, const char *name, int64_t *bound)
{
    int32_t number = 0;
    struct str text = call_parameter(call, name);
    if (!str_empty(text) && !call_parse_int32(text, &number))
        return call_fail(call, CALL_BAD_REQUEST, "The parameter %s must be an integer.", name);

    if (number > 0)
        *bound = number;
    return true;
}

/* Only the first step that gets here begins the list, at `start`. */
static bool begin_list(struct registry_call *call, struct state_position start)
{
    struct call_list *list = &call->list;
    if (!call_need_current(call))
        return false;
    if (list->is_begun)
        return true;

    list->is_begun = true;
    list->at = start;
    list->left = INT64_MAX;
    text_put(&call->response.body, "[");
    return read_bound(call, "offset", &list->skip) && read_bound(call, "limit", &list->left);
}

/* Counts an entry against offset and limit. true: the caller writes it. */
static bool begin_entry(struct registry_call *call)
{
    if (call->list.skip > 0) {
        call->list.skip--;
        return false;
    }

    call->list.left--;
    text_put_comma(&call->response.body);
    return true;
}

static void end_list(struct registry_call *call)
{
    text_put(&call->response.body, "]");
}

/* `deletedOnly` wins over `deleted`. */
static bool is_listed(const struct registry_call *call, bool is_deleted)
{
    if (call_flag(call, "deletedOnly"))
        return is_deleted;
    return !is_deleted || call_flag(call, "deleted");
}

static bool lists_deleted(const struct registry_call *call)
{
    return is_listed(call, true);
}

struct subject_prefix {
    struct subject_name start;
    bool is_in_any_context;
};

/* ":*:" stands for all contexts. */
static struct subject_prefix read_prefix(const struct registry_call *call, struct str fallback)
{
    struct str text = call_parameter(call, "subjectPrefix");
    if (text.size < 0 && !call->has_context)
        text = fallback;

    if (text_begins_with(text, STR(":*:")))
        return (struct subject_prefix){{STR(""), text_skip(text, 3)}, true};
    return (struct subject_prefix){subject_within(call->context, text), false};
}

static bool has_prefix(const struct subject_prefix *prefix, struct subject_name name)
{
    return (prefix->is_in_any_context || str_eq(name.context, prefix->start.context)) &&
           text_begins_with(name.name, prefix->start.name);
}

/* NULL: no subject from this one on has the prefix. */
static const struct stored_subject *within(const struct subject_prefix *prefix,
                                           const struct stored_subject *subject)
{
    return subject && (prefix->is_in_any_context || has_prefix(prefix, subject->name)) ? subject : NULL;
}

void call_list_subjects(struct registry_call *call)
{
    struct subject_prefix prefix = read_prefix(call, STR(":*:"));
    if (!begin_list(call, (struct state_position){prefix.start, 0}))
        return;

    const struct stored_subject *subject;
    while (call->list.left && (subject = within(&prefix, state_subject_from(call->state, call->list.at)))) {
        if (subject->versions && has_prefix(&prefix, subject->name) && is_listed(call, !subject->live) &&
            call_may_read(call, subject->name) && begin_entry(call))
            doc_print_string((struct str){subject->text, subject->size}, &call->response.body);

        call->list.at = (struct state_position){subject->name, STATE_BEYOND};
        if (!call_may_go_on(call))
            return;
    }
    end_list(call);
}

void call_list_versions(struct registry_call *call)
{
    if (!call_authorize(call, ACL_DESCRIBE, call->named) || !call_enter_subject(call, ACL_DESCRIBE))
        return;

    const struct stored_subject *subject = state_subject(call->state, call->subject);
    if (!state_version_after(subject, 0, lists_deleted(call))) {
        call_fail_subject(call);
        return;
    }
    if (!begin_list(call, STATE_START))
        return;

    /* `deletedAsNegative` lists all versions, whatever `deleted` and `deletedOnly` say. */
    bool negates = call_flag(call, "deletedAsNegative"), with_deleted = negates || lists_deleted(call);
    const struct registry_version *version;
    while (call->list.left && (version = state_version_after(subject, call->list.at.number, with_deleted))) {
        bool is_negative = version->is_deleted && negates;
        if ((negates || is_listed(call, version->is_deleted)) && begin_entry(call))
            buf_put_decimal(&call->response.body, is_negative ? -version->number : version->number);

        call->list.at.number = version->number;
        if (!call_may_go_on(call))
            return;
    }
    end_list(call);
}

/* The next version of a subject for /schemas, after the list's position. */
static const struct registry_version *next_schema(const struct registry_call *call,
                                                  const struct stored_subject *subject)
{
    int64_t after = subject_cmp(subject->name, call->list.at.subject) ? 0 : call->list.at.number;
    if (!call_flag(call, "latestOnly"))
        return state_version_after(subject, after, call_flag(call, "deleted"));
    return after ? NULL : state_version_before(subject, STATE_BEYOND, call_flag(call, "deleted"));
}

static void put_schema(struct registry_call *call, const struct registry_version *version)
{
    struct str rule_type = call_parameter(call, "ruleType");
    if (!str_empty(rule_type)) {
        call->effort += text_size(version->schema->rule_set) / 16;
        if (!contract_has_rule_type(version->schema->rule_set, rule_type))
            return;
    }

    size_t before = call->response.body.size;
    if (begin_entry(call))
        call_put_version(call, version, VIEW_VERSION);
    call->effort += (call->response.body.size - before) / CALL_BYTES_PER_EFFORT;
}

void call_list_schemas(struct registry_call *call)
{
    struct subject_prefix prefix = read_prefix(call, STR(""));
    struct state_position *at = &call->list.at;
    if (!begin_list(call, (struct state_position){prefix.start, 0}))
        return;

    while (call->list.left) {
        struct state_position from = {at->subject, at->number == STATE_BEYOND};
        const struct stored_subject *subject = within(&prefix, state_subject_from(call->state, from));
        if (!subject)
            break;

        const struct registry_version *version = next_schema(call, subject);
        bool is_shown = version && has_prefix(&prefix, subject->name) && call_may_read(call, subject->name);
        if (is_shown)
            put_schema(call, version);

        *at = (struct state_position){subject->name, is_shown ? version->number : STATE_BEYOND};
        if (!call_may_go_on(call))
            return;
    }
    end_list(call);
}

static void put_context(struct registry_call *call, struct str context)
{
    struct buf name = {0};
    text_put(&name, ".");
    buf_put_str(&name, context);

    struct str prefix = call_parameter(call, "contextPrefix");
    if ((prefix.size < 0 || text_begins_with(buf_text(&name), prefix)) && begin_entry(call))
        doc_print_string(buf_text(&name), &call->response.body);
    buf_free(&name);
}

/* A context shows if the caller may read one of its subjects, or the cluster's configs. */
void call_list_contexts(struct registry_call *call)
{
    struct state_position *at = &call->list.at;
    bool is_first_step = !call->list.is_begun;
    if (!begin_list(call, (struct state_position){STATE_START.subject, STATE_BEYOND}))
        return;
    if (is_first_step)
        put_context(call, STR(""));

    /* The position's number is STATE_BEYOND after a whole context, and 1 after one of its subjects. */
    while (call->list.left) {
        const struct stored_context *context = at->number == STATE_BEYOND
                                                   ? state_context_after(call->state, at->subject.context)
                                                   : state_context(call->state, at->subject.context);
        if (!context)
            break;
        if (at->number == STATE_BEYOND)
            *at = (struct state_position){{context->name, STR("")}, 0};

        const struct stored_subject *subject = state_subject_from(call->state, *at);
        subject = subject && str_eq(subject->name.context, context->name) ? subject : NULL;
        bool is_shown =
            (!at->number && (context->has_record || context->ids.count) && call_may_read_cluster(call)) ||
            (subject && subject->versions && call_may_read(call, subject->name));
        if (is_shown)
            put_context(call, context->name);

        if (subject && !is_shown)
            *at = (struct state_position){subject->name, 1};
        else
            at->number = STATE_BEYOND;
        if (!call_may_go_on(call))
            return;
    }
    end_list(call);
}

static void put_holder(struct buf *out, const struct registry_version *holder, bool with_version)
{
    if (!with_version) {
        doc_print_string(holder->subject, out);
        return;
    }

    text_put(out, "{");
    text_put_string(out, "subject", holder->subject);
    text_put_number(out, "version", holder->number);
    text_put(out, "}");
}

static void list_holders(struct registry_call *call, bool with_versions)
{
    struct call_list *list = &call->list;
    if (!call_need_current(call))
        return;

    if (!list->is_begun) {
        const struct registry_version *found = call_find_id(call);
        if (!found || !begin_list(call, (struct state_position){{state_name_of(found).context, STR("")}, 0}))
            return;
        vec_push(&list->ids, found->id);
    }

    struct state_holders holders =
        state_id_holders(call->state, list->at.subject.context, list->ids.items[0]);
    const struct registry_version *holder;
    while (list->left && (holder = state_holder_after(holders, list->at))) {
        bool is_shown = is_listed(call, holder->is_deleted) && call_may_read(call, state_name_of(holder));
        if (is_shown && begin_entry(call))
            put_holder(&call->response.body, holder, with_versions);

        list->at = state_position_of(holder);
        if (is_shown && !with_versions)
            list->at.number = STATE_BEYOND;
        if (!call_may_go_on(call))
            return;
    }
    end_list(call);
}

void call_list_id_subjects(struct registry_call *call)
{
    list_holders(call, false);
}

void call_list_id_versions(struct registry_call *call)
{
    list_holders(call, true);
}

static void put_ids(struct registry_call *call)
{
    struct call_list *list = &call->list;
    sort_array(&list->ids, sort_by_int32);
    for (size_t i = 0; list->left && i < list->ids.count; i++)
        if ((!i || list->ids.items[i] != list->ids.items[i - 1]) && begin_entry(call))
            buf_put_decimal(&call->response.body, list->ids.items[i]);

    end_list(call);
    call->is_answered = true;
}

void call_list_referrers(struct registry_call *call)
{
    int32_t number = 0;
    if (!call_authorize(call, ACL_DESCRIBE, call->named) || !call_version_number(call, &number) ||
        !call_enter_subject(call, ACL_DESCRIBE))
        return;

    const struct registry_version *version = call_find_version(call, number, true), *referrer;
    if (!version || !begin_list(call, STATE_START))
        return;

    struct link_position at = {state_position_of(version), call->list.at, PTRDIFF_MAX};
    while ((referrer = state_next_referrer(call->state, &at)) && at.target.number == version->number) {
        if (is_listed(call, referrer->is_deleted) && call_may_read(call, at.from.subject))
            vec_push(&call->list.ids, referrer->id);

        call->list.at = at.from;
        if (!call_may_go_on(call))
            return;
    }

    if (call->list.ids.count > CALL_EFFORT_MAX)
        call_start_work(call, put_ids);
    else
        put_ids(call);
}

/* Writes the ids that were collected in the context of the list's position. */
static void put_context_ids(struct registry_call *call)
{
    struct call_list *list = &call->list;
    struct buf *out = &call->response.body;
    if (!list->ids.count)
        return;

    struct str context = arena_printf(&call->arena, ".%.*s", STR_ARG(list->at.subject.context));
    sort_array(&list->ids, sort_by_int32);
    for (size_t i = 0; list->left && i < list->ids.count; i++) {
        if ((i && list->ids.items[i] == list->ids.items[i - 1]) || !begin_entry(call))
            continue;

        text_put(out, "{");
        text_put_string(out, "context", context);
        text_put_number(out, "id", list->ids.items[i]);
        text_put(out, "}");
    }
    list->ids.count = 0;
}

/* As on Confluent, an unknown GUID gives an empty list. */
void call_list_guid_ids(struct registry_call *call)
{
    struct call_list *list = &call->list;
    if (!begin_list(call, STATE_START))
        return;

    uint8_t guid[SCHEMA_GUID_SIZE] = {0};
    struct state_holders holders = {0};
    if (call_parse_guid(call->segment, guid))
        holders = state_guid_holders(call->state, guid);

    const struct registry_version *holder;
    while ((holder = state_holder_after(holders, list->at))) {
        if (!str_eq(state_name_of(holder).context, list->at.subject.context))
            put_context_ids(call);

        bool is_repeat = list->ids.count && list->ids.items[list->ids.count - 1] == holder->id;
        if (!is_repeat && call_may_read(call, state_name_of(holder)))
            vec_push(&list->ids, holder->id);

        list->at = state_position_of(holder);
        if (!call_may_go_on(call))
            return;
    }

    put_context_ids(call);
    end_list(call);
}

static void put_summary(struct registry_call *call, const struct registry_version *version)
{
    struct buf *out = &call->response.body;
    text_put(out, "{");
    text_put_string(out, "subject", version->subject);
    text_put_number(out, "version", version->number);
    text_put_number(out, "id", version->id);
    text_put_string(out, "schemaType", str_of(schema_type_name(version->schema->type)));
    text_put(out, "}");
}

/* The latest version of each subject in the path's context, or else in all. `after` ended the page before. */
void call_summarize_subjects(struct registry_call *call)
{
    struct str after = call_parameter(call, "after");
    struct subject_prefix prefix = {{call->context, STR("")}, !call->has_context};
    struct state_position start = {prefix.start, 0};
    if (after.size >= 0 && subject_cmp(subject_within(call->context, after), prefix.start) >= 0)
        start = (struct state_position){subject_within(call->context, after), STATE_BEYOND};
    if (!begin_list(call, start))
        return;

    const struct stored_subject *subject;
    while (call->list.left && (subject = within(&prefix, state_subject_from(call->state, call->list.at)))) {
        if (subject->live && call_may_read(call, subject->name) && begin_entry(call))
            put_summary(call, state_version_before(subject, STATE_BEYOND, false));

        call->list.at = (struct state_position){subject->name, STATE_BEYOND};
        if (!call_may_go_on(call))
            return;
    }
    end_list(call);
}

/* `after` is the last version of the page before. */
void call_summarize_versions(struct registry_call *call)
{
    struct state_position start = STATE_START;
    if (!call_authorize(call, ACL_DESCRIBE, call->named) || !read_bound(call, "after", &start.number) ||
        !call_enter_subject(call, ACL_DESCRIBE))
        return;

    const struct stored_subject *subject = state_subject(call->state, call->subject);
    if (!state_version_after(subject, 0, false)) {
        call_fail_subject(call);
        return;
    }
    if (!begin_list(call, start))
        return;

    const struct registry_version *version;
    while (call->list.left && (version = state_version_after(subject, call->list.at.number, false))) {
        if (begin_entry(call))
            put_summary(call, version);

        call->list.at.number = version->number;
        if (!call_may_go_on(call))
            return;
    }
    end_list(call);
}
