/* acls.c - the bindings of a cluster, by what they are about; see acl.h. */
#include "broker/base/acl/acl.h"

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

/* ---- one set ---- */

/* One piece of memory holds the texts of a binding; `principal` begins it. */
static struct acl keep(const struct acl_set *set, const struct acl *acl)
{
    struct acl kept = *acl;
    char *text = mem_alloc((size_t)acl->principal.size + (size_t)acl->host.size + 1);
    memcpy(text, acl->principal.data, (size_t)acl->principal.size);
    memcpy(text + acl->principal.size, acl->host.data, (size_t)acl->host.size);
    kept.name.data = set->name;
    kept.principal.data = text;
    kept.host.data = text + acl->principal.size;
    return kept;
}

static void forget(const struct acl *kept)
{
    mem_free((char *)(uintptr_t)kept->principal.data);
}

static struct acl_set *set_new(struct str name)
{
    struct acl_set *set = mem_zalloc(sizeof *set);
    set->refs = 1;
    set->name = mem_copy_text(name.data, (size_t)name.size);
    return set;
}

static void set_unref(struct acl_set *set)
{
    if (!set || --set->refs > 0)
        return;
    for (size_t i = 0; i < set->list.count; i++)
        forget(&set->list.items[i]);
    vec_free(&set->list);
    mem_free(set->name);
    mem_free(set);
}

static size_t set_find(const struct acl_set *set, const struct acl *acl)
{
    size_t i = 0;
    for (; i < set->list.count; i++) {
        const struct acl *one = &set->list.items[i];
        if (one->operation == acl->operation && one->permission == acl->permission &&
            str_eq(one->principal, acl->principal) && str_eq(one->host, acl->host))
            break;
    }
    return i;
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
    struct str name = str_of(set->name);
    struct acl_set *copy = set_new(name);
    copy->digest = set->digest;
    for (size_t i = 0; i < set->list.count; i++)
        vec_push(&copy->list, keep(copy, &set->list.items[i]));
    set_unref(map_put_str(table, name, copy));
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
    return set && set_find(set, acl) < set->list.count;
}

void acls_add(struct acls *acls, const struct acl *acl)
{
    struct map *table = table_of(acls, acl);
    struct acl_set *set = map_get_str(table, acl->name);
    if (!set) {
        set = set_new(acl->name);
        map_put_str(table, acl->name, set);
        note_length(acls, acl, 1);
    }
    set = own_set(table, set);
    verify(set_find(set, acl) == set->list.count);
    vec_push(&set->list, keep(set, acl));
    acl_digest_toggle(&set->digest, acl);
    acls->count++;
}

void acls_remove(struct acls *acls, const struct acl *acl)
{
    struct map *table = table_of(acls, acl);
    struct acl_set *set = map_get_str(table, acl->name);
    verify(set != NULL);
    set = own_set(table, set);
    size_t at = set_find(set, acl);
    verify(at < set->list.count);
    struct acl gone = set->list.items[at];
    vec_remove(&set->list, at);
    acl_digest_toggle(&set->digest, &gone);
    acls->count--;
    if (set->list.count == 0) {
        note_length(acls, acl, -1);
        map_remove_str(table, acl->name);
        set_unref(set);
    }
    forget(&gone);
}

void acls_copy(struct acls *to, const struct acls *from)
{
    *to = (struct acls){.count = from->count};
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
    for (size_t r = 0; r < ACL_RESOURCES; r++) {
        for (size_t p = 0; p < ACL_PATTERNS; p++) {
            struct acl_set *set;
            for (size_t at = 0; map_next(&acls->sets[r][p], &at, &set);)
                set_unref(set);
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

acl_sets acls_covering(const struct acls *acls, enum acl_resource resource, struct str name)
{
    acl_sets sets = {0};
    push_set(&sets, &acls->sets[resource][ACL_LITERAL], name);
    push_set(&sets, &acls->sets[resource][ACL_LITERAL], STR("*"));

    for (size_t i = 0; i < acls->lengths[resource].count; i++) {
        int32_t size = acls->lengths[resource].items[i].size;
        if (size <= name.size)
            push_set(&sets, &acls->sets[resource][ACL_PREFIXED], (struct str){name.data, size});
    }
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

bool acl_fits(const struct acl *filter, const struct acl *acl)
{
    return (filter->resource == ACL_ANY || filter->resource == acl->resource) &&
           (filter->pattern == ACL_ANY || filter->pattern == ACL_MATCH || filter->pattern == acl->pattern) &&
           (filter->operation == ACL_ANY || filter->operation == acl->operation) &&
           (filter->permission == ACL_ANY || filter->permission == acl->permission) &&
           (filter->principal.size < 0 || str_eq(filter->principal, acl->principal)) &&
           (filter->host.size < 0 || str_eq(filter->host, acl->host)) && name_fits(filter, acl);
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
