/* acl_plan.c - see acl_plan.h. */
#include "broker/services/mirror/acl_plan.h"

#include <stdlib.h>

#include "broker/base/metadata/mirrors.h"

enum { STEPS_MAX = 100 * 1000 * 1000 }; /* Comparisons of one plan: the source chooses the input. */

struct planner {
    const struct acl_facts *facts;
    struct acl_plan *plan;
    struct acls source[ACL_PERMISSIONS];
    acl_list made;      /* Those that are here. */
    acl_list missing;   /* Those that are wanted and not here. */
    struct map wanted;  /* Keys. */
    struct map present; /* The keys of `made`. */
    struct buf key;
    int64_t steps;
};

static bool has_room(const struct planner *self)
{
    return self->steps < STEPS_MAX && self->wanted.count < PLAN_ACLS_MAX;
}

static struct str key_of(struct planner *self, const struct acl *acl)
{
    enum { KEY_STEPS = 20 };

    self->steps += KEY_STEPS;
    self->key.size = 0;
    mirror_acl_key(acl, &self->key);
    return (struct str){(char *)self->key.data, (int32_t)self->key.size};
}

static bool has(struct planner *self, const struct acls *acls, const struct acl *acl)
{
    const struct acl_set *set = map_get_str(&acls->sets[acl->resource][acl->pattern], acl->name);

    self->steps += set ? (int64_t)set->list.count : 1;
    return acls_has(acls, acl);
}

static void want(struct planner *self, struct acl acl)
{
    if (has_room(self) && !map_put_str(&self->wanted, key_of(self, &acl), self) &&
        !has(self, self->facts->here, &acl))
        vec_push(&self->missing, acl);
}

/* ---- the names that an ACL covers ---- */

static bool is_wildcard(const struct acl *acl)
{
    return acl->pattern == ACL_LITERAL && str_is(acl->name, "*");
}

static bool is_pattern(const struct acl *acl)
{
    return acl->pattern == ACL_PREFIXED || is_wildcard(acl);
}

/* The first name that it covers. */
static struct str prefix_of(const struct acl *acl)
{
    return is_wildcard(acl) ? STR("") : acl->name;
}

static bool covers(const struct acl *acl, struct str name)
{
    struct str prefix = prefix_of(acl);

    if (is_pattern(acl) && name.size > prefix.size)
        name.size = prefix.size;
    return str_eq(name, prefix);
}

static struct acl with_name(struct acl acl, int8_t pattern, struct str name)
{
    acl.pattern = pattern;
    acl.name = name;
    return acl;
}

/* Steps through the sets whose pattern covers all that `acl` does. `at` begins at 0. */
static const struct acl_set *next_wider(struct planner *self, const struct acls *acls, const struct acl *acl,
                                        size_t *at)
{
    const struct map *sets = acls->sets[acl->resource];
    size_t lengths = acls->lengths[acl->resource].count;
    const struct acl_set *set = NULL;

    for (; !set && *at < lengths + 2 && has_room(self); ++*at) {
        int32_t size = *at < lengths ? acls->lengths[acl->resource].items[*at].size : INT32_MAX;
        if (size <= prefix_of(acl).size)
            set = map_get_str(&sets[ACL_PREFIXED], (struct str){acl->name.data, size});
        else if (*at == lengths)
            set = map_get_str(&sets[ACL_LITERAL], STR("*"));
        else if (*at > lengths && !is_pattern(acl))
            set = map_get_str(&sets[ACL_LITERAL], acl->name);
        self->steps += set ? (int64_t)set->list.count : 1;
    }
    return set;
}

/* Is it among them, as it is or with a wider pattern? */
static bool is_implied(struct planner *self, const struct acls *acls, struct acl acl)
{
    const struct acl_set *set;

    for (size_t at = 0; (set = next_wider(self, acls, &acl, &at));) {
        struct acl wider = with_name(acl, set->list.items[0].pattern, set->list.items[0].name);
        if (acls_has(acls, &wider))
            return true;
    }
    return false;
}

/* Steps through the topics of some kinds that `acl` covers. `at` begins at 0. */
static const struct plan_topic *next_topic(struct planner *self, const struct acl *acl, int kinds, size_t *at)
{
    const struct plan_topic *topics = self->facts->topics.items;
    size_t count = acl->resource == ACL_TOPIC ? self->facts->topics.count : 0;

    for (size_t end = *at ? 0 : count; *at < end;) {
        size_t middle = *at + (end - *at) / 2;
        if (str_cmp(topics[middle].name, prefix_of(acl)) < 0)
            *at = middle + 1;
        else
            end = middle;
    }

    while (*at < count && covers(acl, topics[*at].name) && has_room(self)) {
        const struct plan_topic *topic = &topics[(*at)++];
        self->steps++;
        if ((int)topic->kind & kinds)
            return topic;
    }
    return NULL;
}

static bool covers_topic(struct planner *self, const struct acl *acl, int kinds)
{
    return next_topic(self, acl, kinds, &(size_t){0}) != NULL;
}

