/*
 * call_schemas.c - the calls that submit a schema: registering, looking up and checking compatibility.
 *
 * A registration is judged on the node that receives it. So a schema that is registered already, invalid or
 * incompatible is answered there, and only a new version needs the leader, which judges it again.
 */
#include "broker/services/registry/call.h"
#include "broker/services/registry/call_parts.h"
#include "broker/services/registry/state_ids.h"

#include "common/printable.h"

static bool read_number(struct registry_call *call, const char *name, int32_t *number)
{
    const struct doc *value = text_member(call->body, name);
    return !value || text_int32(value, -1, number) ||
           call_fail(call, CALL_INVALID_SCHEMA,
                     "Invalid schema, details: %s must be an integer from -1 to 2^31-1.", name);
}

static bool changes_tags(const struct doc *body)
{
    const struct doc *added = doc_get(body, "schemaTagsToAdd"),
                     *removed = doc_get(body, "schemaTagsToRemove");
    return (added && added->count) || (removed && removed->count) ||
           doc_is(doc_get(body, "propagateSchemaTags"), DOC_TRUE);
}

static bool check_contract_size(struct registry_call *call, struct call_contract contract)
{
    return (contract.metadata.size <= CONTRACT_SIZE_MAX && contract.rule_set.size <= CONTRACT_SIZE_MAX) ||
           call_fail(call, CALL_TOO_LARGE,
                     "Schema is too large: its metadata or its ruleSet has more than %d bytes.",
                     CONTRACT_SIZE_MAX);
}

static void read_submission(struct registry_call *call)
{
    struct call_submission *submission = &call->submission;
    const struct registry_schema *schema = &submission->schema;
    const char *fault = entry_read_schema(call->body, &call->arena, &submission->schema);
    submission->id = -1;

    if (fault)
        call_fail(call, CALL_INVALID_SCHEMA, "Invalid schema, details: %s.", fault);
    else if (schema->text.size > SCHEMA_TEXT_MAX)
        call_fail(call, CALL_TOO_LARGE, "Schema is too large: it has %d bytes, and the limit is %d.",
                  schema->text.size, SCHEMA_TEXT_MAX);
    else if (schema->reference_count > SCHEMA_REFERENCES_MAX)
        call_fail(call, CALL_INVALID_SCHEMA, "Invalid schema, details: it has more than %d references.",
                  SCHEMA_REFERENCES_MAX);
    else if (changes_tags(call->body))
        call_fail(call, CALL_NOT_PERMITTED,
                  "Changing the tags within a schema is not supported. Edit its text.");
    else if (check_contract_size(call, (struct call_contract){schema->metadata, schema->rule_set}) &&
             read_number(call, "id", &submission->id) && read_number(call, "version", &submission->version) &&
             (fault = contract_rules_fault(schema->rule_set)))
        call_fail(call, CALL_INVALID_RULES, "Invalid ruleSet: %s.", fault);
}

/* What all three calls derive from the body and from the state, in each step. */
struct attempt {
    struct arena arena;
    const struct stored_subject *subject; /* Or NULL. */
    struct settings config;
    bool normalizes;
    enum schema_origin origin;
    struct history_question question;
};

static struct str merge_part(struct attempt *attempt, enum contract_part part, struct str own)
{
    const struct str *values = attempt->config.values;
    bool is_metadata = part == CONTRACT_METADATA;
    struct str lower = values[is_metadata ? SETTING_DEFAULT_METADATA : SETTING_DEFAULT_RULES];
    struct str upper = values[is_metadata ? SETTING_OVERRIDE_METADATA : SETTING_OVERRIDE_RULES];
    return contract_merge(part, contract_merge(part, lower, own, &attempt->arena), upper, &attempt->arena);
}

