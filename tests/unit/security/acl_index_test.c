/* acl_index_test.c - the indexes of the ACLs, judged by a scan of a plain list. */
#include "broker/base/acl/set.h"
#include "common/prng.h"

#include <criterion/criterion.h>
#include <stdio.h>

enum { SEEDS = 400, STEPS = 150, MANY = 2000 };

#define PICK(prng, array) (array)[prng_below(prng, countof(array))]

static const char *const names[] = {"*", "h", "a", "ab", "abc", "b", "hardcode"};
static const char *const principals[] = {
    "User:ann", "User:eve", "User:*", "Group:ann", "User:", "User:a:b", "Group:ops", "Group:*", "Group:"};
static const char *const groups[] = {"ann", "ops", "*", "", "eve", "Ops"};
static const char *const users[] = {"ann", "eve", "*", "", "a:b", "nobody"};
static const char *const hosts[] = {"*",   "*", "10.0.0.1", "10.0.0.2", "10.0.0.0/24", "0:0:0:0:0:0:0:1",
                                    "none"};
static const char *const addresses[] = {"10.0.0.1", "10.0.0.3", "10.1.0.1", "::1", ""};
static const int8_t operations[] = {ACL_ALL, ACL_READ, ACL_WRITE, ACL_DESCRIBE};
static const int8_t resources[] = {ACL_TOPIC, ACL_TOPIC, ACL_TOPIC, ACL_GROUP};

struct world {
    struct acls acls;
    VEC(struct acl) list;
};

/* ---- the plain way ---- */

struct question {
    struct acl_who who;
    uint64_t group_bits; /* By position in `groups`. */
    enum acl_operation operation;
    enum acl_resource resource;
};

struct outcome {
    bool found, allowed, denied;
};

static bool is_named(const struct acl *acl, const struct question *question)
{
    struct str name = acl->principal;
    if (str_take_prefix(&name, "User:"))
        return name.size > 0 && (str_is(name, "*") || str_eq(name, question->who.user));

    bool is_member = false;
    (void)str_take_prefix(&name, "Group:");
    for (size_t i = 0; i < countof(groups); i++)
        is_member |= (question->group_bits >> i & 1) && str_is(name, groups[i]);
    return is_member && name.size > 0 && !str_is(name, "*");
}

static struct outcome scan(const struct world *world, const struct question *question, struct str name,
                           bool is_whole)
{
    struct outcome outcome = {0};
    for (size_t i = 0; i < world->list.count; i++) {
        const struct acl *acl = &world->list.items[i];
        bool applies =
            acl->pattern == ACL_LITERAL
                ? str_is(acl->name, "*") || (is_whole && str_eq(acl->name, name))
                : acl->name.size <= name.size && str_eq(acl->name, (struct str){name.data, acl->name.size});
        if (!applies || acl->resource != (int)question->resource)
            continue;

        bool counts = acl_covers(acl, question->operation) && is_named(acl, question) &&
                      acl_host_fits(acl->host, question->who.host);
        outcome.found = true;
        outcome.allowed |= counts && acl->permission == ACL_ALLOW;
        outcome.denied |= counts && acl->permission == ACL_DENY;
    }
    return outcome;
}

static bool may_by_scan(const struct world *world, const struct question *question, struct str name)
{
    struct outcome outcome = scan(world, question, name, true);
    return !outcome.denied && (outcome.found ? outcome.allowed : question->who.rules->open);
}

static bool may_somewhere_by_scan(const struct world *world, const struct question *question)
{
    bool may = may_by_scan(world, question, STR("hardcode"));
    for (size_t i = 0; i < world->list.count && !may; i++) {
        const struct acl *acl = &world->list.items[i];
        struct outcome outcome = scan(world, question, acl->name, acl->pattern == ACL_LITERAL);
        may = acl->resource == (int)question->resource && outcome.allowed && !outcome.denied;
    }
    return may;
}

static size_t position_of(const struct world *world, const struct acl *acl)
{
    size_t at = 0;
    while (at < world->list.count && !acl_fits(acl, &world->list.items[at]))
        at++;
    return at;
}

