/* decide.c - may he? See acl.h. */
#include "broker/base/acl/acl.h"

#include "broker/base/acl/principals.h"
#include "broker/base/acl/set.h"

#define STANDARD "org.apache.kafka.metadata.authorizer.StandardAuthorizer"
#define USER_TYPE "User:"
enum { USER_TYPE_SIZE = sizeof USER_TYPE - 1 };

/* ---- settings ---- */

static struct str trim(struct str text)
{
    for (; text.size > 0 && strchr(" \t", text.data[0]); text.size--)
        text.data++;
    while (text.size > 0 && strchr(" \t", text.data[text.size - 1]))
        text.size--;
    return text;
}

/* Names of certificates have commas and equals signs in them, so a semicolon parts them. */
static enum err read_super_users(struct acl_rules *rules, struct str list, struct buf *why)
{
    for (int32_t at = 0; at < list.size;) {
        const char *begin = list.data + at, *end = memchr(begin, ';', (size_t)(list.size - at));
        int32_t size = end ? (int32_t)(end - begin) : list.size - at;
        struct str one = trim((struct str){begin, size});
        at += size + 1;
        if (one.size > USER_TYPE_SIZE && memcmp(one.data, USER_TYPE, USER_TYPE_SIZE) == 0) {
            map_put_str(&rules->super_users,
                        (struct str){one.data + USER_TYPE_SIZE, one.size - USER_TYPE_SIZE}, rules);
        } else if (one.size > 0 && rules->on && !memchr(one.data, ':', (size_t)one.size)) {
            buf_printf(why,
                       "super.users: '%.*s' is not of the form User:NAME. Separate entries with semicolons, "
                       "as in User:alice;User:CN=bob,O=Example",
                       STR_ARG(one));
            return ERR_INVALID;
        }
    }
    return OK;
}

enum err acl_rules_init(struct acl_rules *rules, struct str class_name, struct str super_users, bool open,
                        struct buf *why)
{
    *rules = (struct acl_rules){.open = open, .on = !str_empty(class_name)};
    if (rules->on && !str_is(class_name, STANDARD)) {
        buf_printf(why,
                   "authorizer.class.name: Cairn cannot load Java classes. Only %s is built in; %.*s is not "
                   "supported",
                   STANDARD, STR_ARG(class_name));
        return ERR_INVALID;
    }
    return read_super_users(rules, super_users, why);
}

void acl_rules_free(struct acl_rules *rules)
{
    map_free(&rules->super_users);
}

/* ---- bindings ---- */

static bool names_group(const struct acl *acl, bool has_digest, const struct acl_who *who)
{
    if (!acl_principal_is_group(acl->principal))
        return false;

    struct user_group group = has_digest ? *acl_stored_group(acl) : acl_group_of(acl->principal);
    return user_groups_has(who->groups, &group);
}

static bool is_about(const struct acl *acl, bool has_digest, const struct acl_who *who)
{
    const char *name = acl->principal.data + USER_TYPE_SIZE;
    int32_t size = acl->principal.size - USER_TYPE_SIZE;
    bool is_for_user = size > 0 && memcmp(acl->principal.data, USER_TYPE, USER_TYPE_SIZE) == 0;
    bool is_named = is_for_user ? str_eq((struct str){name, size}, who->user) || (size == 1 && *name == '*')
                                : who->groups.count > 0 && names_group(acl, has_digest, who);

    return is_named && acl_host_fits(acl->host, who->host);
}

bool acl_is_about(const struct acl *acl, const struct acl_who *who)
{
    return is_about(acl, false, who);
}

bool acl_covers(const struct acl *acl, enum acl_operation operation)
{
    enum acl_operation own = (enum acl_operation)acl->operation;
    if (own == ACL_ALL || own == operation)
        return true;
    if (acl->permission == ACL_DENY)
        return false;
    return operation == ACL_DESCRIBE
               ? own == ACL_READ || own == ACL_WRITE || own == ACL_DELETE || own == ACL_ALTER
               : operation == ACL_DESCRIBE_CONFIGS && own == ACL_ALTER_CONFIGS;
}