/* What a submission leaves out comes from the latest version, and the config adds defaults and overrides. */
static void merge_contract(const struct registry_call *call, struct attempt *attempt)
{
    struct history_question *question = &attempt->question;
    struct call_contract own = {call->submission.schema.metadata, call->submission.schema.rule_set};
    question->given = question->merged = own;
    if (call->handler == call_register && state_mode_in_scope(call->state, call->subject) == SUBJECT_IMPORT)
        return;

    const struct registry_version *latest = state_version_before(attempt->subject, STATE_BEYOND, false);
    if (latest && own.metadata.size < 0)
        own.metadata = contract_with_version(latest->schema->metadata, 0, &attempt->arena);
    if (latest && own.rule_set.size < 0)
        own.rule_set = latest->schema->rule_set;
    question->merged.metadata = merge_part(attempt, CONTRACT_METADATA, own.metadata);
    question->merged.rule_set = merge_part(attempt, CONTRACT_RULES, own.rule_set);

    /* A version that lacks the defaults and overrides is not the one that is being registered. */
    for (enum setting i = SETTING_DEFAULT_METADATA; call->handler == call_register && i < SETTING_COUNT; i++)
        if (attempt->config.values[i].size >= 0)
            question->given = question->merged;
}

static bool begin_attempt(struct registry_call *call, enum acl_operation operation, struct attempt *attempt)
{
    if (!call_authorize(call, operation, call->named) || !call_read_body(call, read_submission) ||
        !call_enter_subject(call, operation))
        return false;

    const struct registry_schema *schema = &call->submission.schema;
    for (size_t i = 0; i < schema->reference_count; i++)
        if (!call_authorize(call, ACL_DESCRIBE,
                            subject_within(call->subject.context, schema->references[i].subject)))
            return false;

    if (call->handler == call_look_up)
        call_search_contexts(call);
    attempt->subject = state_subject(call->state, call->subject);
    attempt->config = state_config_in_scope(call->state, call->subject, call->moment->default_level);

    const struct str *values = attempt->config.values;
    bool is_new = call->handler != call_look_up && call->submission.id < 0;
    attempt->normalizes = call_flag(call, "normalize") || str_is(values[SETTING_NORMALIZE], "true");
    attempt->origin =
        is_new && !str_is(values[SETTING_VALIDATE_NEW_SCHEMAS], "false") ? SCHEMA_NEW : SCHEMA_STORED;
    attempt->question.group = values[SETTING_GROUP];
    attempt->question.is_lenient = str_is(values[SETTING_POLICY], "LENIENT");
    merge_contract(call, attempt);
    return true;
}

static bool fail_draft(struct registry_call *call)
{
    return call_fail(call, CALL_INVALID_SCHEMA, "%s", call_draft_refusal(call).data);
}

/* Of the versions with this content in the subject, the newest that may match. A live one is preferred. */
static const struct registry_version *find_content(const struct registry_call *call,
                                                   const struct attempt *attempt,
                                                   struct registry_schema schema,
                                                   struct call_contract contract)
{
    schema.metadata = contract.metadata;
    schema.rule_set = contract.rule_set;
    entry_set_guid(&schema);

    struct state_holders holders = state_guid_holders(call->state, schema.guid);
    const struct registry_version *found = NULL;
    for (const struct registry_version *holder =
             state_holder_within(holders, (struct state_position){call->subject, 0});
         holder; holder = state_holder_within(holders, state_position_of(holder))) {
        bool is_better = !found || found->is_deleted || !holder->is_deleted;
        bool is_equal =
            (found && found->schema == holder->schema) || entry_same_content(holder->schema, &schema);
        if (is_better && is_equal && attempt->question.may_match(call, holder))
            found = holder;
    }
    return found;
}

static const struct registry_version *find_exact(const struct registry_call *call,
                                                 const struct attempt *attempt,
                                                 const struct registry_schema *schema)
{
    struct call_contract given = attempt->question.given, merged = attempt->question.merged;
    const struct registry_version *found = find_content(call, attempt, *schema, given);
    if (found || (str_eq(given.metadata, merged.metadata) && str_eq(given.rule_set, merged.rule_set)))
        return found;
    return find_content(call, attempt, *schema, merged);
}

/* Sets `*found` to the version that equals the submission, or to NULL. In that case there is a history. */
static bool find_submission(struct registry_call *call, const struct attempt *attempt,
                            const struct registry_version **found)
{
    /* A client that sends the stored text needs no job. */
    bool is_plain = !call->draft && !attempt->normalizes;
    *found = is_plain ? find_exact(call, attempt, &call->submission.schema) : NULL;
    if (*found)
        return true;

    if (!call_need_draft(call, attempt->origin, attempt->normalizes))
        return false;
    if (!call->draft->parsed)
        return fail_draft(call);

    *found = find_exact(call, attempt, &call->draft->schema);
    if (*found)
        return true;
    if (!call_need_history(call, &attempt->question))
        return false;

    const struct old_version *match = call->history->match;
    const struct registry_version *version = match ? state_version(attempt->subject, match->number) : NULL;
    if (version && version->schema == match->schema && attempt->question.may_match(call, version))
        *found = version;
    return true;
}

