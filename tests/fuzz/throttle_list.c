/* throttle_list.c - a topic's list of throttled replicas, as `cairn rebalance` reads and writes it. */
#include "broker/tools/cli/throttle_list.h"
#include "tests/fuzz/fuzz.h"

static void check_same_changes(const struct throttle_list *first, const struct throttle_list *second)
{
    verify(first->changes.count == second->changes.count);
    for (size_t i = 0; i < first->changes.count; i++) {
        verify(first->changes.items[i].broker == second->changes.items[i].broker);
        verify(first->changes.items[i].former == second->changes.items[i].former);
        verify(first->changes.items[i].given == second->changes.items[i].given);
    }
}

/* An operator's entry that looks like the next of the command's cannot be told from it. */
void fuzz_throttle_list(const uint8_t *data, size_t size)
{
    struct arena arena = {0};
    struct throttle_list list = throttle_list_parse((struct str){(const char *)data, (int32_t)size}, &arena);
    struct throttle_list again = throttle_list_parse(throttle_list_print(&list, &arena), &arena);
    verify(again.is_marked);

    if (!strstr(list.own.data, "200000") && !strstr(list.operators.data, "200000")) {
        verify(str_eq(list.own, again.own));
        verify(str_eq(throttle_list_operators(&list), throttle_list_operators(&again)));
        check_same_changes(&list, &again);
    }

    vec_free(&list.changes);
    vec_free(&again.changes);
    arena_free(&arena);
}
