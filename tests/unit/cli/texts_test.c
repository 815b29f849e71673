/* texts_test.c - what people and certificates write: JSON, times, and names. */
#include "broker/shell/tls_parts.h"
#include "broker/tools/cli/kafka/json.h"
#include "broker/tools/cli/text_file.h"
#include "common/duration.h"

#include <criterion/criterion.h>

Test(json, reads_all_kinds_of_values)
{
    struct arena arena = {0};
    struct json_file file =
        json_read(&arena, STR(" {\"a\": [1, -2.5e3, 9223372036854775807, \"1\"], \"c\": 0, "
                              "\"c\": \"\\u0041/\\u20ac\\ud83d\\ude00\"} \r\n"));
    const json_t *list = json_object_get(file.root, "a");
    int64_t number = 0;
    cr_assert(file.root && file.trailing_line == 0);
    cr_assert(json_int(json_array_get(list, 0), 0, 5, &number) && number == 1);
    cr_assert(!json_int(json_array_get(list, 0), 2, 5, &number));
    cr_assert(!json_int(json_array_get(list, 1), -5000, 5000, &number));
    cr_assert(json_int(json_array_get(list, 2), 0, INT64_MAX, &number) && number == INT64_MAX);
    cr_assert(!json_int(json_array_get(list, 3), 0, 5, &number) && !json_int(NULL, 0, 5, &number));
    cr_assert(str_is(json_text(&arena, json_object_get(file.root, "c")), "A/\xe2\x82\xac\xf0\x9f\x98\x80"));
    cr_assert_eq(json_text(&arena, list).size, -1);
    json_decref(file.root);
    arena_free(&arena);
}

Test(json, names_the_line_of_trailing_text)
{
    struct arena arena = {0};
    struct json_file file = json_read(&arena, STR("[10, true]\n\n{}"));
    cr_assert_eq(json_array_size(file.root), 2);
    cr_assert_eq(file.trailing_line, 3);
    json_decref(file.root);
    arena_free(&arena);
}

Test(json, refuses_what_is_none)
{
    static const char *const cases[] = {
        "",        "{",           "{\"a\"}", "{\"a\" 1}", "{a:1}",    "[1 2]",     "[1,]",  "\"a",
        "\"\\x\"", "\"\\u00g0\"", "nul",     "{\"a\":}",  "\"\\u00e", "[\"a\\\"]", "[[[]]", "\"\\"};
    struct arena arena = {0};
    struct buf deep = {0};
    for (size_t i = 0; i < countof(cases); i++)
        cr_expect_null(json_read(&arena, str_of(cases[i])).root, "%s", cases[i]);
    for (int i = 0; i < 100000; i++)
        buf_put_u8(&deep, '[');
    cr_expect_null(json_read(&arena, (struct str){(char *)deep.data, (int32_t)deep.size}).root);
    cr_expect_str_eq(json_read(&arena, STR("[1,\r\n 2 3]")).error.data,
                     "line 2, column 4: ']' expected near '3'");
    static const char *const loose[] = {"[010]", "[+2]", "[\"caf\xe9\"]", "[\"a\tb\"]"};
    for (size_t i = 0; i < countof(loose); i++)
        cr_expect(strstr(json_read(&arena, str_of(loose[i])).error.data, "line 1, column"), "%s", loose[i]);
    cr_expect_str_eq(json_read(&arena, STR(" \n")).error.data, "line 1, column 1: the file is empty");
    buf_free(&deep);
    arena_free(&arena);
}

Test(text_file, every_unicode_encoding_becomes_utf8)
{
    const struct str cases[] = {
        STR("[\xf0\x9f\x98\x80"),
        STR("\xef\xbb\xbf[\xf0\x9f\x98\x80"),
        STR("\xff\xfe[\0\x3d\xd8\0\xde"),
        STR("\xfe\xff\0[\xd8\x3d\xde\0"),
        STR("\xff\xfe\0\0[\0\0\0\0\xf6\x01\0"),
        STR("\0\0\xfe\xff\0\0\0[\0\x01\xf6\0"),
    };
    struct arena arena = {0};
    for (size_t i = 0; i < countof(cases); i++)
        cr_expect(str_is(text_file_decode(&arena, cases[i]), "[\xf0\x9f\x98\x80"), "case %zu", i);
    cr_expect(str_is(text_file_decode(&arena, STR("\xff\xfe")), ""));
    arena_free(&arena);
}

Test(duration, is_that_of_iso_8601)
{
    static const struct {
        const char *text;
        int64_t ms; /* -1: it is none. */
    } cases[] = {{"P1D", 86400000},
                 {"PT1H2M3.5S", 3723500},
                 {"p1dt1s", 86401000},
                 {"PT-1H61M", 60000},
                 {"P", -1},
                 {"PT", -1},
                 {"1D", -1},
                 {"P1X", -1},
                 {"PD", -1},
                 {"P1M", -1},
                 {"PT1D", -1},
                 {"PT1HT1M", -1},
                 {"P1", -1},
                 {"P99999999999D", -1},
                 {"", -1}};
    for (size_t i = 0; i < countof(cases); i++) {
        int64_t ms = -1;
        cr_expect_eq(duration_parse(cases[i].text, &ms), cases[i].ms >= 0, "%s", cases[i].text);
        cr_expect_eq(ms, cases[i].ms, "%s: %lld", cases[i].text, (long long)ms);
    }
    int64_t ms;
    cr_expect(duration_parse("-PT1S", &ms) && ms == -1000);
}

/* As X500Principal.getName() has it. */
Test(certificate, has_the_name_that_java_gives_it)
{
    static const struct {
        int kind, set; /* -1: in the set of the one before. */
        const char *text;
    } parts[] = {{NID_countryName, 0, "DE"},       {NID_stateOrProvinceName, 0, "A B"},
                 {NID_localityName, 0, " x "},     {NID_streetAddress, 0, "#1"},
                 {NID_organizationName, 0, "a,b"}, {NID_organizationalUnitName, 0, "c+d"},
                 {NID_domainComponent, 0, "org"},  {NID_userId, 0, "7"},
                 {NID_commonName, 0, "me"},        {NID_pkcs9_emailAddress, -1, "m@x"}};
    X509 *certificate = X509_new();
    X509_NAME *name = X509_NAME_new();
    struct buf text = {0};
    for (size_t i = 0; i < countof(parts); i++)
        cr_assert(X509_NAME_add_entry_by_NID(name, parts[i].kind, MBSTRING_UTF8,
                                             (const unsigned char *)parts[i].text, -1, -1, parts[i].set));
    cr_assert(X509_set_subject_name(certificate, name));
    tls_put_name(&text, certificate);
    buf_put_u8(&text, 0);
    cr_assert_str_eq((char *)text.data,
                     "CN=me+1.2.840.113549.1.9.1=#16036d4078,UID=7,DC=org,OU=c\\+d,O=a\\,b,"
                     "STREET=\\#1,L=\\ x\\ ,ST=A B,C=DE");
    buf_free(&text);
    X509_NAME_free(name);
    X509_free(certificate);
}
