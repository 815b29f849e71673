/* acl_compare_test.c - random pairs of ACLs, judged by the authorizer. */
#include "broker/base/acl/compare.h"
#include "common/prng.h"

#include <criterion/criterion.h>

enum { SEEDS = 20000, ACLS_MAX = 5, CLIENTS = 12 };

#define PICK(prng, array) (array)[prng_below(prng, countof(array))]

static void draw_acls(struct prng *prng, struct acls *acls)
{
    static const char *const names[] = {"*", "a", "ab", "b"};
    static const char *const principals[] = {"User:ann", "User:eve", "User:*", "Group:ops"};
    static const char *const hosts[] = {"*", "*", "10.0.0.1", "10.0.0.0/24"};
    static const int8_t operations[] = {ACL_ALL, ACL_READ, ACL_WRITE, ACL_DESCRIBE};

    for (uint64_t left = prng_below(prng, ACLS_MAX); left > 0; left--) {
        struct acl acl = {.resource = ACL_TOPIC};
        acl.name = str_of(PICK(prng, names));
        acl.pattern = str_is(acl.name, "a") ? ACL_PREFIXED : ACL_LITERAL;
        acl.operation = PICK(prng, operations);
        acl.permission = prng_below(prng, 3) ? ACL_ALLOW : ACL_DENY;
        acl.principal = str_of(PICK(prng, principals));
        acl.host = str_of(PICK(prng, hosts));
        if (!acls_has(acls, &acl))
            acls_add(acls, &acl);
    }
}

/* A bit for each client that may. */
static int allowed(const struct acls *acls, bool is_open, enum acl_operation operation, struct str topic)
{
    static const char *const users[] = {"ann", "bob", "eve"};
    const struct acl_rules rules = {.on = true, .known = true, .open = is_open};
    const struct user_group ops = user_group_of(STR("ops"));
    int bits = 0;

    for (int i = 0; i < CLIENTS; i++) {
        struct acl_who who = {
            &rules, acls, str_of(users[i / 4]), str_of(i % 2 ? "10.0.0.1" : "10.0.0.2"), {&ops, i / 2 % 2}};
        bits |= acl_may(&who, operation, ACL_TOPIC, topic) << i;
    }
    return bits;
}

static void check_return(uint64_t seed)
{
    struct prng prng = {seed};
    struct acls earlier = {0}, later = {0};
    draw_acls(&prng, &earlier);
    draw_acls(&prng, &later);

    struct str name = seed % 8 ? STR("ab") : STR("b");
    struct acl_coverage then = {acls_covering(&earlier, ACL_TOPIC, STR("ab")), prng_below(&prng, 2)};
    struct acl_coverage now = {acls_covering(&later, ACL_TOPIC, name), prng_below(&prng, 2)};
    int readers =
        allowed(&earlier, then.is_open, ACL_READ, STR("ab")) & allowed(&later, now.is_open, ACL_READ, name);
    int writers = allowed(&later, now.is_open, ACL_WRITE, name);

    struct acl_comparison plan = {0};
    acl_plan_return(&plan, &(struct acl_return){name, &then, &then});
    cr_assert_eq(plan.changes.count, 0, "seed %d: unchanged ACLs are changed", (int)seed);

    acl_plan_return(&plan, &(struct acl_return){name, &then, &now});
    for (size_t i = 0; i < plan.changes.count; i++)
        (plan.changes.items[i].is_removal ? acls_remove : acls_add)(&later, &plan.changes.items[i].acl);
    cr_assert_eq(allowed(&later, now.is_open, ACL_READ, name) & ~readers, 0, "seed %d", (int)seed);
    cr_assert_eq(allowed(&later, now.is_open, ACL_WRITE, name) & ~writers, 0, "seed %d", (int)seed);

    acl_comparison_free(&plan);
    vec_free(&then.sets);
    vec_free(&now.sets);
    acls_free(&earlier);
    acls_free(&later);
}

Test(acl_compare, a_returning_topic_has_no_new_reader_and_nobody_gains_a_right)
{
    for (uint64_t seed = 1; seed <= SEEDS; seed++)
        check_return(seed);
}

Test(acl_compare, an_implied_right_is_one_that_each_client_has)
{
    int implied_count = 0;

    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        struct prng prng = {seed};
        struct acls acls = {0};
        bool is_open = seed % 2;
        draw_acls(&prng, &acls);

        struct acl_coverage first = {acls_covering(&acls, ACL_TOPIC, STR("ab")), is_open};
        struct acl_coverage second = {acls_covering(&acls, ACL_TOPIC, STR("b")), is_open};
        int strangers = allowed(&acls, is_open, ACL_DESCRIBE, STR("ab")) &
                        ~allowed(&acls, is_open, ACL_DESCRIBE, STR("b"));
        bool is_implied = acl_describe_implies(&first, &second);
        cr_assert(!is_implied || !strangers, "seed %d", (int)seed);
        cr_assert(acl_describe_implies(&first, &first), "seed %d", (int)seed);
        implied_count += is_implied;

        vec_free(&first.sets);
        vec_free(&second.sets);
        acls_free(&acls);
    }
    cr_assert_gt(implied_count, SEEDS / 3);
}
