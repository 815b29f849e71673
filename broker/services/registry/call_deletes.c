/* call_deletes.c - soft and permanent deletes of versions and subjects, and the delete of a context. */
#include "broker/services/registry/call_parts.h"

enum { STATUS_NO_CONTENT = 204 };

static bool fail_referenced(struct registry_call *call, int64_t number)
{
    return call_fail(
        call, CALL_REFERENCED,
        "One or more references exist to the schema {magic=1,keytype=SCHEMA,subject=" SUBJECT_FORMAT
        ",version=%d}.",
        SUBJECT_ARG(call->subject), (int)number);
}

bool call_is_referenced(const struct registry_call *call, const struct registry_version *version,
                        bool with_deleted)
{
    struct link_position at = {.target = state_position_of(version), .from = STATE_START};
    const struct registry_version *referrer;
    while ((referrer = state_next_referrer(call->state, &at)) && at.target.number == version->number)
        if (referrer != version && (with_deleted || !referrer->is_deleted))
            return true;
    return false;
}

/* References within the subject do not count, and neither do those to a version that it lacks. */
static bool check_subject_unreferenced(struct registry_call *call, const struct stored_subject *subject,
                                       bool is_permanent)
{
    struct link_position at = {.target = {call->subject, 0}, .from = STATE_START};
    const struct registry_version *referrer;
    while ((referrer = state_next_referrer(call->state, &at))) {
        bool counts = (is_permanent || !referrer->is_deleted) && state_stored(referrer)->subject != subject;
        if (counts && state_version(subject, at.target.number))
            return fail_referenced(call, at.target.number);
    }
    return true;
}

/* What a subject has besides its versions. false: not all of it fitted into the batch. */
static bool remove_remains(struct registry_call *call)
{
    return call_add_tombstone(call, (struct entry_key){ENTRY_DELETE_SUBJECT, call->subject, 0}) &&
           call_add_tombstone(call, (struct entry_key){ENTRY_CONFIG, call->subject, 0}) &&
           call_add_tombstone(call, (struct entry_key){ENTRY_MODE, call->subject, 0});
}

/*
 * The newest versions go first, since they may refer to older ones. After each part, what is left is a
 * soft-deleted subject, so a delete that was interrupted can be repeated.
 */
static void remove_subject(struct registry_call *call, const struct stored_subject *subject)
{
    call_keep_highest_id(call);

    const struct registry_version *version = state_version_before(subject, STATE_BEYOND, true);
    while (version &&
           call_add_tombstone(call, (struct entry_key){ENTRY_SCHEMA, call->subject, version->number}))
        version = state_version_before(subject, version->number, true);

    if (!version && remove_remains(call))
        call_append(call);
    else
        call_append_part(call);
}

static void put_numbers(struct buf *out, const struct stored_subject *subject, bool with_deleted)
{
    text_put(out, "[");
    for (const struct registry_version *version = state_version_after(subject, 0, with_deleted); version;
         version = state_version_after(subject, version->number, with_deleted)) {
        text_put_comma(out);
        buf_put_decimal(out, version->number);
    }
    text_put(out, "]");
}

static bool check_subject_delete(struct registry_call *call, const struct stored_subject *subject,
                                 bool is_permanent)
{
    if (!subject || !subject->versions)
        return call->is_continued || call_fail_subject(call);

    if (!is_permanent && !subject->live)
        return call_fail(call, CALL_SUBJECT_DELETED,
                         "Subject '" SUBJECT_FORMAT
                         "' was soft deleted.Set permanent=true to delete permanently",
                         SUBJECT_ARG(call->subject));
    if (!call_check_writable(call))
        return false;
    if (is_permanent && subject->live)
        return call_fail(call, CALL_SUBJECT_NOT_DELETED,
                         "Subject '" SUBJECT_FORMAT
                         "' was not deleted first before being permanently deleted",
                         SUBJECT_ARG(call->subject));
    return check_subject_unreferenced(call, subject, is_permanent);
}

