/* call_settings.c - the routes /config and /mode, for a subject, a context or the whole registry. */
#include "broker/services/registry/call_parts.h"

#include "common/utf8.h"

#define LEVEL_IN_PUT "compatibility"

static bool is_subject(const struct registry_call *call)
{
    return call->named.name.size > 0;
}

/* These two always have a config and a mode, if only the default. */
static bool is_top_level(const struct registry_call *call)
{
    struct str context = call->named.context;
    return !is_subject(call) && (!context.size || str_is(context, SUBJECT_GLOBAL_CONTEXT));
}

static bool authorize_read(struct registry_call *call)
{
    if (is_subject(call))
        return call_authorize(call, ACL_DESCRIBE, call->named);
    return call_authorize_cluster(call, ACL_DESCRIBE_CONFIGS);
}

static bool authorize_change(struct registry_call *call)
{
    if (is_subject(call))
        return call_authorize(call, ACL_ALTER_CONFIGS, call->named);
    return call_authorize_cluster(call, ACL_ALTER_CONFIGS);
}

bool call_check_name(struct registry_call *call, struct subject_name subject)
{
    const char *fault = subject_fault(subject);
    subject.context = utf8_front(subject.context, SUBJECT_SIZE_MAX);
    subject.name = utf8_front(subject.name, SUBJECT_SIZE_MAX);
    return !fault || call_fail(call, CALL_INVALID_SUBJECT,
                               "The specified subject '" SUBJECT_FORMAT "' is not valid: %s.",
                               SUBJECT_ARG(subject), fault);
}

/* What is stored already may always be changed. */
static bool check_scope(struct registry_call *call)
{
    return state_scope(call->state, call->named) ||
           (call_check_name(call, call->named) && (is_top_level(call) || call_check_room(call)));
}

static const struct settings *own_config(const struct registry_call *call)
{
    const struct stored_scope *scope = state_scope(call->state, call->named);
    return scope ? scope->config : NULL;
}

static void put_config(struct registry_call *call, const struct settings *config, const char *level_name)
{
    text_put(&call->response.body, "{");
    settings_put(&call->response.body, config, level_name);
    text_put(&call->response.body, "}");
}

/* Clients expect a level in each config, so one without it shows the level that applies. */
static void put_own_config(struct registry_call *call)
{
    struct settings config = own_config(call) ? *own_config(call) : settings_empty();
    config.values[SETTING_LEVEL] =
        state_config_in_scope(call->state, call->named, call->moment->default_level).values[SETTING_LEVEL];
    put_config(call, &config, settings_name(SETTING_LEVEL));
}

void call_get_config(struct registry_call *call)
{
    if (!authorize_read(call) || !call_need_current(call))
        return;

    if (call_flag(call, "defaultToGlobal")) {
        struct settings config = state_config_in_scope(call->state, call->named, call->moment->default_level);
        put_config(call, &config, settings_name(SETTING_LEVEL));
    } else if (own_config(call) || is_top_level(call)) {
        put_own_config(call);
    } else {
        call_fail(call, CALL_NO_CONFIG,
                  "Subject '" SUBJECT_FORMAT "' does not have subject-level compatibility configured",
                  SUBJECT_ARG(call->named));
    }
}

/* Why Cairn does not take a value that is well-formed, or NULL. */
static const char *setting_fault(const struct registry_call *call, enum setting setting, struct str value)
{
    if (value.size > (setting >= SETTING_DEFAULT_METADATA ? CONTRACT_SIZE_MAX : SUBJECT_SIZE_MAX))
        return "it is too long";

    switch (setting) {
    case SETTING_ALIAS: return value.size > 0 && !is_subject(call) ? "only a subject can be an alias" : NULL;
    case SETTING_ALIAS_FOR_DEKS: return value.size > 0 ? "there is no registry of encryption keys" : NULL;
    case SETTING_VALIDATE_FIELDS: return str_is(value, "true") ? "reserved fields are not checked" : NULL;
    case SETTING_VALIDATE_RULES: return str_is(value, "true") ? "rules are stored, but not compiled" : NULL;
    case SETTING_POLICY:
        return value.size < 0 || str_is(value, "STRICT") || str_is(value, "LENIENT")
                   ? NULL
                   : "it must be STRICT or LENIENT";
    case SETTING_DEFAULT_RULES:
    case SETTING_OVERRIDE_RULES: return contract_rules_fault(value);
    default: return NULL;
    }
}

