/* principal_java_test.c - principals are those that Kafka computes, or the rule or the client is rejected. */
#include "broker/base/net/principal.h"
#include "broker/shell/tls_parts.h"

#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>

/* Decodes the next field of a line in place. */
static struct str take_field(char **at)
{
    char *begin = *at, *out = begin;
    for (; **at != '\t' && **at != '\n'; (*at)++) {
        cr_assert(**at != '\0');
        if (**at != '%') {
            *out++ = **at;
            continue;
        }
        *out++ = (char)strtol((char[]){(*at)[1], (*at)[2], '\0'}, NULL, 16);
        *at += 2;
    }
    (*at)++;
    return (struct str){begin, (int32_t)(out - begin)};
}

/* In the words of principals.tsv. */
static bool maps_to(struct str text, struct str name, struct str expected)
{
    struct principal_rules *rules = NULL;
    struct buf why = {0}, user = {0};
    buf_put_u8(&user, '=');
    struct str result = STR("invalid");
    if (principal_rules_new(text, &rules, &why) == OK)
        result = principal_of(rules, name, &user) ? (struct str){(char *)user.data, (int32_t)user.size}
                                                  : STR("rejected");
    bool same = str_eq(result, expected);
    principal_rules_free(rules);
    buf_free(&why);
    buf_free(&user);
    return same;
}

Test(principal, is_the_one_that_kafka_computes)
{
    FILE *file = fopen("tests/unit/security/principals.tsv", "r");
    char line[1024];
    int number = 0;
    cr_assert(file, "run the tests from the project's root");
    while (fgets(line, sizeof line, file)) {
        if (++number <= 2)
            continue;
        char *at = line;
        struct str rules = take_field(&at), name = take_field(&at), expected = take_field(&at);
        cr_expect(maps_to(rules, name, expected), "line %d of principals.tsv", number);
    }
    cr_expect(number > 250);
    cr_expect(fclose(file) == 0);
}

Test(principal, refuses_patterns_whose_meaning_in_java_it_cannot_reproduce)
{
    static const char *const cases[] = {
        "RULE:(?iu)cn=(.+)/$1/",   "RULE:(?U)CN=(\\w+)/$1/", "RULE:(?x) CN=(.+)/$1/", "RULE:\\p{IsLatin}+/x/",
        "RULE:(?i)\\p{Lower}+/x/", "RULE:(a*)*/$1/",         "RULE:(?:(a)b)*.*/$1/",  "RULE:(?!(a)b).*/$1/",
        "RULE:(?>(a))b|.*/$1/",    "RULE:.*(?<=a{1,2})/x/",  "RULE:[a&&[b]c]/x/",     "RULE:\\G.*/x/"};
    for (size_t i = 0; i < countof(cases); i++)
        cr_expect(maps_to(str_of(cases[i]), STR("CN=a"), STR("invalid")), "%s", cases[i]);
}

Test(principal, a_rule_that_fails_does_not_hand_the_name_to_the_next)
{
    char name[3000] = "CN=";
    memset(name + 3, 'a', sizeof name - 4);
    cr_expect(maps_to(STR("RULE:CN=(a|aa)+b/x/,DEFAULT"), str_of(name), STR("rejected")));
    cr_expect(maps_to(STR("RULE:.*\\bOU=(.*)/$1/,DEFAULT"), STR("CN=\xc3\xa9"), STR("rejected")));
    /* A long name alone is no failure. */
    cr_expect(maps_to(STR("RULE:^.*[Cc][Nn]=(a)(.*?),?$/$1/,DEFAULT"), str_of(name), STR("=a")));
}

Test(principal, warns_of_a_replacement_that_rejects_every_match)
{
    struct principal_rules *rules;
    struct buf why = {0};
    cr_assert_eq(principal_rules_new(STR("RULE:a/b/,RULE:(.*)/${user}/"), &rules, &why), OK);
    char *warning = mem_copy_str(principal_rules_warning(rules));
    cr_expect(strstr(warning, "replacement of rule 2"));
    mem_free(warning);
    principal_rules_free(rules);
}

Test(certificate, prints_each_string_type_as_java_does)
{
    static const struct {
        int type, size;
        const char *bytes, *name;
    } cases[] = {{V_ASN1_UTF8STRING, 5, "J\xc3\xbc=;", "CN=J\xc3\xbc\\=\\;"},
                 {V_ASN1_UTF8STRING, 6, "\ra\r\0 \r", "CN=\\\ra\r\\00\\ \\\r"},
                 {V_ASN1_T61STRING, 2, "J\xfc", "CN=J\xc3\xbc"},
                 {V_ASN1_BMPSTRING, 4, "\0J\0\xfc", "CN=J\xc3\xbc"},
                 {V_ASN1_UNIVERSALSTRING, 4, "\0\0\0J", "CN=#1c040000004a"},
                 {V_ASN1_NUMERICSTRING, 2, "12", "CN=#12023132"}};
    for (size_t i = 0; i < countof(cases); i++) {
        X509 *certificate = X509_new();
        struct buf text = {0};
        cr_assert(X509_NAME_add_entry_by_NID(X509_get_subject_name(certificate), NID_commonName,
                                             cases[i].type, (const unsigned char *)cases[i].bytes,
                                             cases[i].size, -1, 0));
        tls_put_name(&text, certificate);
        buf_put_u8(&text, 0);
        cr_expect_str_eq((char *)text.data, cases[i].name);
        buf_free(&text);
        X509_free(certificate);
    }
}
