/* acl_test.c - who may do what, by the rules of Kafka's StandardAuthorizer. */
#include "broker/base/acl/acl.h"

#include <criterion/criterion.h>

static struct acls acls;
static struct acl_rules rules;

static struct acl binding(int resource, int pattern, const char *name, const char *principal,
                          const char *host, int operation, int permission)
{
    return (struct acl){(int8_t)resource, (int8_t)pattern,   (int8_t)operation, (int8_t)permission,
                        str_of(name),     str_of(principal), str_of(host)};
}

static void add(int pattern, const char *name, const char *principal, int operation, int permission)
{
    struct acl acl = binding(ACL_TOPIC, pattern, name, principal, "*", operation, permission);
    cr_assert_null(acl_fault(&acl));
    acls_add(&acls, &acl);
}

static void begin(const char *super_users, bool open)
{
    struct buf why = {0};
    cr_assert_eq(acl_rules_init(&rules, STR("org.apache.kafka.metadata.authorizer.StandardAuthorizer"),
                                str_of(super_users), open, &why),
                 OK);
    rules.known = true;
}

static void end(void)
{
    acls_free(&acls);
    acl_rules_free(&rules);
}

static struct acl_who who(const char *user, const char *host)
{
    return (struct acl_who){&rules, &acls, str_of(user), str_of(host), {0}};
}

static bool may(const char *user, enum acl_operation operation, const char *topic)
{
    struct acl_who one = who(user, "10.0.0.1");
    return acl_may(&one, operation, ACL_TOPIC, str_of(topic));
}

Test(acl, a_binding_that_denies_wins)
{
    begin("User:root", false);
    add(ACL_PREFIXED, "pay", "User:alice", ACL_ALL, ACL_ALLOW);
    add(ACL_PREFIXED, "payroll", "User:alice", ACL_READ, ACL_DENY);
    add(ACL_LITERAL, "pay-out", "User:*", ACL_WRITE, ACL_DENY);
    add(ACL_LITERAL, "*", "User:*", ACL_DESCRIBE, ACL_ALLOW);
    cr_assert(may("alice", ACL_READ, "payments"));
    cr_assert(may("alice", ACL_READ, "pay"));
    cr_assert_not(may("alice", ACL_READ, "payroll-2026"));
    cr_assert(may("alice", ACL_WRITE, "payroll-2026"));
    cr_assert(may("alice", ACL_DESCRIBE, "payroll-2026"), "to deny READ denies nothing else");
    cr_assert_not(may("alice", ACL_WRITE, "pay-out"));
    cr_assert(may("alice", ACL_WRITE, "pay-outs"));
    cr_assert_not(may("alice", ACL_READ, "pa"));
    cr_assert(may("bob", ACL_DESCRIBE, "pa"));
    cr_assert_not(may("bob", ACL_READ, "payments"));
    cr_assert(may("root", ACL_WRITE, "pay-out"), "a super user is asked for nothing");
    end();
}

Test(acl, some_operations_allow_to_describe)
{
    static const struct {
        enum acl_operation given, asked;
        bool may;
    } cases[] = {
        {ACL_READ, ACL_DESCRIBE, true},
        {ACL_WRITE, ACL_DESCRIBE, true},
        {ACL_DELETE, ACL_DESCRIBE, true},
        {ACL_ALTER, ACL_DESCRIBE, true},
        {ACL_CREATE, ACL_DESCRIBE, false},
        {ACL_ALTER_CONFIGS, ACL_DESCRIBE, false},
        {ACL_ALTER_CONFIGS, ACL_DESCRIBE_CONFIGS, true},
        {ACL_ALTER, ACL_DESCRIBE_CONFIGS, false},
        {ACL_DESCRIBE, ACL_READ, false},
        {ACL_ALL, ACL_ALTER_CONFIGS, true},
    };
    for (size_t i = 0; i < countof(cases); i++) {
        begin("", false);
        add(ACL_LITERAL, "t", "User:alice", cases[i].given, ACL_ALLOW);
        cr_expect_eq(may("alice", cases[i].asked, "t"), cases[i].may, "%s allows %s",
                     acl_operation_name(cases[i].given), acl_operation_name(cases[i].asked));
        end();
        acls = (struct acls){0};
    }
}

