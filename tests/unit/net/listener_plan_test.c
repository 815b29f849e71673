/* listener_plan_test.c - which listeners a broker's dynamic configs can give it, and which never. */
#include "broker/base/metadata/dynamic_configs.h"
#include "broker/core/cluster/listener_plan.h"

#include <criterion/criterion.h>

#define FILE_LISTENERS "PLAINTEXT://a:1,CONTROLLER://a:2,SEC://a:3,OLD://a:4"
#define FILE_MAP "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SEC:SASL_SSL,OLD:PLAINTEXT"

static void put_random_list(struct prng *prng, const char *const *items, size_t count, struct buf *out)
{
    for (size_t i = 0; i < count; i++) /* The first half is mostly there, the second mostly not. */
        if ((prng_below(prng, 8) == 0) == (i >= count / 2))
            buf_printf(out, "%s,", items[i]);
    buf_put_u8(out, 0);
}

static void store(struct map *own, struct arena *arena, const char *key, const struct buf *value, bool marked)
{
    struct buf mark = {0};
    const char *text = (const char *)value->data;
    listener_mark_put(&mark, marked ? text : "a value that an older version has replaced");
    map_put_str(own, str_of(key), (void *)(uintptr_t)arena_str(arena, str_of(text)).data);
    map_put_str(
        own, arena_printf(arena, DYNAMIC_MARK_PREFIX "%s", key),
        (void *)(uintptr_t)arena_str(arena, (struct str){(char *)mark.data, (int32_t)mark.size}).data);
    buf_free(&mark);
}

static void check_plan(const struct listeners *file, const struct listeners *wanted, bool marked)
{
    for (int i = 0; i < file->count; i++) {
        const struct listener *old = &file->list[i];
        int index = listeners_find(wanted, old->name);
        cr_assert(index >= 0 || (marked && strcmp(old->name, "OLD") == 0), "%s is gone", old->name);
        cr_assert(index < 0 || (wanted->list[index].security == old->security && !wanted->list[index].added));
    }
    for (int i = 0; i < wanted->count; i++)
        cr_assert(listeners_find(file, wanted->list[i].name) >= 0 || (marked && wanted->list[i].added));
}

Test(listener_plan, keeps_protocols_and_needed_listeners_and_ignores_values_without_a_mark)
{
    static const char *const addresses[] = {"PLAINTEXT://a:1",   "CONTROLLER://a:2", "SEC://a:3", "OLD://a:5",
                                            "new://:6",          "SEC://b:3",        "TWO://a:1", "://",
                                            "NEW://[::1]:99999", "SSL://a:7"};
    static const char *const protocols[] = {"PLAINTEXT:PLAINTEXT",
                                            "CONTROLLER:PLAINTEXT",
                                            "SEC:SASL_SSL",
                                            "OLD:PLAINTEXT",
                                            "NEW:SSL",
                                            "sec:PLAINTEXT",
                                            "OLD:SSL",
                                            ":",
                                            "NEW:NONE",
                                            "SSL:SSL"};
    struct config config = {0};
    struct runtime runtime = {.config = &config, .roles = {true, true}};
    struct cluster_view view = {.runtime = &runtime};
    struct listeners wanted;
    struct buf why = {0};
    int accepted = 0, rejected = 0;
    cr_assert_eq(config_parse(&config,
                              STR("listeners=" FILE_LISTENERS "\nlistener.security.protocol.map=" FILE_MAP
                                  "\nadvertised.listeners=PLAINTEXT://a:1,SEC://a:3\n"),
                              &why),
                 OK);
    cr_assert_eq(listeners_parse(&config, runtime.roles, &view.listeners, &why), OK);
    for (uint64_t seed = 1; seed <= 500; seed++) {
        struct prng prng = {seed};
        struct arena arena = {0};
        struct map own = {0};
        struct buf list = {0}, map = {0};
        bool marked = prng_below(&prng, 4) > 0;
        put_random_list(&prng, addresses, countof(addresses), &list);
        put_random_list(&prng, protocols, countof(protocols), &map);
        store(&own, &arena, "listeners", &list, marked);
        store(&own, &arena, "listener.security.protocol.map", &map, marked);
        why.size = 0;
        enum err err = listener_plan(&view, &own, prng_below(&prng, 2), &wanted, &why);
        cr_assert(err ? marked && why.size > 0 : why.size == 0, "seed %d", (int)seed);
        if (!err)
            check_plan(&view.listeners, &wanted, marked);
        accepted += marked && !err;
        rejected += err != OK;
        buf_free(&list);
        buf_free(&map);
        map_free(&own);
        arena_free(&arena);
    }
    cr_assert(accepted > 10 && rejected > 10);
    buf_free(&why);
    config_free(&config);
}
