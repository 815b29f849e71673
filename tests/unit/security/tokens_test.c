/* tokens_test.c - delegation tokens: who gets them, for how long they are good, and what is left of them. */
#include "tests/unit/cluster.h"

#include <criterion/criterion.h>
#include <stdio.h>

enum { DAY_MS = 86400000, HOUR_MS = 3600000 };

static bool grants;
static char asked_for[100];

static bool may(const void *who, enum acl_operation operation, enum acl_resource resource, struct str name,
                bool quiet)
{
    (void)who;
    (void)quiet;
    cr_assert(operation == ACL_CREATE_TOKENS && resource == ACL_USER);
    snprintf(asked_for, sizeof asked_for, "%.*s", STR_ARG(name));
    return grants;
}

static void begin(const char *key)
{
    struct buf why = {0};
    if (key)
        cr_assert_eq(config_set(&cluster.config, STR("delegation.token.secret.key"), str_of(key), &why), OK);
    cluster_begin(0, NULL);
    cluster.controller->wall_ms = 1000;
}

static struct create_delegation_token_response create(const char *user, const char *owner,
                                                      const char *renewer, int64_t lifetime_ms)
{
    struct create_delegation_token_request_renewer who = {STR("User"), str_of(renewer)};
    struct create_delegation_token_request request = {.owner_principal_type = owner ? STR("User") : STR_NULL,
                                                      .owner_principal_name = str_of(owner),
                                                      .renewers = {&who, renewer != NULL},
                                                      .max_lifetime_ms = lifetime_ms};
    struct create_delegation_token_response response = {0};
    controller_create_token(cluster.controller, &request, str_of(user), &cluster.arena, &response);
    return response;
}

static int16_t renew(const char *user, struct bytes hmac, int64_t by_ms, int64_t *expires_ms)
{
    struct renew_delegation_token_response response = {0};
    controller_renew_token(cluster.controller, &(struct renew_delegation_token_request){hmac, by_ms},
                           str_of(user), &response);
    *expires_ms = response.expiry_timestamp_ms;
    return response.error_code;
}

static int16_t expire(const char *user, struct bytes hmac, int64_t by_ms, int64_t *expires_ms)
{
    struct expire_delegation_token_response response = {0};
    controller_expire_token(cluster.controller, &(struct expire_delegation_token_request){hmac, by_ms},
                            str_of(user), &response);
    *expires_ms = response.expiry_timestamp_ms;
    return response.error_code;
}

static size_t count(void)
{
    return cluster.controller->image->tokens.count;
}

Test(tokens, need_a_key_and_a_level)
{
    int64_t at;
    begin(NULL);
    cr_assert_eq(create("alice", NULL, NULL, -1).error_code, KE_DELEGATION_TOKEN_AUTH_DISABLED);
    cr_assert_eq(renew("alice", (struct bytes){0}, -1, &at), KE_DELEGATION_TOKEN_AUTH_DISABLED);
    cr_assert_eq(expire("alice", (struct bytes){0}, -1, &at), KE_DELEGATION_TOKEN_AUTH_DISABLED);
    cr_assert_eq(controller_tokens_deadline(cluster.controller), INT64_MAX);
    cluster_end();
}

Test(tokens, need_a_level_that_has_them)
{
    begin("key");
    struct meta_record record = {.type = META_FEATURE, .feature = {STR("metadata.version"), 13}};
    controller_decide(cluster.controller, &record);
    cr_assert_eq(create("alice", NULL, NULL, -1).error_code, KE_UNSUPPORTED_VERSION);
    cluster_end();
}