Test(acl, without_a_binding_for_the_resource_the_setting_decides)
{
    begin("", true);
    cr_assert(may("bob", ACL_WRITE, "t"));
    add(ACL_LITERAL, "t", "User:alice", ACL_READ, ACL_ALLOW);
    cr_assert_not(may("bob", ACL_WRITE, "t"), "there is one now, if not for him");
    cr_assert(may("bob", ACL_WRITE, "u"));
    rules.known = false;
    cr_assert_not(may("bob", ACL_WRITE, "u"), "there may be bindings that this node has not heard of");
    end();
}

Test(acl, hosts_are_addresses_or_nets)
{
    static const struct {
        const char *pattern, *host;
        bool fits;
    } cases[] = {
        {"*", "10.1.2.3", true},
        {"10.1.2.3", "10.1.2.3", true},
        {"10.1.2.3", "10.1.2.33", false},
        {"10.1.0.0/16", "10.1.255.3", true},
        {"10.1.0.0/16", "10.2.0.3", false},
        {"10.1.2.4/31", "10.1.2.5", true},
        {"10.1.2.4/31", "10.1.2.6", false},
        {"0.0.0.0/0", "10.1.2.6", true},
        {"0.0.0.0/0", "::1", false},
        {"2001:db8::/32", "2001:db8:1::7", true},
        {"2001:db8::/32", "2001:db9::7", false},
        {"2001:db8:0:0:0:0:0:7", "2001:db8::7", true},
        {"::1", "0:0:0:0:0:0:0:1", true},
        {"::1", "::2", false},
    };
    static const char *const bad[] = {"10.1.0.0/33", "10.1.0/16", "10.1.0.0/",  "10.1.0.256/8",
                                      "::/129",      "1::2::3/8", "a/b",        "10.1.0.0./8",
                                      "1:2:3/8",     "/8",        "10.1.0.0/8x"};
    for (size_t i = 0; i < countof(cases); i++)
        cr_expect_eq(acl_host_fits(str_of(cases[i].pattern), str_of(cases[i].host)), cases[i].fits, "%s %s",
                     cases[i].pattern, cases[i].host);
    for (size_t i = 0; i < countof(bad); i++)
        cr_expect_not(acl_host_good(str_of(bad[i])), "%s", bad[i]);
    cr_assert(acl_host_good(STR("10.1.0.0/8")));
}

/* An idempotent producer needs no more than a topic that he may write to. */
Test(acl, finds_out_whether_there_is_any_topic)
{
    begin("", false);
    struct acl_who alice = who("alice", "::1");
    cr_assert_not(acl_may_somewhere(&alice, ACL_WRITE, ACL_TOPIC));
    add(ACL_LITERAL, "t", "User:alice", ACL_WRITE, ACL_ALLOW);
    cr_assert(acl_may_somewhere(&alice, ACL_WRITE, ACL_TOPIC));
    cr_assert_not(acl_may_somewhere(&alice, ACL_READ, ACL_TOPIC));
    add(ACL_PREFIXED, "t", "User:*", ACL_WRITE, ACL_DENY);
    cr_assert_not(acl_may_somewhere(&alice, ACL_WRITE, ACL_TOPIC));
    add(ACL_PREFIXED, "u", "User:alice", ACL_WRITE, ACL_ALLOW);
    add(ACL_LITERAL, "u", "User:alice", ACL_WRITE, ACL_DENY);
    cr_assert(acl_may_somewhere(&alice, ACL_WRITE, ACL_TOPIC),
              "u is denied, but not all that begins with it");
    add(ACL_LITERAL, "*", "User:alice", ACL_ALL, ACL_DENY);
    cr_assert_not(acl_may_somewhere(&alice, ACL_WRITE, ACL_TOPIC));
    end();
}

Test(acl, tells_all_that_somebody_may_do)
{
    begin("User:root", false);
    struct acl_who alice = who("alice", "::1"), root = who("root", "::1");
    add(ACL_LITERAL, "t", "User:alice", ACL_READ, ACL_ALLOW);
    cr_assert_eq(acl_operations(&alice, ACL_TOPIC, STR("t")), 1 << ACL_READ | 1 << ACL_DESCRIBE);
    cr_assert_eq(acl_operations(&root, ACL_TOPIC, STR("t")), 3576);
    cr_assert_eq(acl_operations(&root, ACL_CLUSTER, ACL_CLUSTER_NAME), 8096);
    cr_assert_eq(acl_operations(&root, ACL_GROUP, STR("g")), 3400);
    end();
}