/* ---- Looking up ---- */

static bool may_be_looked_up(const struct registry_call *call, const struct registry_version *version)
{
    return !version->is_deleted || call_flag(call, "deleted");
}

static void look_up(struct registry_call *call, struct attempt *attempt)
{
    const struct registry_version *found = NULL;
    if (!state_version_after(attempt->subject, 0, call_flag(call, "deleted"))) {
        call_fail_subject(call);
        return;
    }

    attempt->question.may_match = may_be_looked_up;
    if (!find_submission(call, attempt, &found))
        return;

    if (found)
        call_show(call, found, VIEW_VERSION);
    else
        call_fail(call, CALL_NO_SCHEMA, "Schema not found");
}

void call_look_up(struct registry_call *call)
{
    struct attempt attempt = {0};
    if (begin_attempt(call, ACL_DESCRIBE, &attempt))
        look_up(call, &attempt);
    arena_free(&attempt.arena);
}

/* ---- Registering ---- */

static bool may_be_registered(const struct registry_call *call, const struct registry_version *version)
{
    const struct call_submission *submission = &call->submission;
    if (version->is_deleted || (submission->id >= 0 && submission->id != version->id))
        return false;
    if (submission->version == -1)
        return !state_version_after(state_stored(version)->subject, version->number, false);
    return !submission->version || submission->version == version->number;
}

static bool check_mode(struct registry_call *call)
{
    bool imports = state_mode_in_scope(call->state, call->subject) == SUBJECT_IMPORT;
    if (!call_check_writable(call))
        return false;
    if (imports != (call->submission.id >= 0))
        return call_fail(
            call, CALL_NOT_PERMITTED, "Subject " SUBJECT_FORMAT " is not in %s", SUBJECT_ARG(call->subject),
            imports ? "read-write mode. An import needs an id." : "import mode, so it takes no id.");
    return !imports || call_authorize_cluster(call, ACL_ALTER_CONFIGS);
}

static bool check_verdict(struct registry_call *call)
{
    const struct call_history *history = call->history;
    if (call->draft->why.size)
        return fail_draft(call);
    if (history->error)
        return call_fail(call, history->error, "%.*s", STR_ARG(buf_text(&history->why)));
    if (!history->messages.size)
        return true;

    struct buf details = {0};
    for (struct str rest = buf_text(&history->messages); rest.size;) {
        buf_put_str(&details, text_take_until(&rest, '\0'));
        text_put(&details, rest.size ? ", " : "");
    }
    call_fail(call, CALL_INCOMPATIBLE,
              "Schema being registered is incompatible with an earlier schema for subject \"" SUBJECT_FORMAT
              "\", details: [%.*s]",
              SUBJECT_ARG(call->subject), STR_ARG(buf_text(&details)));
    buf_free(&details);
    return false;
}

static bool choose_version(struct registry_call *call, const struct attempt *attempt, struct entry *entry)
{
    const struct call_submission *submission = &call->submission;
    const struct registry_version *last = state_version_before(attempt->subject, STATE_BEYOND, true);
    if (submission->id >= 0 && submission->version > 0) {
        const struct registry_version *old = state_version(attempt->subject, submission->version);
        entry->key.version = submission->version;
        return !old || (old->is_deleted && old->id == submission->id) ||
               call_fail(call, CALL_NOT_PERMITTED,
                         "Version %d of the subject exists with the id %d. Delete it permanently first.",
                         old->number, old->id);
    }

    if (last && last->number == INT32_MAX)
        return call_fail(call, CALL_NOT_PERMITTED, "The subject has reached the highest version, 2^31-1.");
    entry->key.version = last ? last->number + 1 : 1;
    return submission->version <= 0 || submission->version == entry->key.version ||
           call_fail(
               call, CALL_INVALID_SCHEMA,
               "Invalid schema, details: Version is not one more than previous version. The next is %d.",
               entry->key.version);
}

static bool names_version(struct attempt *attempt, struct str metadata)
{
    return contract_property(metadata, STR(CONTRACT_VERSION), &attempt->arena).size >= 0;
}

