/* principal_test.c - from the name in a certificate to that of a user. */
#include "broker/base/net/principal.h"

#include <criterion/criterion.h>

static const char *map(const char *rules, const char *name, struct buf *user)
{
    struct principal_rules *parsed;
    struct buf why = {0};
    user->size = 0;
    cr_assert_eq(principal_rules_new(str_of(rules), &parsed, &why), OK, "%s", rules);
    bool known = principal_of(parsed, str_of(name), user);
    buf_put_u8(user, 0);
    principal_rules_free(parsed);
    return known ? (const char *)user->data : NULL;
}

Test(principal, goes_by_the_first_rule_that_fits)
{
    static const char rules[] = "RULE:^CN=(.*?),OU=ServiceUsers.*$/$1/L, "
                                "RULE:^CN=(.*?),OU=(.*?),O=(.*?),L=(.*?),ST=(.*?),C=(.*?)$/$1@$2/L, "
                                "RULE:^cn=(.*?),ou=(.*?),dc=(.*?),dc=(.*?)$/$1@$2/U ,, "
                                "RULE:^.*[Cc][Nn]=([a-zA-Z0-9.]*).*$/$1/U,DEFAULT";
    static const char *const cases[][3] = {
        {rules, "CN=Duke,OU=ServiceUsers,O=Org,C=US", "duke"},
        {rules, "CN=Duke,OU=SME,O=mycp,L=Fulton,ST=MD,C=US", "duke@sme"},
        {rules, "cn=duke,ou=sme,dc=mycp,dc=com", "DUKE@SME"},
        {rules, "cN=duke,OU=JavaSoft,O=Sun Microsystems", "DUKE"},
        {rules, "OU=JavaSoft,O=Sun Microsystems,C=US", "OU=JavaSoft,O=Sun Microsystems,C=US"},
        {"DEFAULT", "CN=a", "CN=a"},
        {"", "CN=a", NULL},
        {"RULE:CN=b/b/", "CN=a", NULL},
        {"RULE:CN=(.)/$0-$12-$2-\\$1-\\//", "CN=a", "CN=a-a2-$2-$1-/"},
        {"RULE:^CN=((\\\\, *|\\w)+)(,.*|$)/$1/,DEFAULT", "CN=Tkac\\, Adam,OU=ITZ", "Tkac\\, Adam"},
    };
    struct buf user = {0};
    for (size_t i = 0; i < countof(cases); i++) {
        const char *found = map(cases[i][0], cases[i][1], &user);
        cr_expect((!found && !cases[i][2]) || (found && cases[i][2] && strcmp(found, cases[i][2]) == 0),
                  "%s: %s", cases[i][1], found ? found : "nobody");
    }
    buf_free(&user);
}

Test(principal, refuses_what_is_no_rule)
{
    static const char *const cases[] = {"default",      "DEFAUL",          "DEFAULT/L",   "rule:a/b/",
                                        "RULE:CN=a/$1", "RULE:a/b/L/U",    "RULE:a/L",    "RULE:a/b/LU",
                                        "RULE:(a/b/",   "DEFAULT DEFAULT", "RULE:\xe4/b/"};
    for (size_t i = 0; i < countof(cases); i++) {
        struct principal_rules *rules;
        struct buf why = {0};
        cr_expect_eq(principal_rules_new(str_of(cases[i]), &rules, &why), ERR_INVALID, "%s", cases[i]);
        cr_expect(why.size > 0);
        buf_free(&why);
    }
}
