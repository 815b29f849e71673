/* registry_property_test.c - random calls and foreign records, and what must hold after each of them. */
#include "broker/services/registry/text.h"
#include "broker/services/registry/tree.h"
#include "common/prng.h"
#include "common/sort.h"
#include "tests/unit/registry/registry_cases.h"

enum { SEEDS = 12, ACTIONS = 120 };

#define PICK(prng, array) (array)[prng_below(prng, countof(array))]

static const char *const SUBJECTS[] = {"a", "b", "money", ":.c:a", ":.c:money"};

struct world {
    struct registry_driver driver;
    struct prng prng;
    struct map guids; /* A context and an id that the registry chose -> the GUID that it was given to. */
    bool has_clears;  /* Then DELETE_SUBJECT has one spelling: see the limit in state_parts.h. */
    int foreign_ids;
    int changes;
};

static int below(struct world *world, int limit)
{
    return (int)prng_below(&world->prng, (uint64_t)limit);
}

/* As Confluent or Redpanda would have written it, but with any spelling for a tombstone too. */
static void write_foreign(struct world *world)
{
    struct registry_driver *driver = &world->driver;
    const char *subject = PICK(&world->prng, SUBJECTS), *rest = "", *value = NULL;
    const char *const types[] = {"SCHEMA", "SCHEMA", "SCHEMA", "DELETE_SUBJECT", "CLEAR_SUBJECT", "CONFIG"};
    const char *type = PICK(&world->prng, types);

    if (!strcmp(type, "CLEAR_SUBJECT") && !world->has_clears)
        return;

    if (!strcmp(type, "SCHEMA")) {
        int id = 1000 * ++world->foreign_ids;
        rest = driver_format(driver, "'version':%d,'magic':1", 1 + below(world, 4)).data;
        if (below(world, 3))
            value = driver_format(driver, "{'id':%d,'schema':'{`type`: `int`, `n`: %d}','deleted':%s}", id,
                                  id, below(world, 3) ? "false" : "true")
                        .data;
    } else {
        rest = "'magic':0";
        if (strcmp(type, "CONFIG") != 0 || below(world, 2))
            value = driver_format(driver, "{'version':%d,'compatibilityLevel':'NONE'}", below(world, 6)).data;
    }

    int spelling = world->has_clears && !strcmp(type, "DELETE_SUBJECT") ? 0 : below(world, 4);
    if (spelling == 1)
        rest = driver_format(driver, "%s,'seq':%zu,'node':0", rest, driver->log.count).data;
    if (spelling == 2)
        rest = driver_format(driver, " %s", rest).data;
    cr_assert(driver_write(
        driver, driver_format(driver, "{'keytype':'%s','subject':'%s',%s}", type, subject, rest).data,
        value));
}

static void check_registered(struct world *world, const char *subject)
{
    struct registry_driver *driver = &world->driver;
    enum err err = OK;
    struct buf why = {0};
    int64_t id = 0, version = 0;
    const struct doc *body = doc_parse(buf_text(&driver->body), DOC_STRICT, &driver->arena, &err, &why);
    cr_assert(doc_int64(doc_get(body, "id"), &id) && doc_int64(doc_get(body, "version"), &version));

    const struct doc *guid = doc_get(body, "guid");
    struct str key = driver_format(driver, "%d %d", subject[0] == ':', (int)id);
    const struct doc *earlier = map_put_str(&world->guids, key, (void *)guid);
    cr_assert(!earlier || str_eq(earlier->text, guid->text), "The id %d was given twice.", (int)id);

    cr_assert_eq(driver_run(driver, "GET /schemas/ids/%d?subject=%s", (int)id, subject), 200);
    cr_assert(strstr(driver->text, guid->text.data));
    cr_assert_eq(driver_run(driver, "GET /subjects/%s/versions/%d", subject, (int)version), 200);
    cr_assert(strstr(driver->text, guid->text.data));
}

