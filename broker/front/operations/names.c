/* names.c - see names.h. */
#include "broker/front/operations/names.h"

#include "broker/base/metadata/settings.h"
#include "common/address.h"

static bool is_padded(struct str name)
{
    return str_trim(name).size != name.size;
}

static bool ends_with_star(struct str name)
{
    return name.size > 0 && name.data[name.size - 1] == '*';
}

static bool begins_with(struct str name, const char *prefix)
{
    int32_t size = (int32_t)strlen(prefix);
    return name.size >= size && str_is_any_case((struct str){name.data, size}, prefix);
}

/* As in "oidc: bob". The subject of a certificate, which has an equals sign first, may look like that. */
static bool has_padded_prefix(struct str name)
{
    for (int32_t i = 0; i < name.size && name.data[i] != '='; i++)
        if (name.data[i] == ':')
            return is_padded((struct str){name.data, i}) ||
                   is_padded((struct str){name.data + i + 1, name.size - i - 1});
    return false;
}

const char *names_check_user(struct str user)
{
    if (is_padded(user))
        return "the user's name begins or ends with white space";
    if (has_padded_prefix(user))
        return "the user's name has white space next to its colon";
    if (begins_with(user, "Group:"))
        return "a user's name cannot begin with Group:, and only ACLs apply to groups";
    if (begins_with(user, "User:"))
        return "a user's name does not include the type of its principal, User:";
    return ends_with_star(user) ? "a user's name is not a pattern, and cannot end with *" : NULL;
}

static const char *check_principal(struct str principal)
{
    struct str name = principal;
    bool is_user = str_take_prefix(&name, "User:");
    bool has_type = is_user || str_take_prefix(&name, "Group:");
    bool has_second_type = is_user && (begins_with(name, "User:") || begins_with(name, "Group:"));

    if (!has_type || has_second_type || str_empty(name))
        return "the principal must be User:NAME or Group:NAME, with a capital U or G";
    if (is_padded(name))
        return "the principal's name begins or ends with white space";
    if (is_user && has_padded_prefix(name))
        return "the principal's name has white space next to its colon";
    if (ends_with_star(name) && !(is_user && str_is(name, "*")))
        return "the only principal with a wildcard is User:*";
    return NULL;
}

static const char *check_resource(const struct acl *acl)
{
    if (acl->pattern == ACL_LITERAL && str_is(acl->name, "*"))
        return NULL;

    if (is_padded(acl->name))
        return "the resource name begins or ends with white space";
    if (ends_with_star(acl->name))
        return "* is a wildcard only as a whole literal name; for the start of a name, use a prefixed ACL "
               "without *";

    /* A prefix may be a name that no topic can have, such as a dot. */
    bool is_topic_name = !topic_name_fault(acl->name) || str_is(acl->name, ".") || str_is(acl->name, "..");
    if (acl->resource == ACL_TOPIC && !is_topic_name)
        return "no topic can have this name: it takes up to 249 ASCII letters, digits, dots, underscores and "
               "dashes";
    return NULL;
}

const char *names_check_acl(const struct acl *acl)
{
    const char *mistake = check_principal(acl->principal);
    if (mistake)
        return mistake;

    bool is_subnet = str_has_char(acl->host, '/'); /* The cluster checks those. */
    if (!str_is(acl->host, "*") && !is_subnet && address_parse(acl->host).size == 0)
        return "the host must be an IP address, a CIDR range such as 10.1.0.0/16, or *";
    return check_resource(acl);
}

static const char *check_entity(const struct alter_client_quotas_request_entity *part)
{
    if (str_empty(part->entity_name))
        return NULL;

    if (str_is(part->entity_name, "*") || str_is(part->entity_name, "<default>"))
        return "a quota's name is not a pattern; set the default quota, which has no name";
    if (str_is(part->entity_type, "user"))
        return names_check_user(part->entity_name);
    return is_padded(part->entity_name) ? "the client id or address begins or ends with white space" : NULL;
}

const char *names_check_quota(const struct alter_client_quotas_request_entry *entry)
{
    const char *mistake = NULL;
    bool sets = false;

    for (int32_t i = 0; i < entry->ops.count; i++)
        sets |= !entry->ops.items[i].remove;
    for (int32_t i = 0; sets && !mistake && i < entry->entity.count; i++)
        mistake = check_entity(&entry->entity.items[i]);
    return mistake;
}
