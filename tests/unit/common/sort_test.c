/* sort_test.c - sorting and searching arrays that have no memory. */
#include "common/sort.h"

#include "common/vec.h"

#include <criterion/criterion.h>

static int by_value(const void *a, const void *b)
{
    return *(const int *)a - *(const int *)b;
}

Test(sort, an_empty_array_holds_nothing)
{
    VEC(int) numbers = {0};
    int wanted = 1;
    sort_array(&numbers, by_value);
    cr_assert_null(sort_find(&wanted, numbers.items, numbers.count, sizeof wanted, by_value));
}

Test(sort, a_null_wire_array_is_left_alone)
{
    int beyond[] = {2, 1};
    struct {
        int *items;
        int32_t count;
    } null = {beyond, -1};
    sort_array(&null, by_value);
    cr_assert_eq(beyond[0], 2);
}

Test(sort, what_is_sorted_is_found)
{
    VEC(int) numbers = {0};
    int present = 2, absent = 4;
    for (int number = 3; number > 0; number--)
        vec_push(&numbers, number);
    sort_array(&numbers, by_value);
    cr_assert_arr_eq(numbers.items, ((int[]){1, 2, 3}), 3 * sizeof(int));
    cr_assert_eq(sort_find(&present, numbers.items, numbers.count, sizeof(int), by_value), &numbers.items[1]);
    cr_assert_null(sort_find(&absent, numbers.items, numbers.count, sizeof(int), by_value));
    vec_free(&numbers);
}