static bool read_setting(struct registry_call *call, enum setting setting)
{
    const struct doc *member = setting == SETTING_LEVEL ? doc_get(call->body, LEVEL_IN_PUT) : NULL;
    member = member ? member : doc_get(call->body, settings_name(setting));
    call->settings.is_given[setting] = member != NULL;

    struct str *value = &call->settings.config.values[setting];
    const char *fault = settings_read(setting, member, &call->arena, value);
    if (fault && setting == SETTING_LEVEL)
        return call_fail(call, CALL_INVALID_CONFIG,
                         "Invalid compatibility level. Valid values are none, backward, forward, full, "
                         "backward_transitive, forward_transitive, and full_transitive");

    if (setting == SETTING_POLICY && str_is_any_case(*value, "STRICT"))
        *value = STR("STRICT");
    if (setting == SETTING_POLICY && str_is_any_case(*value, "LENIENT"))
        *value = STR("LENIENT");

    fault = fault ? fault : setting_fault(call, setting, *value);
    return !fault ||
           call_fail(call, setting >= SETTING_DEFAULT_RULES ? CALL_INVALID_RULES : CALL_INVALID_CONFIG,
                     "Invalid config %s: %s.", settings_name(setting), fault);
}

static void read_config(struct registry_call *call)
{
    enum setting setting = 0;
    while (setting < SETTING_COUNT && read_setting(call, setting))
        setting++;
}

/* An alias sends its users to another subject, so whoever sets it must be in charge of that one too. */
static bool check_alias(struct registry_call *call)
{
    struct str alias = call->settings.config.values[SETTING_ALIAS];
    struct subject_name target = subject_within(call->named.context, alias);
    if (str_empty(alias))
        return true;
    if (!target.name.size)
        return call_fail(call, CALL_INVALID_SUBJECT,
                         "The specified subject is not valid: the alias is a context.");
    return call_check_name(call, target) && call_authorize(call, ACL_ALTER_CONFIGS, target);
}

void call_put_config(struct registry_call *call)
{
    if (!authorize_change(call) || !call_read_body(call, read_config) || !check_alias(call) ||
        !call_need_current(call) || !check_scope(call) || !call_check_writable(call))
        return;

    /* A member that is missing keeps its value, and a null removes it. */
    struct entry entry = {.key = {ENTRY_CONFIG, call->named, 0}};
    entry.config = own_config(call) ? *own_config(call) : settings_empty();
    bool adds_contract = false;
    for (enum setting i = 0; i < SETTING_COUNT; i++) {
        if (call->settings.is_given[i])
            entry.config.values[i] = call->settings.config.values[i];
        adds_contract |= i >= SETTING_DEFAULT_METADATA && call->settings.config.values[i].size > 0;
    }
    if ((adds_contract && !call_check_room(call)) || !call_check_size(call, &entry) || !call_may_change(call))
        return;

    put_config(call, &entry.config, LEVEL_IN_PUT);
    call_add_entry(call, &entry);
    call_append(call);
}

void call_delete_config(struct registry_call *call)
{
    if (!authorize_change(call) || !call_need_current(call))
        return;

    if (!own_config(call) && !is_top_level(call)) {
        call_fail_subject(call);
        return;
    }
    if (!call_check_writable(call) || (own_config(call) && !call_may_change(call)))
        return;

    put_own_config(call);
    call_add_tombstone(call, (struct entry_key){ENTRY_CONFIG, call->named, 0});
    call_append(call);
}