static bool choose_contract(struct registry_call *call, struct attempt *attempt, struct entry *entry)
{
    const struct call_submission *submission = &call->submission;
    const struct registry_version *latest = state_version_before(attempt->subject, STATE_BEYOND, false);
    struct call_contract contract = attempt->question.merged;

    bool inherits_version =
        latest && submission->schema.metadata.size < 0 && names_version(attempt, latest->schema->metadata);
    if (submission->id < 0 &&
        (submission->version || inherits_version || names_version(attempt, contract.metadata)))
        contract.metadata = contract_with_version(contract.metadata, entry->key.version, &attempt->arena);

    entry->schema.metadata = contract.metadata;
    entry->schema.rule_set = contract.rule_set;
    entry_set_guid(&entry->schema);
    return check_contract_size(call, contract);
}

/* An imported id may have this content already, perhaps in the very text that was sent. */
static bool take_given_id(struct registry_call *call, struct entry *entry)
{
    entry->id = call->submission.id;
    const struct registry_version *holder =
        state_holder_after(state_id_holders(call->state, call->subject.context, entry->id), STATE_START);
    if (!holder)
        return true;

    struct registry_schema printed = entry->schema;
    if (call->draft->normalizes && references_are_same_set(holder->schema, &printed)) {
        printed.references = holder->schema->references;
        printed.reference_count = holder->schema->reference_count;
    }

    struct registry_schema as_sent = printed;
    as_sent.text = call->submission.schema.text;
    if (!entry_same_content(holder->schema, &printed) && !entry_same_content(holder->schema, &as_sent))
        return call_fail(call, CALL_NOT_PERMITTED, "Overwrite new schema with id %d is not permitted.",
                         entry->id);

    entry->schema = *holder->schema;
    return true;
}

static bool choose_id(struct registry_call *call, struct entry *entry)
{
    const struct stored_guid *guid = map_get(&call->state->guids, entry->schema.guid, SCHEMA_GUID_SIZE);
    for (const struct stored_schema *other = guid ? guid->schemas : NULL; other; other = other->next)
        if (other->schema.type == entry->schema.type && !entry_same_content(&other->schema, &entry->schema))
            return call_fail(
                call, CALL_NOT_PERMITTED,
                "Another schema has the GUID that this one would get. Change its text or metadata.");
    if (call->submission.id >= 0)
        return take_given_id(call, entry);

    /* Equal content has one id in a context. Within one GUID, only the type can differ. */
    struct state_holders holders = state_guid_holders(call->state, entry->schema.guid);
    const struct registry_version *holder =
        state_holder_after(holders, (struct state_position){{call->subject.context, STR("")}, 0});
    for (; holder && str_eq(state_name_of(holder).context, call->subject.context);
         holder = state_holder_after(holders, state_position_of(holder))) {
        if (holder->schema->type == entry->schema.type) {
            entry->id = holder->id;
            return true;
        }
    }

    if (!call_may_take_id(call))
        return false;

    int32_t last_id = registry_state_last_id(call->state, call->subject.context);
    if (last_id == INT32_MAX)
        return call_fail(call, CALL_NOT_PERMITTED, "The context has reached the highest id, 2^31-1.");
    entry->id = last_id + 1;
    return true;
}

static bool check_place(struct registry_call *call, const struct attempt *attempt)
{
    if (!(attempt->subject && attempt->subject->versions) && !call_check_name(call, call->subject))
        return false;
    if (!state_context(call->state, call->subject.context) && call->subject.context.size &&
        call->state->context_count >= CALL_CONTEXTS_MAX)
        return call_fail(call, CALL_TOO_LARGE, "The registry has reached its limit of %d contexts.",
                         CALL_CONTEXTS_MAX);
    return call_check_room(call);
}

/* A schema that returns after a soft delete replaces its earlier versions, as on Confluent. */
static void remove_earlier(struct registry_call *call, const struct entry *entry)
{
    struct state_holders holders = state_id_holders(call->state, call->subject.context, entry->id);
    const struct registry_version *old =
        state_holder_within(holders, (struct state_position){call->subject, 0});
    for (; old && old->number < entry->key.version;
         old = state_holder_within(holders, state_position_of(old)))
        if (old->is_deleted && !call_is_referenced(call, old, true) &&
            !call_add_tombstone(call, (struct entry_key){ENTRY_SCHEMA, call->subject, old->number}))
            return;
}

