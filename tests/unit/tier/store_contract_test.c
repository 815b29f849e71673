/*
 * store_contract_test.c - what common/store.h promises of every store.
 *
 * STORE_CONFIGS has the broker configs of an empty store; tests/s3/test_contract.py sets it for SeaweedFS and
 * Azurite. Without it the store is a new directory. Each test has a prefix of its own.
 */
#define _GNU_SOURCE
#include "broker/shell/store/s3.h"
#include "broker/shell/store/store.h"

#include "common/crc32c.h"
#include "common/prng.h"

#include <criterion/criterion.h>
#include <ftw.h>
#include <stdio.h>
#include <stdlib.h>

enum { NAME = 48, MANY = 1100 /* More than a page of any store's list. */ };

static char root[] = "/dev/shm/cairn-contract-XXXXXX";
static struct store *store;
static struct buf why;

static void begin(void)
{
    const char *configs = getenv("STORE_CONFIGS");
    struct config config = {0};
    if (!configs) {
        cr_assert(mkdtemp(root));
        store = &store_dir_open(root, false)->store;
        return;
    }

    cr_assert_eq(config_parse(&config, str_of(configs), &why), OK, "%s", s3_text(&why));
    cr_assert_eq(shell_store_open(&config, &store, &why), OK, "%s", s3_text(&why));
    config_free(&config);
}

static int remove_file(const char *path, const struct stat *status, int type, struct FTW *walk)
{
    (void)status;
    (void)type;
    (void)walk;
    return remove(path);
}

static void end(void)
{
    if (!getenv("STORE_CONFIGS"))
        nftw(root, remove_file, 8, FTW_DEPTH | FTW_PHYS);
    shell_store_close(store);
    buf_free(&why);
}

TestSuite(store_contract, .init = begin, .fini = end);

/* An error comes with its reason, and a success with none. */
static void check(enum err err, enum err expected)
{
    cr_assert_eq(err, expected, "%s, not %s: %s", err_text(err), err_text(expected), s3_text(&why));
    cr_assert_eq(why.size > 0, err != OK, "%s", s3_text(&why));
    why.size = 0;
}

static void put(const char *key, const char *text)
{
    const struct store_body body = {
        .data = text, .size = (int64_t)strlen(text), .crc = crc32c(0, text, strlen(text))};
    check(store->ops->put(store, key, &body, &why), OK);
}

static enum err get(const char *key, int64_t pos, void *data, size_t size)
{
    return store->ops->get(store, key, pos, &(struct iovec){data, size}, 1, &why);
}

struct listed {
    struct buf lines; /* "KEY SIZE\n" */
    int left;
};

static bool note(void *context, const struct store_object *object)
{
    struct listed *listed = context;
    buf_printf(&listed->lines, "%s %lld\n", object->key, (long long)object->size);
    return --listed->left > 0;
}

static void check_list(const char *prefix, const char *after, int limit, struct str expected)
{
    struct listed listed = {.left = limit};
    check(store->ops->list(store, prefix, after, note, &listed, &why), OK);

    bool is_same = listed.lines.size == (size_t)expected.size &&
                   (expected.size == 0 || memcmp(listed.lines.data, expected.data, listed.lines.size) == 0);
    cr_assert(is_same, "prefix '%s' after '%s' gives\n%s\nnot\n%.*s", prefix, after, s3_text(&listed.lines),
              STR_ARG(expected));
    buf_free(&listed.lines);
}

/* The store has these ascending keys, each with its own name as its bytes. */
static void check_model(char (*keys)[NAME], int count, const char *prefix, const char *after, int limit)
{
    struct listed model = {.left = limit};
    for (int i = 0; i < count && model.left > 0; i++)
        if (strncmp(keys[i], prefix, strlen(prefix)) == 0 && strcmp(keys[i], after) > 0)
            note(&model, &(struct store_object){keys[i], (int64_t)strlen(keys[i])});

    check_list(prefix, after, limit, (struct str){(const char *)model.lines.data, (int32_t)model.lines.size});
    buf_free(&model.lines);
}

Test(store_contract, ranges_are_exact)
{
    char first[4] = "", second[5] = "", all[16] = "";
    const struct iovec parts[] = {{first, 3}, {all, 0}, {second, 4}};
    put("ranges/a", "0123456789");

    check(store->ops->get(store, "ranges/a", 2, parts, countof(parts), &why), OK);
    cr_assert_str_eq(first, "234");
    cr_assert_str_eq(second, "5678");
    check(get("ranges/a", 9, all, 1), OK);
    cr_assert_str_eq(all, "9");
    check(get("ranges/a", 0, all, 10), OK);
    cr_assert_str_eq(all, "0123456789");
}

Test(store_contract, a_short_object_differs_from_a_missing_one)
{
    char data[16];
    put("short/a", "0123456789");
    put("short/empty", "");

    check(get("short/a", 0, data, 11), ERR_RANGE);
    check(get("short/a", 8, data, 3), ERR_RANGE);
    check(get("short/a", 10, data, 1), ERR_RANGE);
    check(get("short/a", 1000, data, 1), ERR_RANGE);
    check(get("short/empty", 0, data, 1), ERR_RANGE);
    check(get("short/b", 0, data, 1), ERR_MISSING);
    check(get("short/none/a", 5, data, 1), ERR_MISSING);
    check_list("short/", "", MANY, STR("short/a 10\nshort/empty 0\n"));
}

Test(store_contract, a_put_can_be_repeated)
{
    put("again/a", "same");
    put("again/a", "same");
    check_list("again/", "", MANY, STR("again/a 4\n"));
}

