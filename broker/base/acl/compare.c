/* compare.c - see compare.h. */
#include "broker/base/acl/compare.h"

#define EVERYBODY "User:*"

/* ---- finding an ACL in constant time ---- */

struct index_key {
    struct acl_digest set, acl; /* With a zero `acl` it says that the set is indexed. */
};

static bool set_has(struct acl_comparison *self, const struct acl_set *set, struct acl_digest acl)
{
    struct index_key key = {.set = set->digest};
    if (!map_put(&self->index, &key, sizeof key, self))
        for (size_t i = 0; i < set->list.count; i++) {
            key.acl = acl_digest_of(&set->list.items[i]);
            map_put(&self->index, &key, sizeof key, self);
        }

    key.acl = acl;
    return map_get(&self->index, &key, sizeof key) != NULL;
}

/* Has one of the sets this ACL, or one that is wider in its operation, principal or host? */
static bool includes(struct acl_comparison *self, const acl_sets *sets, struct acl acl)
{
    enum { ALL_OPERATIONS = 1, ALL_PRINCIPALS = 2, ALL_HOSTS = 4, VARIANTS = 8 };

    for (int variant = 0; variant < VARIANTS; variant++) {
        struct acl wider = acl;
        wider.operation = variant & ALL_OPERATIONS ? (int8_t)ACL_ALL : acl.operation;
        wider.principal = variant & ALL_PRINCIPALS ? STR(EVERYBODY) : acl.principal;
        wider.host = variant & ALL_HOSTS ? STR("*") : acl.host;

        struct acl_digest digest = acl_digest_of(&wider);
        for (size_t i = 0; i < sets->count; i++)
            if (set_has(self, sets->items[i], digest))
                return true;
    }
    return false;
}

/* Steps through the ACLs of the sets that `others` has no equal of. `at` begins with zeros. */
static const struct acl *next_differing(const acl_sets *sets, const acl_sets *others, size_t at[2])
{
    for (; at[0] < sets->count; at[0]++, at[1] = 0) {
        const struct acl_set *set = sets->items[at[0]];
        bool has_equal = false;
        for (size_t i = 0; at[1] == 0 && i < others->count; i++)
            has_equal |= memcmp(&set->digest, &others->items[i]->digest, sizeof set->digest) == 0;

        if (!has_equal && at[1] < set->list.count)
            return &set->list.items[at[1]++];
    }
    return NULL;
}

static struct acl with_right(struct acl acl, enum acl_permission permission, enum acl_operation operation)
{
    acl.permission = (int8_t)permission;
    acl.operation = (int8_t)operation;
    return acl;
}

static bool is_open_to_all(const struct acl_coverage *coverage)
{
    return coverage->is_open && coverage->sets.count == 0;
}

void acl_comparison_free(struct acl_comparison *self)
{
    arena_free(&self->arena);
    map_free(&self->index);
    vec_free(&self->changes);
}

/* ---- records that return ---- */

struct planning {
    struct acl_comparison *comparison;
    const struct acl_return *topic;
    struct map added; /* Digests. */
    size_t removed_count;
};

static void push_change(struct planning *self, struct acl acl, bool is_removal)
{
    struct arena *arena = &self->comparison->arena;
    acl.resource = ACL_TOPIC;
    acl.pattern = ACL_LITERAL;
    acl.name = arena_str(arena, self->topic->topic);
    acl.principal = arena_str(arena, acl.principal);
    acl.host = arena_str(arena, acl.host);

    vec_push(&self->comparison->changes, ((struct acl_change){acl, is_removal}));
    self->removed_count += is_removal;
}

static void add(struct planning *self, struct acl acl)
{
    struct acl_digest digest = acl_digest_of(&acl);
    if (!includes(self->comparison, &self->topic->now->sets, acl) &&
        !map_put(&self->added, &digest, sizeof digest, self))
        push_change(self, acl, false);
}

