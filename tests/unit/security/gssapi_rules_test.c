/* gssapi_rules_test.c - Kerberos principals map to the users that Kafka computes. */
#include "broker/base/sasl/gssapi_rules.h"

#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>

/* "=USER", "rejected" or "invalid", with the default realm A.COM. */
static const char *map(const char *text, const char *principal, struct buf *out)
{
    struct gssapi_rules *rules;
    out->size = 0;
    if (gssapi_rules_new(str_of(text), &rules, out))
        return "invalid";
    buf_put_u8(out, '=');
    const char *failure =
        gssapi_rules_apply(rules, (struct gssapi_name){str_of(principal), STR("A.COM")}, out);
    buf_put_u8(out, 0);
    gssapi_rules_free(rules);
    return failure ? "rejected" : (const char *)out->data;
}

static char *take_field(char **at)
{
    char *field = *at;
    *at += strcspn(*at, "\t\n");
    cr_assert(**at != '\0');
    *(*at)++ = '\0';
    return field;
}

Test(gssapi_rules, give_the_user_that_kafka_computes)
{
    FILE *file = fopen("tests/unit/security/kerberos_rules.tsv", "r");
    struct buf out = {0};
    char line[1024];
    int count = 0;
    cr_assert(file, "run the tests from the project's root");
    while (fgets(line, sizeof line, file)) {
        if (line[0] == '#')
            continue;
        char *at = line;
        const char *rules = take_field(&at), *principal = take_field(&at), *expected = take_field(&at);
        cr_expect_str_eq(map(rules, principal, &out), expected, "%s with %s", principal, rules);
        count++;
    }
    cr_expect(count > 400);
    cr_expect(fclose(file) == 0);
    buf_free(&out);
}

static void draw_word(unsigned *seed, char word[8])
{
    static const char letters[] = "abzABZ09.-_$\\";
    int size = 1 + rand_r(seed) % 7;
    for (int i = 0; i < size; i++)
        word[i] = letters[(size_t)rand_r(seed) % (sizeof letters - 1)];
    word[size] = '\0';
}

/* A name is data: a $ or a backslash in it means nothing to a format or a replacement. */
Test(gssapi_rules, keep_any_component_as_it_is_and_admit_only_the_named_realms)
{
    static const char rules[] = "RULE:[2:$2/$1@$0](.*@B\\.COM)s/^.*\\x2f(.*)@.*/$1/, "
                                "RULE:[1:$1@$0](.*@B\\.COM)s/@.*//, DEFAULT";
    static const char *const realms[] = {"A.COM", "B.COM", "a.com", "BxCOM", "B.COM.ORG", "X.A.COM"};
    struct buf out = {0};
    unsigned seed = 1;
    for (int round = 0; round < 500; round++) {
        char primary[8], instance[8], principal[40], user[16];
        draw_word(&seed, primary);
        draw_word(&seed, instance);
        size_t realm = (size_t)rand_r(&seed) % countof(realms);
        bool two = rand_r(&seed) % 2;
        snprintf(principal, sizeof principal, "%s%s%s@%s", primary, two ? "/" : "", two ? instance : "",
                 realms[realm]);
        snprintf(user, sizeof user, "=%s", primary);
        cr_assert_str_eq(map(rules, principal, &out), realm < 2 ? user : "rejected", "%s", principal);
    }
    buf_free(&out);
}

Test(gssapi_rules, reject_a_name_that_is_too_costly_or_not_text)
{
    struct buf out = {0};
    char name[3000] = "";
    memset(name, 'a', sizeof name - 10);
    memcpy(name + sizeof name - 10, "@A.COM", 7);
    cr_expect_str_eq(map("RULE:[1:$1]s/(a|aa)+[bc]/x/,DEFAULT", name, &out), "rejected");
    cr_expect_str_eq(map("DEFAULT", "\xff@A.COM", &out), "rejected");
    cr_expect_eq(strlen(map("DEFAULT", name, &out)), sizeof name - 9);
    buf_free(&out);
}

Test(gssapi_rules, must_be_utf8)
{
    struct gssapi_rules *rules;
    struct buf why = {0};
    cr_expect_eq(gssapi_rules_new(STR("RULE:[1:\xe4$1]"), &rules, &why), ERR_INVALID);
    cr_expect(str_is(buf_text(&why), GSSAPI_RULES_CONFIG ": the value is not UTF-8"));
    buf_free(&why);
}