Test(store_contract, bytes_that_do_not_match_their_crc_are_not_stored)
{
    char data[4] = "";
    const struct store_body body = {.data = "bad", .size = 3, .crc = crc32c(0, "new", 3)};
    put("crc/old", "old");

    check(store->ops->put(store, "crc/new", &body, &why), ERR_CORRUPT);
    check(store->ops->put(store, "crc/old", &body, &why), ERR_CORRUPT);
    check_list("crc/", "", MANY, STR("crc/old 3\n"));
    check(get("crc/old", 0, data, 3), OK);
    cr_assert_str_eq(data, "old");
}

Test(store_contract, absent_keys_can_be_removed)
{
    const char *const keys[] = {"remove/none", "remove/a", "remove/no/such", "remove/c"};
    put("remove/a", "1");
    put("remove/b", "2");
    put("remove/c", "3");

    check(store->ops->remove(store, keys, 0, &why), OK);
    check(store->ops->remove(store, keys, 1, &why), OK);
    check(store->ops->remove(store, keys, countof(keys), &why), OK);
    check(store->ops->remove(store, keys, countof(keys), &why), OK);
    check_list("remove/", "", MANY, STR("remove/b 1\n"));
}

Test(store_contract, a_list_spans_pages_and_a_removal_takes_a_thousand)
{
    static char keys[MANY][NAME];
    const char *names[MANY];
    for (int i = 0; i < MANY; i++) {
        snprintf(keys[i], NAME, "pages/%020d.log", i);
        put(names[i] = keys[i], keys[i]);
    }

    check_model(keys, MANY, "pages/", "", MANY + 1);
    check_model(keys, MANY, "pages/", "", 1);
    check_model(keys, MANY, "pages/", "", 1001);
    check_model(keys, MANY, "pages/", keys[7], MANY);
    check_model(keys, MANY, "pages/", keys[1050], 3);
    check_model(keys, MANY, "pages/", keys[MANY - 1], MANY);

    check(store->ops->remove(store, names, STORE_REMOVE_MAX, &why), OK);
    check_model(keys + STORE_REMOVE_MAX, MANY - STORE_REMOVE_MAX, "pages/", "", MANY);
}

Test(store_contract, a_list_skips_a_directory)
{
    put("skip/first/a", "1");
    put("skip/skipped/a/b", "1");
    put("skip/skipped/c", "1");
    put("skip/then/a", "1");
    check_list("skip/", "skip/skipped0", MANY, STR("skip/then/a 1\n"));
}

static int by_name(const void *a, const void *b)
{
    return strcmp(a, b);
}

/* A start of one of the keys, at times with another last character. */
static void draw_near(struct prng *prng, char (*keys)[NAME], int count, char out[NAME])
{
    const char *key = keys[prng_below(prng, (uint64_t)count)];
    size_t size = strlen("model/") + prng_below(prng, strlen(key) - strlen("model/") + 1);
    const char *const endings[] = {"", "", "", "0", "z"};
    text_join(out, NAME, (struct str){key, (int32_t)size}, endings[prng_below(prng, countof(endings))]);
}

Test(store_contract, lists_agree_with_a_model)
{
    enum { KEYS = 60, LISTS = 120 };
    static const char *const directories[] = {"1/", "10/", "2/", "A/", "_/", "b/"};
    static char keys[KEYS][NAME];
    struct prng prng = {1};
    for (int i = 0; i < KEYS; i++) {
        int size = snprintf(keys[i], NAME, "model/");
        for (uint64_t depth = prng_below(&prng, 4); depth > 0; depth--)
            size += snprintf(keys[i] + size, NAME - (size_t)size, "%s",
                             directories[prng_below(&prng, countof(directories))]);
        snprintf(keys[i] + size, NAME - (size_t)size, "%02d-x.log", i);
        put(keys[i], keys[i]);
    }
    qsort(keys, KEYS, NAME, by_name);

    for (int i = 0; i < LISTS; i++) {
        char prefix[NAME] = "model/", after[NAME] = "";
        if (prng_below(&prng, 2))
            draw_near(&prng, keys, KEYS, prefix);
        if (prng_below(&prng, 4))
            draw_near(&prng, keys, KEYS, after);
        check_model(keys, KEYS, prefix, after, 1 + (int)prng_below(&prng, KEYS));
    }
}

struct memory_file {
    struct file file; /* First. */
    const uint8_t *data;
};

static enum err read_memory(struct file *file, int64_t pos, void *data, size_t size, size_t *got)
{
    memcpy(data, container_of(file, struct memory_file, file)->data + pos, size);
    *got = size;
    return OK;
}

Test(store_contract, a_large_object_is_read_from_a_file)
{
    enum { SIZE = (64 << 20) + 1, START = 13, TAIL = 3 << 20 };
    static const struct file_ops ops = {.read = read_memory};
    uint8_t *data = mem_alloc(START + SIZE), *back = mem_alloc(SIZE);
    for (uint32_t i = 0; i < START + SIZE; i++)
        data[i] = (uint8_t)(i * 2654435761U >> 24);
    struct memory_file file = {.file.ops = &ops, .data = data};
    struct store_body body = {
        .file = &file.file, .pos = START, .size = SIZE, .crc = crc32c(0, data + START, SIZE)};

    check(store->ops->put(store, "large/a", &body, &why), OK);
    check(get("large/a", 0, back, SIZE), OK);
    cr_assert(memcmp(back, data + START, SIZE) == 0);
    check(get("large/a", SIZE - TAIL, back, TAIL), OK);
    cr_assert(memcmp(back, data + START + SIZE - TAIL, TAIL) == 0);

    data[START + SIZE / 2] ^= 1;
    check(store->ops->put(store, "large/b", &body, &why), ERR_CORRUPT);
    check(get("large/b", 0, back, 1), ERR_MISSING);
    mem_free(data);
    mem_free(back);
}