struct verdict {
    bool found; /* A binding about the resource, whoever it names. */
    bool allowed, denied;
};

static void weigh(const struct acl_who *who, enum acl_operation operation, const struct acl_set *set,
                  const struct acl *acl, struct verdict *verdict)
{
    bool adds_nothing = verdict->allowed && acl->permission == ACL_ALLOW;
    if (adds_nothing || !acl_covers(acl, operation) || !is_about(acl, set->has_group_digests, who))
        return;
    verdict->denied |= acl->permission == ACL_DENY;
    verdict->allowed |= acl->permission == ACL_ALLOW;
}

static void weigh_all(const struct acl_who *who, enum acl_operation operation, struct acl_search search,
                      struct verdict *verdict)
{
    for (const struct acl *acl; !verdict->denied && (acl = acl_search_next(&search));)
        weigh(who, operation, search.set, acl, verdict);
}

static void consult_index(const struct acl_who *who, enum acl_operation operation, const struct acl_set *set,
                          struct verdict *verdict)
{
    const struct str users[] = {who->user, STR("*")};
    const struct str hosts[] = {who->host, STR("*")}; /* The second search also yields the subnets. */

    for (size_t u = 0; u < countof(users); u++)
        for (size_t h = 0; h < countof(hosts); h++)
            weigh_all(who, operation, acl_set_search(set, users[u], hosts[h]), verdict);

    /* A user may have hundreds of groups, so each gets one search for all hosts. */
    for (int32_t i = 0; i < who->groups.count && acl_set_may_have_groups(set); i++)
        weigh_all(who, operation, acl_set_search(set, acl_group_key(&who->groups.items[i]), STR_NULL),
                  verdict);
}

static void consult_set(const struct acl_who *who, enum acl_operation operation, const struct acl_set *set,
                        struct verdict *verdict)
{
    if (!set)
        return;

    verdict->found = true;
    if (set->index && set->list.count > (size_t)who->groups.count)
        consult_index(who, operation, set, verdict);
    else
        for (size_t i = 0; i < set->list.count && !verdict->denied; i++)
            weigh(who, operation, set, &set->list.items[i], verdict);
}

static void consult(const struct acl_who *who, enum acl_operation operation, const struct map *sets,
                    struct str name, struct verdict *verdict)
{
    if (sets->count)
        consult_set(who, operation, map_get_str(sets, name), verdict);
}

/* `whole`: of a resource with this name; otherwise of all whose names begin with it. */
static struct verdict judge(const struct acl_who *who, enum acl_operation operation,
                            enum acl_resource resource, struct str name, bool whole)
{
    const struct acls *acls = who->acls;
    struct verdict verdict = {0};
    if (whole)
        consult(who, operation, &acls->sets[resource][ACL_LITERAL], name, &verdict);
    consult(who, operation, &acls->sets[resource][ACL_LITERAL], STR("*"), &verdict);
    for (size_t i = 0; i < acls->lengths[resource].count; i++) {
        int32_t size = acls->lengths[resource].items[i].size;
        if (size <= name.size)
            consult(who, operation, &acls->sets[resource][ACL_PREFIXED], (struct str){name.data, size},
                    &verdict);
    }
    return verdict;
}

static bool is_super(const struct acl_who *who)
{
    return map_get_str(&who->rules->super_users, who->user) != NULL;
}

bool acl_may(const struct acl_who *who, enum acl_operation operation, enum acl_resource resource,
             struct str name)
{
    if (!who->rules->on || is_super(who))
        return true;
    if (!who->rules->known)
        return false;
    struct verdict verdict = judge(who, operation, resource, name, true);
    return !verdict.denied && (verdict.found ? verdict.allowed : who->rules->open);
}

bool acl_may_by(const struct acl_who *who, enum acl_operation operation, const acl_sets *sets, bool open)
{
    if (!who->rules->on || is_super(who))
        return true;

    struct verdict verdict = {0};
    for (size_t i = 0; i < sets->count; i++)
        consult_set(who, operation, sets->items[i], &verdict);
    return !verdict.denied && (verdict.found ? verdict.allowed : open);
}

