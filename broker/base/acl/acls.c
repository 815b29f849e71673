/* acls.c - the bindings of a cluster, by what they are about; see acl.h. */
#include "broker/base/acl/acl.h"

#include "broker/base/acl/principals.h"
#include "broker/base/acl/set.h"
#include "common/check.h"
#include "common/siphash.h"

/* ---- digests ---- */

struct acl_digest acl_digest_of(const struct acl *acl)
{
    const uint64_t right[2] = {(uint64_t)acl->operation, (uint64_t)acl->permission};
    uint64_t with_host[2];
    struct acl_digest digest;

    siphash128(right, acl->host.data, (size_t)acl->host.size, with_host);
    siphash128(with_host, acl->principal.data, (size_t)acl->principal.size, digest.words);
    return digest;
}

void acl_digest_toggle(struct acl_digest *digest, const struct acl *acl)
{
    struct acl_digest one = acl_digest_of(acl);
    digest->words[0] ^= one.words[0];
    digest->words[1] ^= one.words[1];
}

/* ---- all of them ---- */

static struct map *table_of(const struct acls *acls, const struct acl *acl)
{
    verify(acl->resource > 0 && acl->resource < ACL_RESOURCES);
    verify(acl->pattern > 0 && acl->pattern < ACL_PATTERNS);
    return (struct map *)(uintptr_t)&acls->sets[acl->resource][acl->pattern];
}

/* A set that these bindings alone hold and may change. */
static struct acl_set *own_set(struct map *table, struct acl_set *set)
{
    if (set->refs == 1)
        return set;
    struct acl_set *copy = acl_set_copy(set);
    acl_set_unref(map_put_str(table, str_of(copy->name), copy));
    return copy;
}

/* Prefixes are looked for by the sizes that they have. */
static void note_length(struct acls *acls, const struct acl *acl, int32_t more)
{
    size_t i = 0;
    if (acl->pattern != ACL_PREFIXED)
        return;
    while (i < acls->lengths[acl->resource].count &&
           acls->lengths[acl->resource].items[i].size != acl->name.size)
        i++;
    if (i == acls->lengths[acl->resource].count)
        vec_push(&acls->lengths[acl->resource], ((struct acl_length){acl->name.size, 0}));
    acls->lengths[acl->resource].items[i].sets += more;
    if (acls->lengths[acl->resource].items[i].sets == 0)
        vec_remove(&acls->lengths[acl->resource], i);
}

bool acls_has(const struct acls *acls, const struct acl *acl)
{
    const struct acl_set *set = map_get_str(table_of(acls, acl), acl->name);
    return set && acl_set_has(set, acl);
}

static void count_binding(struct acls *acls, const struct acl *acl, int change)
{
    struct str principal = acl->principal;
    acls->count += change;
    if (acl->permission != ACL_DENY)
        return;

    if (acl_principal_is_group(principal))
        acls->group_denies += change;
    else if (str_take_prefix(&principal, "User:") && !str_is(principal, "*"))
        acls->user_denies += change;
}

void acls_add(struct acls *acls, const struct acl *acl)
{
    struct map *table = table_of(acls, acl);
    struct acl_set *set = map_get_str(table, acl->name);
    if (!set) {
        set = acl_set_new(acl->name);
        map_put_str(table, acl->name, set);
        note_length(acls, acl, 1);
    }
    acl_set_add(own_set(table, set), acl);
    acl_principals_count(&acls->principals, acl, 1);
    count_binding(acls, acl, 1);
}

void acls_remove(struct acls *acls, const struct acl *acl)
{
    struct map *table = table_of(acls, acl);
    struct acl_set *set = map_get_str(table, acl->name);
    verify(set != NULL);
    set = own_set(table, set);
    acl_principals_count(&acls->principals, acl, -1);
    count_binding(acls, acl, -1);
    if (set->list.count > 1) {
        acl_set_remove(set, acl);
        return;
    }
    verify(acl_set_has(set, acl));
    note_length(acls, acl, -1);
    acl_set_unref(map_remove_str(table, acl->name));
}