static bool is_on_promoted(struct planner *self, const struct acl *acl)
{
    return !is_pattern(acl) && covers_topic(self, acl, PLAN_PROMOTED);
}

static bool changes_promoted(struct planner *self, const struct acl *acl)
{
    const struct plan_topic *topic;
    if (!covers_topic(self, acl, PLAN_PROMOTED) || has(self, self->facts->here, acl))
        return false;

    for (size_t at = 0; (topic = next_topic(self, acl, PLAN_PROMOTED, &at));)
        if (!is_implied(self, self->facts->here, with_name(*acl, ACL_LITERAL, topic->name)))
            return true;
    return false;
}

/* ---- the DENYs of an ALLOW ---- */

/* Hosts are not compared, since subnets can overlap. A DENY too many is one that the source has as well. */
static bool may_limit(const struct acl *deny, const struct acl *allow)
{
    bool same_user = acl_principals_overlap(deny->principal, allow->principal);
    bool implied = deny->operation == ACL_DESCRIBE || deny->operation == ACL_DESCRIBE_CONFIGS;

    return same_user && (implied || deny->operation == allow->operation || deny->operation == ACL_ALL ||
                         allow->operation == ACL_ALL);
}

static int compare_acls(const void *a, const void *b)
{
    const struct acl *first = a, *second = b;

    if (first->permission != second->permission)
        return first->permission - second->permission;
    if (first->resource != second->resource)
        return first->resource - second->resource;
    return str_cmp(prefix_of(first), prefix_of(second));
}

static void list_narrower_denies(struct planner *self, const struct acl *allow, acl_list *denies)
{
    const acl_list *source = &self->facts->source;
    struct acl first = *allow;
    size_t at = 0;

    first.permission = ACL_DENY;
    for (size_t end = source->count; at < end;) {
        size_t middle = at + (end - at) / 2;
        if (compare_acls(&source->items[middle], &first) < 0)
            at = middle + 1;
        else
            end = middle;
    }

    for (; at < source->count; at++, self->steps++) {
        const struct acl *deny = &source->items[at];
        if (deny->permission != ACL_DENY || deny->resource != allow->resource ||
            !covers(allow, prefix_of(deny)))
            break;
        if (may_limit(deny, allow) && !is_on_promoted(self, deny))
            vec_push(denies, *deny);
    }
}

/* One that is wanted as it is needs no narrowed copy. All DENYs are decided before the first ALLOW. */
static void list_wider_denies(struct planner *self, const struct acl *allow, acl_list *denies)
{
    const struct acl_set *set;

    for (size_t at = 0; (set = next_wider(self, &self->source[ACL_DENY], allow, &at));)
        for (size_t i = 0; i < set->list.count; i++) {
            const struct acl *deny = &set->list.items[i];
            if (may_limit(deny, allow) && !map_get_str(&self->wanted, key_of(self, deny)))
                vec_push(denies, with_name(*deny, allow->pattern, allow->name));
        }
}

/* Wants it with the DENYs that limit it. false: one of them would change the rights on a promoted topic. */
static bool try_copy(struct planner *self, struct acl acl)
{
    acl_list needed = {0};
    bool possible = true;

    if (acl.permission == ACL_ALLOW)
        list_wider_denies(self, &acl, &needed);
    if (acl.permission == ACL_ALLOW && is_pattern(&acl))
        list_narrower_denies(self, &acl, &needed);
    vec_push(&needed, acl);

    for (size_t i = 0; possible && i < needed.count; i++)
        possible = !changes_promoted(self, &needed.items[i]);
    for (size_t i = 0; possible && i < needed.count; i++)
        want(self, needed.items[i]);

    vec_free(&needed);
    return possible;
}

static void copy_to_topics(struct planner *self, const struct acl *acl, int kinds)
{
    const struct plan_topic *topic;

    for (size_t at = 0; (topic = next_topic(self, acl, kinds, &at));)
        try_copy(self, with_name(*acl, ACL_LITERAL, topic->name));
}

/* ---- what is wanted ---- */

static void keep_if_used(struct planner *self, const struct acl *made)
{
    /* Any group may have moved here, and a client that has moved may have created a local topic. */
    bool used = made->resource != ACL_TOPIC || covers_topic(self, made, PLAN_PROMOTED | PLAN_LOCAL);

    if (is_on_promoted(self, made))
        want(self, *made);
    else if (used && is_implied(self, &self->source[made->permission], *made) && !try_copy(self, *made))
        copy_to_topics(self, made, PLAN_LOCAL);
}

static void take_topic_acl(struct planner *self, const struct acl *acl)
{
    const struct selection *selection = self->facts->selection;
    bool selected =
        (!is_pattern(acl) || selection->open_ended_topics) && selection_has_topic(selection, prefix_of(acl));

    if (is_on_promoted(self, acl))
        return;
    if (!selected || covers_topic(self, acl, PLAN_LOCAL) || !try_copy(self, *acl))
        copy_to_topics(self, acl, PLAN_MIRRORED);
}

