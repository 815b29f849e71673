/* acls_test.c - bindings in the metadata: what is created, found and deleted, and what survives a snapshot.
 */
#include "tests/unit/cluster.h"

#include <criterion/criterion.h>

static bool grants;

static bool ask(const void *who, enum acl_operation operation, enum acl_resource resource, struct str name,
                bool quiet)
{
    cr_assert(who == &cluster && operation == ACL_ALTER && resource == ACL_CLUSTER && !quiet &&
              str_eq(name, ACL_CLUSTER_NAME));
    return grants;
}

static void begin(void)
{
    cluster_begin(1, NULL);
    cluster.controller->asker = (struct asker){ask, &cluster};
    grants = true;
}

typedef struct create_acls_request_creation creation;

static creation binding(int8_t resource, const char *name, int8_t pattern, const char *principal,
                        int8_t operation)
{
    return (creation){resource, str_of(name), pattern, str_of(principal), STR("*"), operation, ACL_ALLOW};
}

static int16_t create(creation asked)
{
    struct create_acls_request request = {.creations = {&asked, 1}};
    struct create_acls_response response = {0};
    controller_create_acls(cluster.controller, &request, &cluster.arena, &response);
    cr_assert_eq(response.results.count, 1);
    return response.results.items[0].error_code;
}

typedef struct delete_acls_request_filter filter;

static struct delete_acls_response remove_acls(filter *filters, int32_t count)
{
    struct delete_acls_request request = {.filters = {filters, count}};
    struct delete_acls_response response = {0};
    controller_delete_acls(cluster.controller, &request, &cluster.arena, &response);
    cr_assert_eq(response.filter_results.count, count);
    return response;
}

static const struct acls *there(void)
{
    return &cluster.controller->image->acls;
}

Test(acls, are_created_once_and_found_by_each_filter)
{
    begin();
    creation read = binding(ACL_TOPIC, "t", ACL_LITERAL, "User:alice", ACL_READ);
    cr_assert_eq(create(read), KE_NONE);
    cr_assert_eq(create(read), KE_NONE);
    cr_assert_eq(create(binding(ACL_TOPIC, "t", ACL_PREFIXED, "User:alice", ACL_READ)), KE_NONE);
    cr_assert_eq(create(binding(ACL_GROUP, "t", ACL_LITERAL, "User:bob", ACL_READ)), KE_NONE);
    cr_assert_eq(there()->count, 3);
    filter filters[] = {
        {ACL_ANY, STR_NULL, ACL_ANY, STR("User:alice"), STR_NULL, ACL_ANY, ACL_ANY},
        {ACL_TOPIC, STR("t"), ACL_LITERAL, STR_NULL, STR_NULL, ACL_READ, ACL_ANY},
        {ACL_TOPIC, STR("u"), ACL_LITERAL, STR_NULL, STR_NULL, ACL_READ, ACL_ANY},
        {ACL_TOPIC, STR("u"), 9, STR_NULL, STR_NULL, ACL_READ, ACL_ANY},
    };
    struct delete_acls_response response = remove_acls(filters, countof(filters));
    cr_assert_eq(response.filter_results.items[0].matching_acls.count, 2);
    cr_assert_eq(response.filter_results.items[1].matching_acls.count, 1);
    cr_assert(str_is(response.filter_results.items[1].matching_acls.items[0].principal, "User:alice"));
    cr_assert_eq(response.filter_results.items[2].matching_acls.count, 0);
    cr_assert_eq(response.filter_results.items[3].error_code, KE_INVALID_REQUEST);
    cr_assert_eq(there()->count, 1);
    cluster_end();
}