void acls_copy(struct acls *to, const struct acls *from)
{
    *to = (struct acls){
        .count = from->count, .user_denies = from->user_denies, .group_denies = from->group_denies};
    acl_principals_copy(&to->principals, &from->principals);
    for (size_t r = 0; r < ACL_RESOURCES; r++) {
        for (size_t p = 0; p < ACL_PATTERNS; p++) {
            struct acl_set *set;
            for (size_t at = 0; map_next(&from->sets[r][p], &at, &set);) {
                set->refs++;
                map_put_str(&to->sets[r][p], str_of(set->name), set);
            }
        }
        for (size_t i = 0; i < from->lengths[r].count; i++)
            vec_push(&to->lengths[r], from->lengths[r].items[i]);
    }
}

void acls_free(struct acls *acls)
{
    acl_principals_free(&acls->principals);
    for (size_t r = 0; r < ACL_RESOURCES; r++) {
        for (size_t p = 0; p < ACL_PATTERNS; p++) {
            struct acl_set *set;
            for (size_t at = 0; map_next(&acls->sets[r][p], &at, &set);)
                acl_set_unref(set);
            map_free(&acls->sets[r][p]);
        }
        vec_free(&acls->lengths[r]);
    }
}

void acls_each(const struct acls *acls, void (*each)(void *context, const struct acl *acl), void *context)
{
    for (size_t r = 0; r < ACL_RESOURCES; r++)
        for (size_t p = 0; p < ACL_PATTERNS; p++) {
            const struct acl_set *set;
            for (size_t at = 0; map_next(&acls->sets[r][p], &at, &set);)
                for (size_t i = 0; i < set->list.count; i++)
                    each(context, &set->list.items[i]);
        }
}

static void push_set(acl_sets *sets, const struct map *table, struct str name)
{
    const struct acl_set *set = map_get_str(table, name);
    if (set)
        vec_push(sets, set);
}

static void push_prefixes(acl_sets *sets, const struct acls *acls, enum acl_resource resource,
                          struct str name)
{
    for (size_t i = 0; i < acls->lengths[resource].count; i++) {
        int32_t size = acls->lengths[resource].items[i].size;
        if (size <= name.size)
            push_set(sets, &acls->sets[resource][ACL_PREFIXED], (struct str){name.data, size});
    }
}

acl_sets acls_covering(const struct acls *acls, enum acl_resource resource, struct str name)
{
    acl_sets sets = {0};
    push_set(&sets, &acls->sets[resource][ACL_LITERAL], name);
    push_set(&sets, &acls->sets[resource][ACL_LITERAL], STR("*"));
    push_prefixes(&sets, acls, resource, name);
    return sets;
}

/* ---- filters ---- */

static bool name_fits(const struct acl *filter, const struct acl *acl)
{
    if (filter->name.size < 0)
        return true;
    if (filter->pattern != ACL_MATCH || acl->pattern == ACL_LITERAL)
        return str_eq(filter->name, acl->name) || (filter->pattern == ACL_MATCH && str_is(acl->name, "*"));
    return filter->name.size >= acl->name.size &&
           memcmp(filter->name.data, acl->name.data, (size_t)acl->name.size) == 0;
}

static bool table_fits(const struct acl *filter, int resource, int pattern)
{
    return (filter->resource == ACL_ANY || filter->resource == resource) &&
           (filter->pattern == ACL_ANY || filter->pattern == ACL_MATCH || filter->pattern == pattern);
}

bool acl_fits(const struct acl *filter, const struct acl *acl)
{
    return table_fits(filter, acl->resource, acl->pattern) &&
           (filter->operation == ACL_ANY || filter->operation == acl->operation) &&
           (filter->permission == ACL_ANY || filter->permission == acl->permission) &&
           (filter->principal.size < 0 || str_eq(filter->principal, acl->principal)) &&
           (filter->host.size < 0 || str_eq(filter->host, acl->host)) && name_fits(filter, acl);
}