static enum subject_mode own_mode(const struct registry_call *call)
{
    const struct stored_scope *scope = state_scope(call->state, call->named);
    if (scope && scope->mode)
        return scope->mode;
    return is_top_level(call) ? state_mode_in_scope(call->state, call->named) : SUBJECT_MODE_UNSET;
}

static void put_mode(struct registry_call *call, enum subject_mode mode)
{
    text_put(&call->response.body, "{");
    text_put_string(&call->response.body, "mode", str_of(settings_mode_name(mode)));
    text_put(&call->response.body, "}");
}

void call_get_mode(struct registry_call *call)
{
    if (!authorize_read(call) || !call_need_current(call))
        return;

    if (call_flag(call, "defaultToGlobal"))
        put_mode(call, state_mode_in_scope(call->state, call->named));
    else if (own_mode(call))
        put_mode(call, own_mode(call));
    else
        call_fail(call, CALL_NO_MODE,
                  "Subject '" SUBJECT_FORMAT "' does not have subject-level mode configured",
                  SUBJECT_ARG(call->named));
}

static void read_mode(struct registry_call *call)
{
    call->settings.mode = settings_mode(doc_string(doc_get(call->body, "mode")));
    if (!call->settings.mode)
        call_fail(call, CALL_INVALID_MODE,
                  "Invalid mode. Valid values are READWRITE, READONLY, READONLY_OVERRIDE and IMPORT.");
}

/* Whether the named subject or context has a version that is not deleted. */
static bool has_live_subject(const struct registry_call *call)
{
    if (!is_subject(call) && str_is(call->named.context, SUBJECT_GLOBAL_CONTEXT))
        return call->state->counts.subjects > 0;

    const struct stored_subject *subject = state_subject(call->state, call->named);
    if (is_subject(call))
        return subject && subject->live;

    subject = state_subject_from(call->state, (struct state_position){call->named, 0});
    while (subject && !subject->live && str_eq(subject->name.context, call->named.context))
        subject = state_subject_after(call->state, subject);
    return subject && str_eq(subject->name.context, call->named.context);
}

void call_put_mode(struct registry_call *call)
{
    if (!authorize_change(call) || !call_read_body(call, read_mode))
        return;

    bool imports = call->settings.mode == SUBJECT_IMPORT;
    if ((imports && !call_authorize_cluster(call, ACL_ALTER_CONFIGS)) || !call_need_current(call) ||
        !check_scope(call))
        return;

    if (imports && !call_flag(call, "force") &&
        state_mode_in_scope(call->state, call->named) != SUBJECT_IMPORT && has_live_subject(call)) {
        call_fail(call, CALL_NOT_PERMITTED,
                  "Cannot import since found existing subjects. Use force=true to import beside them.");
        return;
    }
    if (!call_may_change(call))
        return;

    put_mode(call, call->settings.mode);
    call_add_entry(call, &(struct entry){.key = {ENTRY_MODE, call->named, 0}, .mode = call->settings.mode});
    call_append(call);
}

/* For recursive=true. false: not all of them fitted into the batch. */
static bool remove_modes_within(struct registry_call *call)
{
    for (const struct stored_scope *scope = state_scope_after(call->state, call->named);
         scope && str_eq(scope->name.context, call->named.context);
         scope = state_scope_after(call->state, scope->name))
        if (scope->mode && !call_add_tombstone(call, (struct entry_key){ENTRY_MODE, scope->name, 0}))
            return false;
    return true;
}

void call_delete_mode(struct registry_call *call)
{
    if (!authorize_change(call) || !call_need_current(call))
        return;

    struct entry_key key = {ENTRY_MODE, call->named, 0};
    bool is_recursive = !is_subject(call) && call_flag(call, "recursive");
    if (!own_mode(call) && !is_recursive) {
        call_fail_subject(call);
        return;
    }
    if ((is_recursive || state_has(call->state, &key)) && !call_may_change(call))
        return;

    if (!call->is_continued)
        put_mode(call, own_mode(call));
    if ((!is_recursive || remove_modes_within(call)) && call_add_tombstone(call, key))
        call_append(call);
    else
        call_append_part(call);
}