void call_delete_subject(struct registry_call *call)
{
    if (!call_authorize(call, ACL_DELETE, call->named) || !call_enter_subject(call, ACL_DELETE))
        return;

    const struct stored_subject *subject = state_subject(call->state, call->subject);
    bool is_permanent = call_flag(call, "permanent");
    if (!check_subject_delete(call, subject, is_permanent) || !call_may_change(call))
        return;

    if (!call->is_continued)
        put_numbers(&call->response.body, subject, is_permanent);
    if (is_permanent) {
        remove_subject(call, subject);
        return;
    }

    /* It covers the versions that are deleted already, because it replaces the record that covers them. */
    call_add_entry(
        call, &(struct entry){.key = {ENTRY_DELETE_SUBJECT, call->subject, 0},
                              .deleted_up_to = state_version_before(subject, STATE_BEYOND, true)->number});
    call_append(call);
}

static bool check_version_delete(struct registry_call *call, const struct registry_version *version,
                                 bool is_permanent)
{
    if (!is_permanent && version->is_deleted)
        return call_fail(call, CALL_VERSION_DELETED,
                         "Subject '" SUBJECT_FORMAT
                         "' Version %d was soft deleted.Set permanent=true to delete permanently",
                         SUBJECT_ARG(call->subject), version->number);
    if (!call_check_writable(call))
        return false;
    if (call_is_referenced(call, version, is_permanent))
        return fail_referenced(call, version->number);
    if (is_permanent && !version->is_deleted)
        return call_fail(call, CALL_VERSION_NOT_DELETED,
                         "Subject '" SUBJECT_FORMAT
                         "' Version %d was not deleted first before being permanently deleted",
                         SUBJECT_ARG(call->subject), version->number);
    return true;
}

void call_delete_version(struct registry_call *call)
{
    int32_t number = 0;
    if (!call_authorize(call, ACL_DELETE, call->named) || !call_version_number(call, &number) ||
        !call_enter_subject(call, ACL_DELETE))
        return;

    /* Only the subject's config or mode can be left. */
    const struct stored_subject *subject = state_subject(call->state, call->subject);
    if (call->is_continued) {
        if (!(subject && subject->versions) && call_may_change(call))
            remove_subject(call, subject);
        return;
    }

    const struct registry_version *version = call_find_version(call, number, true);
    bool is_permanent = call_flag(call, "permanent");
    if (!version || !check_version_delete(call, version, is_permanent) || !call_may_change(call))
        return;

    struct entry entry = state_entry_of(version);
    buf_put_decimal(&call->response.body, version->number);
    if (!is_permanent) {
        entry.is_deleted = true;
        call_add_entry(call, &entry);
    } else if (state_version_after(subject, 0, true) == state_version_before(subject, STATE_BEYOND, true)) {
        remove_subject(call, subject);
        return;
    } else {
        call_keep_highest_id(call);
        call_add_tombstone(call, entry.key);
    }
    call_append(call);
}

void call_delete_context(struct registry_call *call)
{
    if (!call_authorize_cluster(call, ACL_ALTER_CONFIGS) || !call_need_current(call))
        return;

    const struct stored_context *context = state_context(call->state, call->context);
    if (!call->context.size) {
        call_fail(call, CALL_NOT_PERMITTED, "The default context cannot be deleted.");
        return;
    }
    if (context && context->ids.count) {
        call_fail(call, CALL_CONTEXT_NOT_EMPTY,
                  "The specified context '.%.*s' is not empty. Delete its subjects permanently first.",
                  STR_ARG(call->context));
        return;
    }

    call->response.status = STATUS_NO_CONTENT;
    if (context && context->has_record && call_may_change(call)) {
        call_add_tombstone(call, (struct entry_key){ENTRY_CONTEXT, call->named, 0});
        call_append(call);
    }
}