static bool is_client_acl_copied(const struct acl_facts *facts, const struct acl *acl)
{
    const struct selection *selection = facts->selection;
    bool deny = acl->permission == ACL_DENY;

    /* With allow.everyone.if.no.acl.found even a DENY on * would lock out the other clients. */
    if (is_wildcard(acl) && facts->shared && (facts->open || !deny))
        return false;
    if ((is_pattern(acl) && deny) || acl->resource == ACL_TXN_ID || selection->all_groups)
        return true;
    return !is_wildcard(acl) && (!is_pattern(acl) || selection->open_ended_groups) &&
           selection_has_group(selection, acl->name);
}

static void take_source_acl(struct planner *self, const struct acl *acl)
{
    if (map_get_str(&self->wanted, key_of(self, acl)))
        return;

    if (acl->resource == ACL_TOPIC)
        take_topic_acl(self, acl);
    else if (is_client_acl_copied(self->facts, acl))
        try_copy(self, *acl);
    else if (is_wildcard(acl) && !has(self, self->facts->here, acl))
        vec_push(&self->plan->left_out, *acl);
}

static void choose(struct planner *self, int permission)
{
    const acl_list *source = &self->facts->source;

    for (size_t i = 0; i < self->made.count && has_room(self); i++)
        if (self->made.items[i].permission == permission)
            keep_if_used(self, &self->made.items[i]);

    for (size_t i = 0; i < source->count && has_room(self); i++)
        if (source->items[i].permission == permission)
            take_source_acl(self, &source->items[i]);
}

/* ---- the changes ---- */

static void list_removals(struct planner *self, int permission)
{
    for (size_t i = 0; i < self->made.count; i++) {
        const struct acl *made = &self->made.items[i];
        const struct plan_topic *topic;
        if (made->permission != permission || map_get_str(&self->wanted, key_of(self, made)))
            continue;

        for (size_t at = 0; (topic = next_topic(self, made, PLAN_PROMOTED, &at));)
            want(self, with_name(*made, ACL_LITERAL, topic->name));
        vec_push(&self->plan->remove, *made);
    }
}

static void list_additions(struct planner *self, int permission)
{
    for (size_t i = 0; i < self->missing.count; i++) {
        struct acl acl = self->missing.items[i];
        if (acl.permission != permission)
            continue;

        acl.principal = arena_str(&self->plan->arena, acl.principal);
        acl.host = arena_str(&self->plan->arena, acl.host);
        vec_push(&self->plan->add, acl);
    }
}

/* If somebody deleted one here and adds it again later, it is not the mirror's. */
static void list_forgotten(struct planner *self)
{
    struct str key;
    void *unused;

    for (size_t at = 0; map_next_key(self->facts->made, &at, &key, &unused);)
        if (!map_get_str(&self->present, key) && !map_get_str(&self->wanted, key))
            vec_push(&self->plan->forget, key);
}

static void note_if_made(void *context, const struct acl *acl)
{
    struct planner *self = context;
    struct str key = key_of(self, acl);

    if (!map_get_str(self->facts->made, key))
        return;
    map_put_str(&self->present, key, self);
    vec_push(&self->made, *acl);
}

static int compare_topics(const void *a, const void *b)
{
    return str_cmp(((const struct plan_topic *)a)->name, ((const struct plan_topic *)b)->name);
}

bool acl_plan_make(struct acl_facts *facts, struct acl_plan *plan)
{
    struct planner self = {.facts = facts, .plan = plan};

    *plan = (struct acl_plan){0};
    if (facts->topics.count)
        qsort(facts->topics.items, facts->topics.count, sizeof *facts->topics.items, compare_topics);
    if (facts->source.count)
        qsort(facts->source.items, facts->source.count, sizeof *facts->source.items, compare_acls);
    for (size_t i = 0; i < facts->source.count && has_room(&self); i++) {
        const struct acl *acl = &facts->source.items[i];
        if (!has(&self, &self.source[acl->permission], acl))
            acls_add(&self.source[acl->permission], acl);
    }
    acls_each(facts->here, note_if_made, &self);

    choose(&self, ACL_DENY);
    choose(&self, ACL_ALLOW);
    list_removals(&self, ACL_ALLOW);
    list_removals(&self, ACL_DENY);
    list_additions(&self, ACL_DENY);
    list_additions(&self, ACL_ALLOW);
    list_forgotten(&self);
    bool complete = has_room(&self);

    acls_free(&self.source[ACL_DENY]);
    acls_free(&self.source[ACL_ALLOW]);
    vec_free(&self.made);
    vec_free(&self.missing);
    map_free(&self.wanted);
    map_free(&self.present);
    buf_free(&self.key);
    return complete;
}

void acl_plan_free(struct acl_plan *plan)
{
    vec_free(&plan->add);
    vec_free(&plan->remove);
    vec_free(&plan->left_out);
    vec_free(&plan->forget);
    arena_free(&plan->arena);
}
