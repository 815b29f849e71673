/* groups_claim.c - see groups_claim.h. */
#include "broker/base/sasl/groups_claim.h"

#include <jansson.h>

enum err groups_claim_parse(const char *config, const char *text, struct arena *arena,
                            struct strimzi_claim *claim, struct buf *why)
{
    struct str trimmed = str_trim(str_of(text));
    bool is_path = trimmed.size > 0 && trimmed.data[0] == '$';
    if (strimzi_claim_parse(text, is_path, arena, claim))
        return OK;

    buf_printf(why, "%s must be a claim's name, or a path of names and indexes such as $.realm_access.roles",
               config);
    return ERR_INVALID;
}

/* Entra ID sends one of these markers in place of more than 200 groups. */
static bool has_overage(const json_t *claims, const struct strimzi_claim *claim)
{
    const char *name = claim->steps[0].name;
    const json_t *has_groups = json_object_get(claims, "hasgroups");
    if (!name)
        return false;

    return json_object_get(json_object_get(claims, "_claim_names"), name) ||
           (strcmp(name, "groups") == 0 && has_groups && !json_is_false(has_groups));
}

/* Does the path end early, at a value that cannot have its next step? */
static bool has_broken_path(const json_t *claims, const struct strimzi_claim *claim)
{
    struct strimzi_claim front = *claim;

    for (front.step_count = 0; front.step_count < claim->step_count; front.step_count++) {
        const json_t *value = strimzi_claim_find(claims, &front);
        json_type wanted = claim->steps[front.step_count].name ? JSON_OBJECT : JSON_ARRAY;
        if (value && json_typeof(value) != wanted)
            return true;
    }
    return false;
}

static enum err reject_type(struct buf *why)
{
    buf_printf(why, "the token's groups claim is not a string or an array of strings");
    return ERR_INVALID;
}

static enum err add_group(const json_t *name, struct user_group_list *groups, struct buf *why)
{
    if (!json_is_string(name))
        return reject_type(why);
    if (user_group_list_add(groups, (struct str){json_string_value(name), (int32_t)json_string_length(name)}))
        return OK;

    buf_printf(why, "the token has more than %d groups; have the identity provider send fewer",
               USER_GROUPS_MAX);
    return ERR_INVALID;
}

enum err groups_claim_read(const json_t *claims, const struct strimzi_claim *claim,
                           struct user_group_list *groups, struct buf *why)
{
    groups->count = 0;
    if (claim->step_count == 0)
        return OK;

    if (has_overage(claims, claim)) {
        buf_printf(why, "the token has an overage marker in place of its groups; have the identity provider "
                        "send fewer groups, or use roles");
        return ERR_INVALID;
    }

    const json_t *value = strimzi_claim_find(claims, claim);
    if (!value)
        return has_broken_path(claims, claim) ? reject_type(why) : ERR_MISSING;
    if (!json_is_array(value))
        return add_group(value, groups, why);

    for (size_t i = 0; i < json_array_size(value); i++)
        if (add_group(json_array_get(value, i), groups, why))
            return ERR_INVALID;
    return OK;
}