/* ---- random worlds ---- */

/* With few names the sets grow large, and with many the wildcard and the prefixes meet. */
static struct acl draw_acl(struct prng *prng, uint64_t name_count)
{
    struct acl acl = {.resource = PICK(prng, resources)};
    acl.pattern = prng_below(prng, 2) ? ACL_LITERAL : ACL_PREFIXED;
    acl.operation = PICK(prng, operations);
    acl.permission = prng_below(prng, 4) ? ACL_ALLOW : ACL_DENY;
    acl.name = str_of(names[prng_below(prng, name_count)]);
    acl.principal = str_of(PICK(prng, principals));
    acl.host = str_of(PICK(prng, hosts));
    return acl;
}

static void toggle(struct world *world, struct acl acl)
{
    size_t at = position_of(world, &acl);
    bool is_there = at < world->list.count;
    cr_assert(acls_has(&world->acls, &acl) == is_there);

    if (is_there) {
        acls_remove(&world->acls, &acl);
        vec_remove(&world->list, at);
    } else {
        acls_add(&world->acls, &acl);
        vec_push(&world->list, acl);
    }
}

static void check_decisions(const struct world *world, struct prng *prng, int seed)
{
    struct acl_rules rules = {.on = true, .known = true, .open = prng_below(prng, 4) == 0};
    struct question question = {.who = {.rules = &rules, .acls = &world->acls}};
    question.who.user = str_of(PICK(prng, users));
    question.who.host = str_of(PICK(prng, addresses));
    question.operation = (enum acl_operation)PICK(prng, operations);
    question.resource = (enum acl_resource)PICK(prng, resources);
    struct str name = str_of(PICK(prng, names));

    struct user_group_list list = {0};
    question.group_bits = prng_below(prng, 3) ? prng_below(prng, 1 << countof(groups)) : 0;
    for (size_t i = 0; i < countof(groups); i++)
        if (question.group_bits >> i & 1)
            cr_assert(user_group_list_add(&list, str_of(groups[i])));
    question.who.groups = user_groups_of(&list);

    bool may = acl_may(&question.who, question.operation, question.resource, name);
    bool somewhere = acl_may_somewhere(&question.who, question.operation, question.resource);
    if (may != may_by_scan(world, &question, name) || somewhere != may_somewhere_by_scan(world, &question))
        cr_assert_fail("seed %d", seed);
}

struct listing {
    const struct world *world;
    int visits[STEPS + 1]; /* By position in the world's list. */
};

static void note_visit(void *context, const struct acl *acl)
{
    struct listing *listing = context;
    listing->visits[position_of(listing->world, acl)]++;
}

static void check_filter(const struct world *world, struct prng *prng, int seed)
{
    static const int8_t patterns[] = {ACL_ANY, ACL_MATCH, ACL_LITERAL, ACL_PREFIXED};
    struct acl filter = draw_acl(prng, countof(names));
    filter.pattern = PICK(prng, patterns);
    filter.resource = prng_below(prng, 2) ? filter.resource : ACL_ANY;
    filter.operation = prng_below(prng, 4) ? ACL_ANY : filter.operation;
    filter.permission = prng_below(prng, 4) ? ACL_ANY : filter.permission;
    filter.name = prng_below(prng, 2) ? filter.name : STR_NULL;
    filter.principal = prng_below(prng, 2) ? filter.principal : STR_NULL;
    filter.host = prng_below(prng, 2) ? filter.host : STR_NULL;

    struct listing listing = {.world = world};
    acls_each_fitting(&world->acls, &filter, note_visit, &listing);
    for (size_t i = 0; i <= world->list.count; i++)
        if (listing.visits[i] != (i < world->list.count && acl_fits(&filter, &world->list.items[i])))
            cr_assert_fail("seed %d", seed);
}

static void free_world(struct world *world)
{
    acls_free(&world->acls);
    vec_free(&world->list);
}

