/* throttle_test.c - how fast replicas are copied; see broker/core/replica/throttle.c. */
#include "broker/core/replica/replicas.h"

#include <criterion/criterion.h>

static int64_t now_ms = 1;

static int64_t get_time(struct env *env)
{
    (void)env;
    return now_ms;
}

static void set_rate(struct replicas *replicas, struct image *image, const char *rate)
{
    struct meta_record record = {.type = META_CONFIG};
    record.config.type = RESOURCE_BROKER;
    record.config.key = STR("leader.replication.throttled.rate");
    record.config.value = str_of(rate);
    image_apply(image, &record);
    replicas_set_rates(replicas);
}

/* What those in sync get counts, and they do not wait. Whoever sees that nothing moves raises the rate. */
Test(throttle, gives_way_at_once_when_the_rate_is_raised)
{
    enum { IN_SYNC = 2, COMING = 3, MB = 1000000 };
    static const struct env_ops env_ops = {.now_ms = get_time};
    struct env env = {.ops = &env_ops};
    struct config config = {0};
    struct image *image = image_new();
    struct settings settings = {&config, image, 1};
    struct replicas replicas = {.env = &env, .settings = &settings, .node_id = 1};
    struct partition partition = {.replicas = &replicas, .throttled = {[COPY_OUT] = true}};
    partition.state.isr = (struct id_list){.count = 2, .ids = {1, IN_SYNC}};
    set_rate(&replicas, image, "1000000");
    for (int second = 0; second < 3600; second++) {
        now_ms += 1000;
        cr_assert_eq(partition_copy_wait_ms(&partition, COPY_OUT, IN_SYNC), 0);
        partition_copied(&partition, COPY_OUT, 5 * MB);
    }
    cr_expect_gt(partition_copy_wait_ms(&partition, COPY_OUT, COMING), 0);
    set_rate(&replicas, image, "100000000");
    now_ms += 1000;
    cr_expect_eq(partition_copy_wait_ms(&partition, COPY_OUT, COMING), 0);
    image_free(image);
}