Test(tokens, are_made_and_prove_what_they_say)
{
    begin("key");
    struct create_delegation_token_response made = create("alice", NULL, "bob", -1);
    uint8_t hmac[DIGEST_MAX];
    cr_assert_eq(made.error_code, KE_NONE);
    cr_expect(str_is(made.principal_name, "alice") && str_is(made.token_requester_principal_name, "alice"));
    cr_expect_eq(made.issue_timestamp_ms, 1000);
    cr_expect_eq(made.expiry_timestamp_ms, 1000 + DAY_MS);
    cr_expect_eq(made.max_timestamp_ms, 1000 + 7LL * DAY_MS);
    cr_expect_eq(made.token_id.size, UUID_TEXT - 1);
    digest_with(DIGEST_SHA512, "key", 3, made.token_id.data, (size_t)made.token_id.size, hmac);
    cr_expect(made.hmac.size == DIGEST_MAX && memcmp(made.hmac.data, hmac, DIGEST_MAX) == 0);
    made = create("alice", NULL, NULL, HOUR_MS);
    cr_expect_eq(made.expiry_timestamp_ms, 1000 + HOUR_MS, "it cannot be renewed for longer");
    cr_expect_eq(made.max_timestamp_ms, 1000 + HOUR_MS);
    cr_expect_eq(count(), 2);
    cluster_end();
}

Test(tokens, of_one_user_take_only_so_much_memory)
{
    static char renewer[1001];
    int made = 0;
    begin("key");
    memset(renewer, 'r', sizeof renewer - 1);
    struct create_delegation_token_request_renewer all[100];
    for (size_t i = 0; i < countof(all); i++)
        all[i] = (struct create_delegation_token_request_renewer){STR("User"), str_of(renewer)};
    struct create_delegation_token_request request = {.renewers = {all, countof(all)}};
    struct create_delegation_token_response response = {0};
    for (; !response.error_code && made < 1000; made++)
        controller_create_token(cluster.controller, &request, STR("greedy"), &cluster.arena, &response);
    cr_expect(response.error_code == KE_POLICY_VIOLATION && made > 100);
    cr_expect_eq(create("modest", NULL, NULL, 0).error_code, KE_NONE);
    cluster_end();
}

Test(tokens, for_others_need_a_right)
{
    begin("key");
    cluster.controller->asker = (struct asker){may, NULL};
    cr_expect_eq(create("alice", "alice", NULL, -1).error_code, KE_NONE);
    cr_expect_str_empty(asked_for, "everybody can have his own");
    cr_expect_eq(create("alice", "bob", NULL, -1).error_code, KE_DELEGATION_TOKEN_AUTHORIZATION_FAILED);
    cr_expect_str_eq(asked_for, "User:bob");
    grants = true;
    struct create_delegation_token_response made = create("alice", "bob", NULL, -1);
    cr_expect_eq(made.error_code, KE_NONE);
    cr_expect(str_is(made.principal_name, "bob") && str_is(made.token_requester_principal_name, "alice"));
    int64_t at;
    cr_expect_eq(renew("alice", made.hmac, -1, &at), KE_DELEGATION_TOKEN_OWNER_MISMATCH);
    cr_expect_eq(renew("bob", made.hmac, -1, &at), KE_NONE);
    cluster_end();
}

Test(tokens, are_for_users_with_names)
{
    begin("key");
    struct create_delegation_token_request_renewer group = {STR("Group"), STR("g")};
    struct create_delegation_token_request request = {
        .owner_principal_name = STR_NULL, .renewers = {&group, 1}, .max_lifetime_ms = -1};
    struct create_delegation_token_response response = {0};
    controller_create_token(cluster.controller, &request, STR("alice"), &cluster.arena, &response);
    cr_expect_eq(response.error_code, KE_INVALID_PRINCIPAL_TYPE);
    request.renewers.count = 0;
    request.owner_principal_type = STR("Group");
    request.owner_principal_name = STR("g");
    controller_create_token(cluster.controller, &request, STR("alice"), &cluster.arena, &response);
    cr_expect_eq(response.error_code, KE_INVALID_PRINCIPAL_TYPE);
    cr_expect_eq(create("alice", NULL, "", -1).error_code, KE_INVALID_REQUEST);
    cr_expect_eq(count(), 0);
    cluster_end();
}