static void undo_changes(struct planning *self)
{
    const acl_sets *then = &self->topic->then->sets, *now = &self->topic->now->sets;
    const struct acl *acl;

    for (size_t at[2] = {0}; (acl = next_differing(then, now, at));)
        if (acl->permission == ACL_DENY || is_open_to_all(self->topic->now))
            add(self, *acl);

    for (size_t at[2] = {0}; (acl = next_differing(now, then, at));) {
        if (acl->permission != ACL_ALLOW || !acl_covers(acl, ACL_READ) ||
            includes(self->comparison, then, with_right(*acl, ACL_ALLOW, ACL_READ)))
            continue;

        /* A DENY for User:* keeps the former readers out as well, so it is the last resort. */
        bool is_of_topic = acl->pattern == ACL_LITERAL && str_eq(acl->name, self->topic->topic);
        if (is_of_topic && str_is(acl->principal, EVERYBODY))
            push_change(self, *acl, true);
        else
            add(self, with_right(*acl, ACL_DENY, ACL_READ));
    }
}

void acl_plan_return(struct acl_comparison *self, const struct acl_return *topic)
{
    struct planning planning = {.comparison = self, .topic = topic};
    self->changes.count = 0;
    if (topic->then && is_open_to_all(topic->then))
        return;
    if (topic->then)
        undo_changes(&planning);

    size_t count = planning.added.count;
    for (size_t i = 0; i < topic->now->sets.count; i++)
        count += topic->now->sets.items[i]->list.count;

    struct acl nobody = {.principal = STR(EVERYBODY), .host = STR("none")};
    if (topic->now->is_open && count == planning.removed_count)
        push_change(&planning, with_right(nobody, ACL_ALLOW, ACL_DESCRIBE), false);
    map_free(&planning.added);
}

/* ---- two resources ---- */

static bool allows_describing(struct acl_comparison *self, const acl_sets *sets, const struct acl *client)
{
    for (int operation = ACL_READ; operation < ACL_OPERATIONS; operation++) {
        struct acl allow = with_right(*client, ACL_ALLOW, (enum acl_operation)operation);
        if (acl_covers(&allow, ACL_DESCRIBE) && includes(self, sets, allow))
            return true;
    }
    return false;
}

static bool has_allow_for(const acl_sets *sets, struct str principal)
{
    const struct acl *acl;

    for (size_t at[2] = {0}; (acl = next_differing(sets, &(acl_sets){0}, at));) {
        bool overlaps = acl_principals_overlap(acl->principal, principal);
        if (overlaps && acl->permission == ACL_ALLOW && acl_covers(acl, ACL_DESCRIBE))
            return true;
    }
    return false;
}

bool acl_describe_implies(const struct acl_coverage *first, const struct acl_coverage *second)
{
    if (is_open_to_all(second))
        return true;

    struct acl_comparison self = {0};
    struct acl everybody = {.principal = STR(EVERYBODY), .host = STR("*")};
    bool is_implied = !is_open_to_all(first) || allows_describing(&self, &second->sets, &everybody);
    const struct acl *acl;

    for (size_t at[2] = {0}; is_implied && (acl = next_differing(&first->sets, &second->sets, at));)
        if (acl->permission == ACL_ALLOW && acl_covers(acl, ACL_DESCRIBE))
            is_implied = allows_describing(&self, &second->sets, acl) ||
                         includes(&self, &first->sets, with_right(*acl, ACL_DENY, ACL_DESCRIBE));

    for (size_t at[2] = {0}; is_implied && (acl = next_differing(&second->sets, &first->sets, at));)
        if (acl->permission == ACL_DENY && acl_covers(acl, ACL_DESCRIBE))
            is_implied = includes(&self, &first->sets, with_right(*acl, ACL_DENY, ACL_DESCRIBE)) ||
                         (!is_open_to_all(first) && !has_allow_for(&first->sets, acl->principal));

    acl_comparison_free(&self);
    return is_implied;
}
