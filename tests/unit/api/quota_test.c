/* quota_test.c - whose rate a client uses up. */
#include "broker/base/quota/quota.h"

#include <criterion/criterion.h>

static struct image *image;

static void limit(struct quota_entity entity, const char *rate)
{
    char name[QUOTA_ENTITY_MAX];
    struct meta_record record = {.type = META_CONFIG};
    record.config.type = RESOURCE_QUOTA;
    record.config.name = quota_entity_print(&entity, name);
    record.config.key = str_of(quota_keys[QUOTA_PRODUCE]);
    record.config.value = str_of(rate);
    cr_assert(image_fits(image, &record));
    image_apply(image, &record);
}

static struct rate *rate_of(struct quotas *quotas, struct str user, struct str client_id)
{
    const struct quota_user who = {user, client_id, STR_NULL};
    return quota_of(quotas, image, QUOTA_PRODUCE, &who, 1000);
}

Test(quota, nobody_uses_up_what_others_have)
{
    struct quotas quotas = {.saved_s = {1, 1, 1, 1, 1}};
    image = image_new();
    limit((struct quota_entity){.user = STR("bob"), .client_id = STR("c"), .ip = STR_NULL}, "1000");
    struct rate *bobs = rate_of(&quotas, STR("bob"), STR("c"));
    cr_assert_not_null(bobs);
    cr_expect_null(rate_of(&quotas, STR("alice"), STR("c")));
    cr_expect_null(rate_of(&quotas, STR("alice"), STR("c\nuser=bob")), "he calls himself what he likes");
    limit(
        (struct quota_entity){.user = STR_NULL, .client_id = STR_NULL, .ip = STR_NULL, .any_client_id = true},
        "5");
    struct rate *own = rate_of(&quotas, STR("alice"), STR("c\nuser=bob"));
    cr_expect(own && own != bobs);
    quotas_free(&quotas);
    image_free(image);
}