/* Does one of the patterns that are the keys of `names` allow it, with no DENY that covers that pattern? */
static bool allows_any(const struct acl_who *who, enum acl_operation operation, enum acl_resource resource,
                       const struct map *names, bool are_literal)
{
    struct str name;
    void *unused;

    for (size_t at = 0; map_next_key(names, &at, &name, &unused);) {
        struct verdict verdict = judge(who, operation, resource, name, are_literal);
        if (verdict.allowed && !verdict.denied)
            return true;
    }
    return false;
}

static bool own_acls_allow_any(const struct acl_who *who, enum acl_operation operation,
                               enum acl_resource resource, struct str key)
{
    const struct acl_principal *principal = map_get_str(&who->acls->principals, key);

    for (size_t i = 0; principal && i < principal->rights.count; i++) {
        const struct acl_right *right = &principal->rights.items[i];
        struct acl acl = {.operation = right->operation, .permission = right->permission};
        bool is_relevant =
            right->resource == (int)resource && acl.permission == ACL_ALLOW && acl_covers(&acl, operation);
        if (is_relevant && allows_any(who, operation, resource, &right->names, right->pattern == ACL_LITERAL))
            return true;
    }
    return false;
}

bool acl_may_somewhere(const struct acl_who *who, enum acl_operation operation, enum acl_resource resource)
{
    if (acl_may(who, operation, resource, STR("hardcode"))) /* Any name will do; this one is Kafka's. */
        return true;

    /* With an ALLOW on *, any pattern that is not denied will do, also one that only others have ACLs on. */
    const struct map *sets = who->acls->sets[resource];
    struct verdict wildcard = {0};
    consult(who, operation, &sets[ACL_LITERAL], STR("*"), &wildcard);
    if (!who->rules->known || wildcard.denied)
        return false;
    if (wildcard.allowed)
        return allows_any(who, operation, resource, &sets[ACL_LITERAL], true) ||
               allows_any(who, operation, resource, &sets[ACL_PREFIXED], false);

    /* A DENY that covers an ALLOW's own pattern covers all narrower ones, so those need no look. */
    for (int32_t i = 0; i < who->groups.count; i++)
        if (own_acls_allow_any(who, operation, resource, acl_group_key(&who->groups.items[i])))
            return true;
    return own_acls_allow_any(who, operation, resource, who->user) ||
           own_acls_allow_any(who, operation, resource, STR("*"));
}

int32_t acl_operations_on(enum acl_resource resource)
{
    enum { CONFIGS = 1 << ACL_DESCRIBE_CONFIGS | 1 << ACL_ALTER_CONFIGS };
    switch (resource) {
    case ACL_TOPIC:
        return CONFIGS | 1 << ACL_READ | 1 << ACL_WRITE | 1 << ACL_CREATE | 1 << ACL_DELETE | 1 << ACL_ALTER |
               1 << ACL_DESCRIBE;
    case ACL_GROUP: return CONFIGS | 1 << ACL_READ | 1 << ACL_DELETE | 1 << ACL_DESCRIBE;
    case ACL_CLUSTER:
        return CONFIGS | 1 << ACL_CREATE | 1 << ACL_ALTER | 1 << ACL_DESCRIBE | 1 << ACL_CLUSTER_ACTION |
               1 << ACL_IDEMPOTENT_WRITE;
    case ACL_TXN_ID: return 1 << ACL_WRITE | 1 << ACL_DESCRIBE | 1 << ACL_TWO_PHASE_COMMIT;
    case ACL_TOKEN: return 1 << ACL_DESCRIBE;
    case ACL_USER: return 1 << ACL_CREATE_TOKENS | 1 << ACL_DESCRIBE_TOKENS;
    default: return 0;
    }
}

int32_t acl_operations(const struct acl_who *who, enum acl_resource resource, struct str name)
{
    int32_t may = acl_operations_on(resource);
    for (int operation = ACL_ALL; operation < ACL_OPERATIONS && who->rules->on; operation++)
        if ((may & 1 << operation) && !acl_may(who, (enum acl_operation)operation, resource, name))
            may &= ~(1 << operation);
    return may;
}
