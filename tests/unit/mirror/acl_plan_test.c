/* acl_plan_test.c - random histories of a mirror's ACLs, judged by the authorizer after every single change.
 */
#include "broker/base/metadata/mirrors.h"
#include "broker/services/mirror/acl_plan.h"
#include "common/prng.h"

#include <criterion/criterion.h>

enum { SEEDS = 150, EVENTS = 60, NAMES = 7 };

static const char *const names[NAMES] = {"a", "aa", "ab", "aba", "abb", "b", "ba"};
static const char *const expressions[] = {".*", "a.*", "ab.*", "a.*|b.*", "aba", "b.*"};

struct world {
    struct prng prng;
    int seed;
    acl_list source_list;
    struct acls source, here;
    struct map made;
    struct selection selection;
    bool open;
    int kinds[NAMES]; /* Of the topics; 0: there is none. */
};

#define PICK(world, array) (array)[prng_below(&(world)->prng, countof(array))]

static bool one_in(struct world *world, uint64_t count)
{
    return prng_below(&world->prng, count) == 0;
}

/* A bit for each user and operation. Ann and Eve are in a group. */
static int rights(const struct acls *acls, bool open, enum acl_resource resource, int name)
{
    static const char *const users[] = {"ann", "bob", "eve"};
    static const enum acl_operation operations[] = {ACL_READ, ACL_DELETE, ACL_DESCRIBE};
    const struct acl_rules rules = {.on = true, .known = true, .open = open};
    const struct user_group ops = user_group_of(STR("ops"));
    int bits = 0;

    for (int i = 0; i < 9; i++) {
        struct acl_who who = {&rules, acls, str_of(users[i / 3]), STR("10.0.0.1"), {&ops, i / 3 != 1}};
        bits |= acl_may(&who, operations[i % 3], resource, str_of(names[name])) << i;
    }
    return bits;
}

static void alter(struct world *world)
{
    struct config_set set = {0};
    const char *exclude = one_in(world, 4) ? "ab" : "";

    map_put_str(&set.values, STR("mirror.topics.include"), (void *)(uintptr_t)PICK(world, expressions));
    map_put_str(&set.values, STR("mirror.groups.include"), (void *)(uintptr_t)PICK(world, expressions));
    map_put_str(&set.values, STR("mirror.topics.exclude"), (void *)(uintptr_t)exclude);
    selection_set(&world->selection, &set);
    map_free(&set.values);
}

static void add_at_source(struct world *world)
{
    static const char *const principals[] = {"User:ann", "User:bob", "User:*", "Group:ops"};
    static const char *const hosts[] = {"*", "*", "10.0.0.0/8", "10.0.0.2"};
    static const int8_t operations[] = {ACL_ALL, ACL_READ, ACL_DELETE, ACL_DESCRIBE};
    struct acl acl = {.pattern = ACL_LITERAL, .name = STR("*")};

    acl.resource = one_in(world, 3) ? ACL_GROUP : ACL_TOPIC;
    acl.permission = one_in(world, 3) ? ACL_DENY : ACL_ALLOW;
    acl.operation = PICK(world, operations);
    acl.principal = str_of(PICK(world, principals));
    acl.host = str_of(PICK(world, hosts));
    if (!one_in(world, 5)) {
        acl.pattern = one_in(world, 3) ? ACL_LITERAL : ACL_PREFIXED;
        acl.name = str_of(PICK(world, names));
    }

    if (acls_has(&world->source, &acl))
        return;
    acls_add(&world->source, &acl);
    vec_push(&world->source_list, acl);
}

static void remove_at_source(struct world *world)
{
    if (!world->source_list.count)
        return;

    size_t at = prng_below(&world->prng, world->source_list.count);
    acls_remove(&world->source, &world->source_list.items[at]);
    vec_remove(&world->source_list, at);
}

static void change_topic(struct world *world)
{
    size_t name = prng_below(&world->prng, NAMES);
    int *kind = &world->kinds[name];

    if (*kind)
        *kind = *kind == PLAN_MIRRORED ? PLAN_PROMOTED : 0;
    else if (one_in(world, 4))
        *kind = PLAN_LOCAL;
    else if (selection_has_topic(&world->selection, str_of(names[name])))
        *kind = PLAN_MIRRORED;
}

/* `before`: the ACLs here when the plan was made. */
static void check_step(const struct world *world, const struct acls *before)
{
    for (int i = 0; i < 2 * NAMES; i++) {
        enum acl_resource resource = i < NAMES ? ACL_TOPIC : ACL_GROUP;
        int name = i % NAMES, kind = i < NAMES ? world->kinds[name] : 0;
        bool open = world->open && (kind & (PLAN_MIRRORED | PLAN_PROMOTED));
        int now = rights(&world->here, open, resource, name), old = rights(before, open, resource, name);

        if (kind == PLAN_PROMOTED && now != old)
            cr_assert_fail("seed %d: the rights on the promoted topic %s changed", world->seed, names[name]);
        if (now & ~old & ~rights(&world->source, open, resource, name))
            cr_assert_fail("seed %d: a step gave a right on %s that the source does not", world->seed,
                           names[name]);
    }
}

