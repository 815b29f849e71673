/* settings.c - see settings.h. */
#include "broker/services/registry/settings.h"

#include "broker/services/registry/contract.h"
#include "broker/services/registry/text.h"

enum value_kind { VALUE_TEXT, VALUE_BOOLEAN, VALUE_LEVEL, VALUE_METADATA, VALUE_RULES };

static const struct {
    const char *name;
    enum value_kind kind;
} SETTINGS[SETTING_COUNT] = {
    [SETTING_ALIAS] = {"alias", VALUE_TEXT},
    [SETTING_ALIAS_FOR_DEKS] = {"aliasForDeks", VALUE_TEXT},
    [SETTING_NORMALIZE] = {"normalize", VALUE_BOOLEAN},
    [SETTING_VALIDATE_FIELDS] = {"validateFields", VALUE_BOOLEAN},
    [SETTING_VALIDATE_NEW_SCHEMAS] = {"validateNewSchemas", VALUE_BOOLEAN},
    [SETTING_VALIDATE_RULES] = {"validateRules", VALUE_BOOLEAN},
    [SETTING_LEVEL] = {"compatibilityLevel", VALUE_LEVEL},
    [SETTING_POLICY] = {"compatibilityPolicy", VALUE_TEXT},
    [SETTING_GROUP] = {"compatibilityGroup", VALUE_TEXT},
    [SETTING_DEFAULT_METADATA] = {"defaultMetadata", VALUE_METADATA},
    [SETTING_OVERRIDE_METADATA] = {"overrideMetadata", VALUE_METADATA},
    [SETTING_DEFAULT_RULES] = {"defaultRuleSet", VALUE_RULES},
    [SETTING_OVERRIDE_RULES] = {"overrideRuleSet", VALUE_RULES},
};

static const struct compatibility_level LEVELS[] = {
    {.name = "NONE"},
    {.name = "BACKWARD", .is_backward = true},
    {.name = "BACKWARD_TRANSITIVE", .is_backward = true, .is_transitive = true},
    {.name = "FORWARD", .is_forward = true},
    {.name = "FORWARD_TRANSITIVE", .is_forward = true, .is_transitive = true},
    {.name = "FULL", .is_backward = true, .is_forward = true},
    {.name = "FULL_TRANSITIVE", .is_backward = true, .is_forward = true, .is_transitive = true},
};

static const char *const MODES[] = {
    [SUBJECT_READWRITE] = "READWRITE",
    [SUBJECT_READONLY] = "READONLY",
    [SUBJECT_READONLY_OVERRIDE] = "READONLY_OVERRIDE",
    [SUBJECT_IMPORT] = "IMPORT",
};

struct settings settings_empty(void)
{
    struct settings settings;
    for (int i = 0; i < SETTING_COUNT; i++)
        settings.values[i] = STR_NULL;
    return settings;
}

const char *settings_name(enum setting setting)
{
    return SETTINGS[setting].name;
}

const char *settings_read(enum setting setting, const struct doc *value, struct arena *arena,
                          struct str *text)
{
    *text = STR_NULL;
    if (!value || value->kind == DOC_NULL)
        return NULL;

    const struct compatibility_level *level = settings_level(doc_string(value));
    switch (SETTINGS[setting].kind) {
    case VALUE_TEXT: *text = doc_string(value); return text->size < 0 ? "it must be a string" : NULL;
    case VALUE_BOOLEAN:
        *text = value->kind == DOC_TRUE ? STR("true") : STR("false");
        return value->kind == DOC_TRUE || value->kind == DOC_FALSE ? NULL : "it must be true or false";
    case VALUE_LEVEL:
        *text = str_of(level ? level->name : NULL);
        return level ? NULL : "it is no compatibility level";
    case VALUE_METADATA: return contract_read(CONTRACT_METADATA, value, arena, text);
    case VALUE_RULES: break;
    }
    return contract_read(CONTRACT_RULES, value, arena, text);
}

void settings_put(struct buf *out, const struct settings *settings, const char *level_name)
{
    for (int i = 0; i < SETTING_COUNT; i++) {
        if (SETTINGS[i].kind == VALUE_LEVEL)
            text_put_string(out, level_name, settings->values[i]);
        else if (SETTINGS[i].kind == VALUE_TEXT)
            text_put_string(out, SETTINGS[i].name, settings->values[i]);
        else
            text_put_json(out, SETTINGS[i].name, settings->values[i]);
    }
}

const struct compatibility_level *settings_level(struct str name)
{
    for (size_t i = 0; i < countof(LEVELS); i++)
        if (str_is_any_case(name, LEVELS[i].name))
            return &LEVELS[i];
    return NULL;
}

const char *settings_mode_name(enum subject_mode mode)
{
    return MODES[mode];
}

enum subject_mode settings_mode(struct str name)
{
    for (size_t i = SUBJECT_READWRITE; i < countof(MODES); i++)
        if (str_is_any_case(name, MODES[i]))
            return (enum subject_mode)i;
    return SUBJECT_MODE_UNSET;
}
