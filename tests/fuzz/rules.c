/* rules.c - the configs that a node reports; see fuzz.h. */
#include "broker/base/metadata/client_auth.h"
#include "tests/fuzz/fuzz.h"

/* A byte that picks the rule, and two values with a newline between them. */
void fuzz_rules(const uint8_t *data, size_t size)
{
    const uint8_t *middle = size > 1 ? memchr(data + 1, '\n', size - 1) : NULL;
    if (!middle)
        return;

    struct arena arena = {0};
    const struct cluster_rule *rule = &cluster_rules[data[0] % RULE_COUNT];
    struct str first = {(const char *)data + 1, (int32_t)(middle - data - 1)};
    struct str second = {(const char *)middle + 1, (int32_t)(data + size - middle - 1)};
    const char *a = rule_normalize(rule, first, &arena), *b = rule_normalize(rule, second, &arena);

    if (a) {
        verify(strlen(a) <= RULE_VALUE_MAX);
        verify(str_is(str_of(rule_normalize(rule, str_of(a), &arena)), a));
    }
    if (a && b && rule->kind != RULE_WORD)
        verify(strcmp(rule_safer(rule, a, b, &arena), rule_safer(rule, b, a, &arena)) == 0);

    struct image *image = image_new();
    const char *report = arena_printf(&arena, "%.*s", STR_ARG(first)).data;
    verify(client_auth_find_gap(image, &(struct rule_nodes){0}, 1, report, false).requiring_id < 0);
    image_free(image);
    arena_free(&arena);
}