static void check_result(const struct world *world)
{
    for (int i = 0; i < 2 * NAMES; i++) {
        enum acl_resource resource = i < NAMES ? ACL_TOPIC : ACL_GROUP;
        int name = i % NAMES, kind = i < NAMES ? world->kinds[name] : 0;
        bool open = world->open && kind == PLAN_MIRRORED;
        int ours = rights(&world->here, open, resource, name),
            theirs = rights(&world->source, open, resource, name);

        if (kind == PLAN_MIRRORED && ours != theirs)
            cr_assert_fail("seed %d: the rights on the mirrored topic %s differ", world->seed, names[name]);
        if (kind != PLAN_PROMOTED && (ours & ~theirs))
            cr_assert_fail("seed %d: an ALLOW on %s outreaches the source's", world->seed, names[name]);
    }
}

static void apply(struct world *world, const struct acl *acl, bool remove)
{
    struct buf key = {0};

    mirror_acl_key(acl, &key);
    if (remove) {
        acls_remove(&world->here, acl);
        verify(map_remove(&world->made, key.data, key.size) != NULL);
    } else {
        acls_add(&world->here, acl);
        map_put(&world->made, key.data, key.size, world);
    }
    buf_free(&key);
}

/* Applies at most so many changes of one plan, and yields how many it had. */
static size_t run_round(struct world *world, size_t most)
{
    struct acls before;
    struct acl_plan plan;
    struct acl_facts facts = {.source = world->source_list,
                              .here = &before,
                              .made = &world->made,
                              .selection = &world->selection,
                              .open = world->open};

    acls_copy(&before, &world->here);
    for (int i = 0; i < NAMES; i++) {
        facts.shared |= world->kinds[i] == PLAN_LOCAL;
        if (world->kinds[i])
            vec_push(&facts.topics,
                     ((struct plan_topic){str_of(names[i]), (enum plan_topic_kind)world->kinds[i]}));
    }
    verify(acl_plan_make(&facts, &plan));

    size_t count = plan.add.count + plan.remove.count;
    for (size_t i = 0; i < count && i < most; i++) {
        bool remove = i >= plan.add.count;
        apply(world, remove ? &plan.remove.items[i - plan.add.count] : &plan.add.items[i], remove);
        check_step(world, &before);
    }

    acl_plan_free(&plan);
    vec_free(&facts.topics);
    acls_free(&before);
    return count;
}

static void settle(struct world *world)
{
    run_round(world, SIZE_MAX);
    check_result(world);
    for (int rounds = 0; run_round(world, SIZE_MAX); rounds++)
        cr_assert_lt(rounds, 3, "seed %d: the plans do not end", world->seed);
}

static void check_alter_keeps_groups(struct world *world)
{
    int before[NAMES];

    settle(world);
    for (int i = 0; i < NAMES; i++)
        before[i] = rights(&world->here, false, ACL_GROUP, i);

    alter(world);
    settle(world);
    for (int i = 0; i < NAMES; i++)
        if (before[i] & ~rights(&world->here, false, ACL_GROUP, i))
            cr_assert_fail("seed %d: new settings took a right on group %s", world->seed, names[i]);
}

static void end_world(struct world *world)
{
    vec_free(&world->source_list);
    acls_free(&world->source);
    acls_free(&world->here);
    map_free(&world->made);
    selection_free(&world->selection);
}

Test(acl_plan, no_change_outreaches_the_source_or_touches_a_promoted_topic)
{
    static void (*const events[])(struct world *) = {
        add_at_source, add_at_source, add_at_source, remove_at_source,        remove_at_source,
        change_topic,  change_topic,  change_topic,  check_alter_keeps_groups};
    size_t copied = 0;

    for (int seed = 0; seed < SEEDS; seed++) {
        struct world world = {.prng = {(uint64_t)seed}, .seed = seed, .open = seed % 2};
        alter(&world);
        for (int i = 0; i < EVENTS; i++) {
            PICK(&world, events)(&world);
            if (one_in(&world, 2))
                settle(&world);
            else
                run_round(&world, prng_below(&world.prng, 3));
        }

        copied += world.made.count;
        end_world(&world);
    }
    cr_expect_gt(copied, SEEDS);
}

/* Otherwise the mirror would later remove an equal ACL of the operator's, which may be a DENY. */
Test(acl_plan, a_copied_acl_that_is_gone_on_both_sides_is_forgotten)
{
    struct world world = {0};
    struct acl_plan plan;
    alter(&world);
    add_at_source(&world);
    apply(&world, &world.source_list.items[0], false);
    acls_remove(&world.here, &world.source_list.items[0]);

    cr_assert(acl_plan_make(
        &(struct acl_facts){.here = &world.here, .made = &world.made, .selection = &world.selection}, &plan));
    cr_expect_eq(plan.forget.count, 1);

    acl_plan_free(&plan);
    end_world(&world);
}