/* Adds the sets of one table on which a principal has ACLs, each once. */
static void push_sets_of(acl_sets *sets, const struct acls *acls, struct str principal_name, int resource,
                         int pattern)
{
    const struct acl_principal *principal = map_get_str(&acls->principals, principal_name);
    struct map seen = {0};
    struct str name;
    void *count;

    for (size_t i = 0; principal && i < principal->rights.count; i++) {
        const struct acl_right *right = &principal->rights.items[i];
        if (right->resource != resource || right->pattern != pattern)
            continue;
        for (size_t at = 0; map_next_key(&right->names, &at, &name, &count);)
            if (!map_put_str(&seen, name, &seen))
                push_set(sets, &acls->sets[resource][pattern], name);
    }
    map_free(&seen);
}

/* Adds the sets of one table in which something may fit the filter, each once. */
static void push_candidates(acl_sets *sets, const struct acls *acls, const struct acl *filter, int resource,
                            int pattern)
{
    const struct map *table = &acls->sets[resource][pattern];
    bool has_name = filter->name.size >= 0, matches = has_name && filter->pattern == ACL_MATCH;
    const struct acl_set *set;

    if (matches && pattern == ACL_PREFIXED) {
        push_prefixes(sets, acls, (enum acl_resource)resource, filter->name);
    } else if (has_name) {
        push_set(sets, table, filter->name);
        if (matches && !str_is(filter->name, "*"))
            push_set(sets, table, STR("*"));
    } else if (filter->principal.size >= 0) {
        struct user_group group;
        push_sets_of(sets, acls, acl_principal_key(filter->principal, &group), resource, pattern);
    } else {
        for (size_t at = 0; map_next(table, &at, &set);)
            vec_push(sets, set);
    }
}

void acls_each_fitting(const struct acls *acls, const struct acl *filter,
                       void (*each)(void *context, const struct acl *acl), void *context)
{
    acl_sets sets = {0};
    for (int resource = ACL_TOPIC; resource < ACL_RESOURCES; resource++)
        for (int pattern = ACL_LITERAL; pattern < ACL_PATTERNS; pattern++)
            if (acls->sets[resource][pattern].count && table_fits(filter, resource, pattern))
                push_candidates(&sets, acls, filter, resource, pattern);

    struct user_group group;
    struct str key = acl_principal_key(filter->principal, &group);
    for (size_t i = 0; i < sets.count; i++) {
        struct acl_search search = acl_set_search(sets.items[i], key, filter->host);
        for (const struct acl *acl; (acl = acl_search_next(&search));)
            if (acl_fits(filter, acl))
                each(context, acl);
    }
    vec_free(&sets);
}

const char *acl_fault(const struct acl *acl)
{
    if (acl->resource <= ACL_ANY || acl->resource >= ACL_RESOURCES)
        return "Invalid resourceType";
    if (acl->pattern != ACL_LITERAL && acl->pattern != ACL_PREFIXED)
        return "Invalid patternType";
    if (acl->operation <= ACL_ANY || acl->operation >= ACL_OPERATIONS)
        return "Invalid operation";
    if (acl->permission != ACL_ALLOW && acl->permission != ACL_DENY)
        return "Invalid permissionType";
    if (str_empty(acl->name))
        return "Resource name should not be empty";
    if (str_empty(acl->principal) || !memchr(acl->principal.data, ':', (size_t)acl->principal.size))
        return "Could not parse principal (no colon is present separating the principal type from the "
               "principal name)";
    if (acl->resource == ACL_CLUSTER && !str_eq(acl->name, ACL_CLUSTER_NAME))
        return "The only valid name for the CLUSTER resource is kafka-cluster";
    if (str_empty(acl->host))
        return "Host should not be empty";
    if (!acl_host_good(acl->host))
        return "Host must be an IP address, a CIDR range such as 10.1.0.0/16, or *";
    return str_has_nul(acl->name) || str_has_nul(acl->principal) || str_has_nul(acl->host)
               ? "Resource name, principal and host must not contain a NUL character"
               : NULL;
}

const char *acl_filter_fault(const struct acl *filter)
{
    if (filter->resource < ACL_ANY || filter->resource >= ACL_RESOURCES || filter->pattern < ACL_ANY ||
        filter->pattern >= ACL_PATTERNS)
        return "Unknown patternFilter.";
    return filter->operation < ACL_ANY || filter->operation >= ACL_OPERATIONS ||
                   filter->permission < ACL_ANY || filter->permission >= ACL_PERMISSIONS
               ? "Unknown entryFilter."
               : NULL;
}