Test(tokens, live_as_long_as_they_are_renewed)
{
    int64_t at;
    begin("key");
    struct bytes hmac = create("alice", NULL, "bob", 2LL * DAY_MS).hmac;
    cluster.controller->wall_ms += HOUR_MS;
    cr_expect_eq(renew("bob", hmac, -1, &at), KE_NONE);
    cr_expect_eq(at, 1000 + HOUR_MS + DAY_MS);
    cr_expect_eq(renew("alice", hmac, 5, &at), KE_NONE);
    cr_expect_eq(at, 1000 + HOUR_MS + 5);
    cr_expect_eq(renew("carol", hmac, -1, &at), KE_DELEGATION_TOKEN_OWNER_MISMATCH);
    cr_expect_eq(renew("alice", (struct bytes){hmac.data, DIGEST_MAX - 1}, -1, &at),
                 KE_DELEGATION_TOKEN_NOT_FOUND);
    cr_expect_eq(renew("alice", hmac, 10LL * DAY_MS, &at), KE_NONE);
    cr_expect_eq(at, 1000 + HOUR_MS + DAY_MS, "no longer than the setting lets it");
    cluster.controller->wall_ms += DAY_MS;
    cr_expect_eq(renew("alice", hmac, -1, &at), KE_NONE);
    cr_expect_eq(at, 1000 + 2LL * DAY_MS, "nor beyond its last day");
    cluster.controller->wall_ms += DAY_MS;
    cr_expect_eq(renew("alice", hmac, -1, &at), KE_DELEGATION_TOKEN_EXPIRED);
    cluster_end();
}

Test(tokens, end_when_they_are_told_to)
{
    int64_t at;
    begin("key");
    struct bytes hmac = create("alice", NULL, NULL, -1).hmac;
    cr_expect_eq(expire("carol", hmac, -1, &at), KE_DELEGATION_TOKEN_OWNER_MISMATCH);
    cr_expect_eq(expire("alice", hmac, 10, &at), KE_NONE);
    cr_expect_eq(at, 1010);
    cr_expect_eq(count(), 1);
    cluster.controller->wall_ms = 1011;
    cr_expect_eq(expire("alice", hmac, 10, &at), KE_DELEGATION_TOKEN_EXPIRED);
    cr_expect_eq(expire("alice", hmac, -1, &at), KE_NONE);
    cr_expect_eq(count(), 0);
    cr_expect_eq(expire("alice", hmac, -1, &at), KE_DELEGATION_TOKEN_NOT_FOUND);
    cluster_end();
}

Test(tokens, are_forgotten_after_their_time)
{
    begin("key");
    create("alice", NULL, NULL, HOUR_MS);
    create("alice", NULL, NULL, -1);
    cluster.controller->wall_ms += HOUR_MS + 1;
    controller_review_tokens(cluster.controller, HOUR_MS - 1);
    cr_expect_eq(count(), 2, "it is not time yet");
    controller_review_tokens(cluster.controller, HOUR_MS);
    cr_expect_eq(count(), 1);
    cr_expect_eq(controller_tokens_deadline(cluster.controller), 2LL * HOUR_MS);
    cluster_end();
}

static void store(void *context, const struct meta_record *record)
{
    struct buf bytes = {0};
    struct arena arena = {0};
    struct meta_record back;
    meta_encode(record, &bytes);
    cr_assert_eq(meta_decode(bytes.data, bytes.size, &arena, &back), OK);
    cr_assert(image_fits(context, &back));
    image_apply(context, &back);
    buf_free(&bytes);
    arena_free(&arena);
}

Test(tokens, survive_a_snapshot_which_tells_no_secret)
{
    begin("key");
    struct str id = create("CN=alice,O=x", NULL, "bob", -1).token_id;
    struct image *other = image_new();
    image_each_record(cluster.controller->image, store, other);
    struct token *token = image_token(other, id);
    cr_assert_not_null(token);
    cr_expect(str_is(token->info.owner, "CN=alice,O=x") && token_is_of(&token->info, STR("bob")));
    cr_expect_eq(token->info.expires_ms, 1000 + DAY_MS);
    cr_expect_null(token->hmac, "it stands nowhere, and is made when it is needed");
    cr_expect(secret_eq(token_hmac(token, "key"),
                        token_hmac(image_token(cluster.controller->image, id), "key"), DIGEST_MAX));
    struct meta_record gone = {.type = META_TOKEN_GONE, .token = {.id = id}};
    cr_expect(image_fits(other, &gone));
    image_apply(other, &gone);
    cr_expect_not(image_fits(other, &gone), "it is there no more");
    image_free(other);
    cluster_end();
}