static void copy_world(struct world *to, const struct world *from)
{
    free_world(to);
    acls_copy(&to->acls, &from->acls);
    for (size_t i = 0; i < from->list.count; i++)
        vec_push(&to->list, from->list.items[i]);
}

Test(acl_index, decisions_and_filters_agree_with_a_scan_also_in_a_copy)
{
    for (int seed = 1; seed <= SEEDS; seed++) {
        struct prng prng = {(uint64_t)seed};
        struct world world = {0}, copy = {0};
        uint64_t name_count = 1 + prng_below(&prng, countof(names));

        for (int step = 0; step < STEPS; step++) {
            uint64_t removals_in_five = step < STEPS / 2 ? 1 : 4;
            if (world.list.count && prng_below(&prng, 5) < removals_in_five)
                toggle(&world, world.list.items[prng_below(&prng, world.list.count)]);
            else
                toggle(&world, draw_acl(&prng, name_count));
            if (prng_below(&prng, 20) == 0)
                copy_world(&copy, &world);

            const struct world *checked = prng_below(&prng, 4) ? &world : &copy;
            check_decisions(checked, &prng, seed);
            check_filter(checked, &prng, seed);
        }
        free_world(&world);
        free_world(&copy);
    }
}

/* ---- corners and growth ---- */

static void add(struct acls *acls, int8_t pattern, const char *name, const char *principal, int8_t permission)
{
    acls_add(acls, &(struct acl){ACL_TOPIC, pattern, ACL_WRITE, permission, str_of(name), str_of(principal),
                                 STR("*")});
}

Test(acl_index, an_allow_on_the_wildcard_counts_on_a_topic_that_only_others_have_acls_on)
{
    struct acls acls = {0};
    struct acl_rules rules = {.on = true, .known = true};
    struct acl_who ann = {&rules, &acls, STR("ann"), STR("10.0.0.1"), {0}};
    add(&acls, ACL_LITERAL, "*", "User:ann", ACL_ALLOW);
    add(&acls, ACL_PREFIXED, "*", "User:ann", ACL_DENY);
    add(&acls, ACL_PREFIXED, "h", "User:ann", ACL_DENY);
    cr_assert_not(acl_may_somewhere(&ann, ACL_WRITE, ACL_TOPIC));

    add(&acls, ACL_LITERAL, "t", "User:eve", ACL_ALLOW);
    cr_assert(acl_may_somewhere(&ann, ACL_WRITE, ACL_TOPIC));
    acls_free(&acls);
}

static int count_candidates(const struct acl_set *set, const char *name, const char *host)
{
    struct acl_search search = acl_set_search(set, str_of(name), str_of(host));
    int count = 0;
    while (acl_search_next(&search))
        count++;
    return count;
}

Test(acl_index, a_search_visits_no_acl_of_another_principal_or_address)
{
    struct acl_set *set = acl_set_new(STR("t"));
    struct acl acl = {ACL_TOPIC, ACL_LITERAL, ACL_READ, ACL_ALLOW, STR("t"), STR_NULL, STR_NULL};
    for (int i = 0; i < MANY; i++) {
        char principal[32], host[32];
        snprintf(principal, sizeof principal, "User:u%d", i);
        snprintf(host, sizeof host, "10.0.%d.%d", i / 256, i % 256);
        acl.principal = str_of(principal);
        acl.host = STR("*");
        acl_set_add(set, &acl);
        acl.principal = STR("User:ann");
        acl.host = str_of(host);
        acl_set_add(set, &acl);
    }

    cr_assert_eq(count_candidates(set, "u7", NULL), 1);
    cr_assert_eq(count_candidates(set, "u7", "*"), 1);
    cr_assert_eq(count_candidates(set, "ann", "10.0.1.7"), 1);
    cr_assert_eq(count_candidates(set, "ann", "*"), 0);
    cr_assert_eq(count_candidates(set, "ann", NULL), MANY);
    cr_assert_eq(count_candidates(set, "eve", NULL), 0);
    acl_set_unref(set);
}
