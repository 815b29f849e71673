/* groups_claim_test.c - a token's groups, and their bytes between nodes. */
#include "broker/base/sasl/groups_claim.h"

#include <criterion/criterion.h>
#include <jansson.h>
#include <stdio.h>

enum { ABSENT = -1, REJECTED = -2 };

static int count_of(const char *config, const char *text, struct user_group_list *groups)
{
    struct arena arena = {0};
    struct buf why = {0};
    struct strimzi_claim claim;
    json_t *claims = json_loads(text, 0, NULL);
    cr_assert(claims, "%s", text);
    cr_assert_eq(groups_claim_parse("config", config, &arena, &claim, &why), OK);

    enum err err = groups_claim_read(claims, &claim, groups, &why);
    cr_assert_eq(err == ERR_INVALID, why.size > 0);
    json_decref(claims);
    buf_free(&why);
    arena_free(&arena);

    if (err == ERR_INVALID)
        return REJECTED;
    return err == ERR_MISSING ? ABSENT : groups->count;
}

Test(groups_claim, claims_give_all_groups_or_an_error)
{
    static const struct {
        const char *config, *claims;
        int count;
    } cases[] = {
        {"groups", "{\"groups\": [\"a\", \"b\", \"a\", \"A\"]}", 3},
        {"groups", "{\"groups\": \"a,b c\"}", 1},
        {"groups", "{\"groups\": []}", 0},
        {NULL, "{\"groups\": 1}", 0},
        {"groups", "{}", ABSENT},
        {"groups", "{\"groups\": null}", REJECTED},
        {"groups", "{\"groups\": {\"a\": 1}}", REJECTED},
        {"groups", "{\"groups\": [\"a\", 1]}", REJECTED},
        {"groups", "{\"hasgroups\": true}", REJECTED},
        {"groups", "{\"groups\": [\"a\"], \"_claim_names\": {\"groups\": \"src1\"}}", REJECTED},
        {"roles", "{\"roles\": [\"a\"], \"hasgroups\": true, \"_claim_names\": {\"groups\": \"src1\"}}", 1},
        {"https://a.example/groups", "{\"https://a.example/groups\": [\"a\"]}", 1},
        {"$.realm.roles", "{\"realm\": {\"roles\": [\"a\", \"b\"]}}", 2},
        {"['realm'].roles[0]", "{\"realm\": {\"roles\": [\"a\", \"b\"]}}", 1},
        {"$.realm.roles", "{\"realm\": {}}", ABSENT},
        {"$.realm.roles", "{\"realm\": [{\"roles\": [\"a\"]}]}", REJECTED},
    };
    struct user_group_list groups;

    for (size_t i = 0; i < countof(cases); i++)
        cr_expect_eq(count_of(cases[i].config, cases[i].claims, &groups), cases[i].count, "%s",
                     cases[i].claims);
}

Test(groups_claim, a_full_list_has_each_group_and_survives_as_bytes)
{
    struct user_group_list list = {0};
    struct user_groups read;
    char name[16];

    for (int i = 0; i <= USER_GROUPS_MAX; i++) {
        (void)snprintf(name, sizeof name, "g%d", i);
        cr_assert_eq(user_group_list_add(&list, str_of(name)), i < USER_GROUPS_MAX);
    }
    cr_assert(user_group_list_add(&list, STR("g0")));

    struct bytes bytes = user_groups_bytes(user_groups_of(&list));
    cr_assert(user_groups_read(bytes, &read));
    for (int i = 0; i <= USER_GROUPS_MAX; i++) {
        (void)snprintf(name, sizeof name, "g%d", i);
        struct user_group group = user_group_of(str_of(name));
        cr_assert_eq(user_groups_has(read, &group), i < USER_GROUPS_MAX);
    }

    cr_assert(!user_groups_read((struct bytes){bytes.data, bytes.size - 1}, &read));
    list.items[1] = list.items[0];
    cr_assert(!user_groups_read(bytes, &read));
}