/* CVE-2024-27309: to take one away must not change what the others mean. */
Test(acl, taking_one_away_leaves_the_others_and_the_copies)
{
    struct acls copy;
    begin("", true);
    add(ACL_LITERAL, "t", "User:alice", ACL_READ, ACL_ALLOW);
    add(ACL_LITERAL, "t", "User:bob", ACL_READ, ACL_ALLOW);
    add(ACL_PREFIXED, "t", "User:carol", ACL_READ, ACL_ALLOW);
    acls_copy(&copy, &acls);
    struct acl gone = binding(ACL_TOPIC, ACL_LITERAL, "t", "User:bob", "*", ACL_READ, ACL_ALLOW);
    acls_remove(&acls, &gone);
    cr_assert_not(acls_has(&acls, &gone));
    cr_assert(acls_has(&copy, &gone));
    cr_assert(may("alice", ACL_READ, "t"));
    cr_assert_not(may("bob", ACL_READ, "t"));
    gone = binding(ACL_TOPIC, ACL_PREFIXED, "t", "User:carol", "*", ACL_READ, ACL_ALLOW);
    acls_remove(&acls, &gone);
    cr_assert_eq(acls.count, 1);
    cr_assert_not(may("carol", ACL_READ, "t"));
    cr_assert(may("carol", ACL_READ, "tt"));
    acls_free(&copy);
    end();
}

static int fitting;

static void count_fitting(void *filter, const struct acl *acl)
{
    fitting += acl_fits(filter, acl);
}

Test(acl, filters_find_by_pattern_or_by_what_is_about_a_name)
{
    static const struct {
        int pattern;
        const char *name;
        int fit;
    } cases[] = {{ACL_ANY, NULL, 4},      {ACL_ANY, "to", 2},    {ACL_LITERAL, "to", 1},
                 {ACL_PREFIXED, "to", 1}, {ACL_MATCH, "to", 3},  {ACL_MATCH, "topic", 3},
                 {ACL_MATCH, "t", 1},     {ACL_LITERAL, "*", 1}, {ACL_PREFIXED, NULL, 1}};
    begin("", false);
    add(ACL_LITERAL, "to", "User:a", ACL_READ, ACL_ALLOW);
    add(ACL_PREFIXED, "to", "User:a", ACL_READ, ACL_ALLOW);
    add(ACL_LITERAL, "topic", "User:a", ACL_READ, ACL_ALLOW);
    add(ACL_LITERAL, "*", "User:b", ACL_READ, ACL_DENY);
    for (size_t i = 0; i < countof(cases); i++) {
        struct acl filter = binding(ACL_ANY, cases[i].pattern, cases[i].name, NULL, NULL, ACL_ANY, ACL_ANY);
        fitting = 0;
        acls_each(&acls, count_fitting, &filter);
        cr_expect_eq(fitting, cases[i].fit, "%s %s: %d", acl_pattern_name(cases[i].pattern), cases[i].name,
                     fitting);
    }
    end();
}

Test(acl, settings_say_what_is_wrong_with_them)
{
    struct buf why = {0};
    cr_assert_eq(
        acl_rules_init(&rules, STR("kafka.security.authorizer.AclAuthorizer"), STR_NULL, false, &why),
        ERR_INVALID);
    buf_put_u8(&why, 0);
    cr_assert(strstr((char *)why.data, "StandardAuthorizer"));
    cr_assert_eq(acl_rules_init(&rules, STR_NULL, STR("User:a,b"), false, &why), OK);
    /* As in Kafka, only an authorizer reads super.users, and it accepts principals of any type. */
    struct str standard = STR("org.apache.kafka.metadata.authorizer.StandardAuthorizer");
    acl_rules_free(&rules);
    cr_assert_eq(acl_rules_init(&rules, STR_NULL, STR("alice"), false, &why), OK);
    cr_assert_eq(acl_rules_init(&rules, standard, STR("Group:alice"), false, &why), OK);
    cr_assert_eq(rules.super_users.count, 0);
    cr_assert_eq(acl_rules_init(&rules, standard, STR("alice"), false, &why), ERR_INVALID);
    begin(" User:a ; User:CN=b c,O=Example,C=DE;", false);
    cr_assert(may("CN=b c,O=Example,C=DE", ACL_READ, "t"));
    cr_assert(may("a", ACL_READ, "t"));
    cr_assert_not(may("b", ACL_READ, "t"));
    buf_free(&why);
    end();
}