static void add_version(struct registry_call *call, struct attempt *attempt)
{
    struct entry entry = {.key = {ENTRY_SCHEMA, call->subject, 0}, .schema = call->draft->schema};
    if (!check_place(call, attempt) || !choose_version(call, attempt, &entry) ||
        !choose_contract(call, attempt, &entry) || !choose_id(call, &entry) ||
        !call_check_size(call, &entry) || !call_may_change(call))
        return;

    struct entry context = {.key = {ENTRY_CONTEXT, {call->subject.context, STR("")}, 0}};
    if (call->subject.context.size && !state_has(call->state, &context.key))
        call_add_entry(call, &context);
    call->batch.has_change = false;
    call_add_entry(call, &entry);
    remove_earlier(call, &entry);

    struct str subject = arena_printf(&attempt->arena, SUBJECT_FORMAT, SUBJECT_ARG(call->subject));
    call_put_version(call,
                     &(struct registry_version){subject, entry.key.version, entry.id, false, &entry.schema},
                     VIEW_REGISTERED);
    call_append(call);
}

static void register_schema(struct registry_call *call, struct attempt *attempt)
{
    const struct registry_version *found = NULL;
    attempt->question.may_match = may_be_registered;
    if (call->submission.id < 0 && state_mode_in_scope(call->state, call->subject) == SUBJECT_READWRITE)
        attempt->question.level = settings_level(attempt->config.values[SETTING_LEVEL]);
    if (!find_submission(call, attempt, &found))
        return;

    if (found) {
        call->change = NULL;
        call_put_version(call, found, VIEW_REGISTERED);
    } else if (check_mode(call) && check_verdict(call)) {
        add_version(call, attempt);
    }
}

void call_register(struct registry_call *call)
{
    struct attempt attempt = {0};
    if (begin_attempt(call, ACL_WRITE, &attempt))
        register_schema(call, &attempt);
    arena_free(&attempt.arena);
}

/* ---- Checking compatibility ---- */

static void put_verdict(struct registry_call *call, struct str messages)
{
    struct buf *out = &call->response.body;
    text_put(out, "{");
    text_put_json(out, "is_compatible", messages.size ? STR("false") : STR("true"));
    if (call_flag(call, "verbose")) {
        text_put_json(out, "messages", STR("["));
        while (messages.size) {
            text_put_comma(out);
            printable_put_json(out, text_take_until(&messages, '\0'));
        }
        text_put(out, "]");
    }
    text_put(out, "}");
}

static void check_compatibility(struct registry_call *call, struct attempt *attempt)
{
    attempt->question.level = settings_level(attempt->config.values[SETTING_LEVEL]);
    if (!call_need_draft(call, attempt->origin, attempt->normalizes))
        return;

    if (call->draft->why.size) {
        if (call_flag(call, "verbose"))
            put_verdict(call, call_draft_refusal(call));
        else
            fail_draft(call);
        return;
    }
    if (!call_need_history(call, &attempt->question))
        return;

    const struct call_history *history = call->history;
    if (history->error)
        call_fail(call, history->error, "%.*s", STR_ARG(buf_text(&history->why)));
    else
        put_verdict(call, buf_text(&history->messages));
}

void call_check_subject(struct registry_call *call)
{
    struct attempt attempt = {0};
    if (begin_attempt(call, ACL_DESCRIBE, &attempt))
        check_compatibility(call, &attempt);
    arena_free(&attempt.arena);
}

/* Anything is compatible with the latest version of a subject that has none. */
void call_check_version(struct registry_call *call)
{
    struct attempt attempt = {0};
    int32_t number = 0;
    if (call_version_number(call, &number) && begin_attempt(call, ACL_DESCRIBE, &attempt)) {
        const struct registry_version *version =
            number == -1 ? state_version_before(attempt.subject, STATE_BEYOND, false)
                         : state_version(attempt.subject, number);
        attempt.question.only = version;
        if (number == -1 || (version && !version->is_deleted))
            check_compatibility(call, &attempt);
        else
            call_fail(call, CALL_NO_VERSION, "Version %d not found.", number);
    }
    arena_free(&attempt.arena);
}