/* true: it has written something. */
static bool register_schema(struct world *world, const char *subject)
{
    const char *const bodies[] = {BODY("`int`"),
                                  BODY("{`type`: `long`}"),
                                  BODY(MONEY),
                                  BODY_WITH(MONEY, "'metadata':{'properties':{'k':'v'}}"),
                                  BODY_WITH(ORDER, REFERS_TO("money", 1)),
                                  BODY_WITH("`double`", "'version':-1")};
    struct registry_driver *driver = &world->driver;
    struct str line = driver_format(driver, "POST /subjects/%s/versions", subject);
    struct str body = driver_format(driver, "%s", PICK(&world->prng, bodies));

    size_t before = driver->log.count;
    struct driver_call call = driver_begin(driver, line, body);
    call.forwards = below(world, 2);
    if (driver_finish(driver, &call) != 200)
        return false;
    check_registered(world, subject);

    size_t after = driver->log.count;
    call = driver_begin(driver, line, body);
    cr_assert_eq(driver_finish(driver, &call), 200);
    cr_assert_eq(driver->log.count, after, "%s %s was registered twice.", line.data, body.data);
    return after > before;
}

static bool call_at_random(struct world *world)
{
    struct registry_driver *driver = &world->driver;
    const char *subject = PICK(&world->prng, SUBJECTS), *permanent = below(world, 2) ? "true" : "false";
    size_t before = driver->log.count;

    switch (below(world, 12)) {
    case 0:
    case 1: driver_run(driver, "DELETE /subjects/%s?permanent=%s", subject, permanent); break;
    case 2:
    case 3:
    case 4:
        driver_run(driver, "DELETE /subjects/%s/versions/%d?permanent=%s", subject, 1 + below(world, 4),
                   permanent);
        break;
    case 5: driver_run(driver, "PUT /config/%s {'compatibility':'NONE'}", subject); break;
    case 6: driver_run(driver, below(world, 2) ? "DELETE /config/%s" : "DELETE /mode/%s", subject); break;
    default: return register_schema(world, subject);
    }

    cr_assert(driver->status == 200 || driver->log.count == before, "A refusal has written records.");
    return driver->log.count > before;
}

static void run_world(uint64_t seed, int foreign_percent)
{
    struct world world = {.prng = {seed}, .has_clears = seed % 2};
    struct registry_driver *driver = &world.driver;
    driver_init(driver);

    for (int i = 0; i < ACTIONS; i++) {
        if (below(&world, 100) < foreign_percent) {
            write_foreign(&world);
        } else if (call_at_random(&world)) {
            world.changes++;
            driver_check_compaction(driver, below(&world, 2) ? driver->log.count
                                                             : (size_t)below(&world, (int)driver->log.count));
        }
    }

    cr_assert_gt(world.changes, 5, "seed %d", (int)seed);
    driver_check_export(driver);
    map_free(&world.guids);
    driver_free(driver);
}

Test(registry_property, compaction_never_changes_the_state_and_no_id_is_given_twice)
{
    for (uint64_t seed = 1; seed <= SEEDS; seed++)
        run_world(seed, 0);
}

Test(registry_property, the_same_holds_after_each_change_among_foreign_records)
{
    for (uint64_t seed = 1; seed <= SEEDS; seed++)
        run_world(seed, 50);
}

struct item {
    struct tree_node node;
    int key;
    bool is_in_tree;
};

static int by_key(const void *key, const struct tree_node *node)
{
    return compare_ints(*(const int *)key, container_of(node, struct item, node)->key);
}

Test(registry_property, a_tree_agrees_with_an_array)
{
    enum { KEYS = 200, STEPS = 5000 };
    struct item items[KEYS] = {0};
    struct tree_node *root = NULL;
    struct prng prng = {1};
    size_t count = 0;

    for (int step = 0; step < STEPS; step++) {
        int key = (int)prng_below(&prng, KEYS), after = key + 1, before = key - 1;
        struct item *item = &items[key];
        item->key = key;
        if (item->is_in_tree)
            tree_remove(&root, &key, by_key);
        else
            tree_insert(&root, &item->node, &key, by_key);
        item->is_in_tree = !item->is_in_tree;
        count = item->is_in_tree ? count + 1 : count - 1;

        while (after < KEYS && !items[after].is_in_tree)
            after++;
        while (before >= 0 && !items[before].is_in_tree)
            before--;
        verify(tree_check(root) == count);
        verify(tree_find(root, &key, by_key) == (item->is_in_tree ? &item->node : NULL));
        verify(tree_after(root, &key, by_key) == (after < KEYS ? &items[after].node : NULL));
        verify(tree_before(root, &key, by_key) == (before >= 0 ? &items[before].node : NULL));
    }
    cr_assert_gt(count, 0);
}
