/* coordinator_test.c - who coordinates a key: it has to be whom Kafka's clients and tools expect. */
#include "broker/coordinators/coordinator/coordinator.h"

#include <criterion/criterion.h>

/* From a JVM: Math.abs(key.hashCode()) % partitions, where abs(MIN_VALUE) counts as 0. */
Test(coordinator, partition_of_a_key_is_kafkas)
{
    static const struct {
        const char *key;
        int32_t of_50, of_7, of_all;
    } cases[] = {
        {"", 0, 0, 0},
        {"a", 47, 6, 97},
        {"my-group", 12, 1, 1906497762},
        {"console-consumer-12345", 6, 6, 158455506},
        {"gr\xc3\xbcn", 49, 4, 3185949},
        {"\xe6\x97\xa5\xe6\x9c\xac\xe8\xaa\x9e", 43, 5, 25921943},
        {"\xf0\x9f\x98\x80-emoji", 38, 4, 1200436388}, /* Two UTF-16 units. */
        {"polygenelubricants", 0, 0, 0},               /* Its hash is MIN_VALUE. */
        {"connect-cluster", 13, 5, 1440343063},
        {"0123456789012345678901234567890123456789", 2, 1, 1478511252},
        {"\xef\xbf\xbf\xe0\xa0\x80\xdf\xbf", 20, 3, 63044670},
    };
    for (size_t i = 0; i < countof(cases); i++) {
        struct str key = str_of(cases[i].key);
        cr_expect_eq(coordinator_partition(key, 50), cases[i].of_50, "%s", cases[i].key);
        cr_expect_eq(coordinator_partition(key, 7), cases[i].of_7, "%s", cases[i].key);
        cr_expect_eq(coordinator_partition(key, INT32_MAX), cases[i].of_all, "%s", cases[i].key);
    }
}