Test(acls, refuses_what_no_binding_can_be)
{
    begin();
    cr_assert_eq(create(binding(ACL_ANY, "t", ACL_LITERAL, "User:a", ACL_READ)), KE_INVALID_REQUEST);
    cr_assert_eq(create(binding(ACL_TOPIC, "t", ACL_MATCH, "User:a", ACL_READ)), KE_INVALID_REQUEST);
    cr_assert_eq(create(binding(ACL_TOPIC, "t", ACL_LITERAL, "a", ACL_READ)), KE_INVALID_REQUEST);
    cr_assert_eq(create(binding(ACL_TOPIC, "", ACL_LITERAL, "User:a", ACL_READ)), KE_INVALID_REQUEST);
    cr_assert_eq(create(binding(ACL_TOPIC, "t", ACL_LITERAL, "User:a", ACL_ANY)), KE_INVALID_REQUEST);
    cr_assert_eq(create(binding(ACL_CLUSTER, "t", ACL_LITERAL, "User:a", ACL_READ)), KE_INVALID_REQUEST);
    cr_assert_eq(create(binding(99, "t", ACL_LITERAL, "User:a", ACL_READ)), KE_INVALID_REQUEST);
    cr_assert_eq(there()->count, 0);
    cluster_end();
}

Test(acls, change_only_for_whoever_may)
{
    begin();
    creation read = binding(ACL_TOPIC, "t", ACL_LITERAL, "User:alice", ACL_READ);
    filter all = {ACL_ANY, STR_NULL, ACL_ANY, STR_NULL, STR_NULL, ACL_ANY, ACL_ANY};
    cr_assert_eq(create(read), KE_NONE);
    grants = false;
    cr_assert_eq(create(binding(ACL_TOPIC, "u", ACL_LITERAL, "User:a", ACL_READ)),
                 KE_CLUSTER_AUTHORIZATION_FAILED);
    cr_assert_eq(remove_acls(&all, 1).filter_results.items[0].error_code, KE_CLUSTER_AUTHORIZATION_FAILED);
    cluster.controller->asker = (struct asker){0};
    cr_assert_eq(create(read), KE_SECURITY_DISABLED);
    cr_assert_eq(remove_acls(&all, 1).filter_results.items[0].error_code, KE_SECURITY_DISABLED);
    cr_assert_eq(there()->count, 1);
    cluster_end();
}

/* Kafka's client looks there. Of an answer that names no partition it says that the server has a fault. */
Test(acls, are_named_at_each_partition_that_may_not_move)
{
    begin();
    cluster.controller->asker = (struct asker){0};
    cluster_create_t(1, 1);
    cluster.controller->asker = (struct asker){ask, &cluster};
    cr_assert_eq(cluster_reassign(0, (const int32_t[]){1}, 1), KE_NONE);
    grants = false;
    cr_assert_eq(cluster_reassign(0, (const int32_t[]){1}, 1), KE_CLUSTER_AUTHORIZATION_FAILED);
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

Test(acls, survive_a_snapshot)
{
    begin();
    cr_assert_eq(create(binding(ACL_TOPIC, "t", ACL_LITERAL, "User:CN=a,O=b", ACL_ALL)), KE_NONE);
    cr_assert_eq(create(binding(ACL_TOPIC, "t", ACL_LITERAL, "User:*", ACL_READ)), KE_NONE);
    cr_assert_eq(create(binding(ACL_TXN_ID, "x-", ACL_PREFIXED, "User:b", ACL_WRITE)), KE_NONE);
    struct image *other = image_new();
    image_each_record(cluster.controller->image, store, other);
    cr_assert_eq(other->acls.count, 3);
    struct meta_record record = {
        .type = META_ACL_GONE,
        .acl = {ACL_TXN_ID, ACL_PREFIXED, ACL_WRITE, ACL_ALLOW, STR("x-"), STR("User:b"), STR("*")}};
    cr_assert(image_fits(other, &record));
    image_apply(other, &record);
    cr_assert_not(image_fits(other, &record), "it is there no more");
    cr_assert_eq(other->acls.count, 2);
    cr_assert_eq(there()->count, 3);
    image_free(other);
    cluster_end();
}
