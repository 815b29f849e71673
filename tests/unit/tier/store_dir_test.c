/* store_dir_test.c - a directory as the object store. */
#define _GNU_SOURCE
#include "broker/shell/store/store.h"

#include "common/crc32c.h"
#include "common/prng.h"

#include <criterion/criterion.h>
#include <fcntl.h>
#include <ftw.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

enum { NAME = 64, PATH = 256 };

static char root[] = "/dev/shm/cairn-store-XXXXXX";
static struct store *store;
static struct buf why;

static void begin(void)
{
    cr_assert(mkdtemp(root));
    store = &store_dir_open(root, false)->store;
}

static int remove_one(const char *path, const struct stat *status, int type, struct FTW *walk)
{
    (void)status;
    (void)type;
    (void)walk;
    return remove(path);
}

static void end(void)
{
    nftw(root, remove_one, 8, FTW_DEPTH | FTW_PHYS);
    shell_store_close(store);
    buf_free(&why);
}

TestSuite(store_dir, .init = begin, .fini = end);

static enum err put(const char *key, const char *text)
{
    const struct store_body body = {
        .data = text, .size = (int64_t)strlen(text), .crc = crc32c(0, text, strlen(text))};
    return store->ops->put(store, key, &body, &why);
}

/* As another process would. */
static void create(const char *name, time_t modified)
{
    char path[PATH];
    snprintf(path, sizeof path, "%s/%s", root, name);
    int fd = open(path, O_CREAT | O_WRONLY, 0600);
    cr_assert(fd >= 0 && futimens(fd, (struct timespec[]){{modified, 0}, {modified, 0}}) == 0);
    close(fd);
}

struct listed {
    struct buf keys;
    int left;
};

static bool note(void *context, const struct store_object *object)
{
    struct listed *listed = context;
    buf_printf(&listed->keys, "%s ", object->key);
    return --listed->left > 0;
}

static void check_list(const char *prefix, const char *after, int limit, struct buf *expected)
{
    struct listed listed = {.left = limit};
    cr_assert_eq(store->ops->list(store, prefix, after, note, &listed, &why), OK);
    buf_put_u8(&listed.keys, 0);
    buf_put_u8(expected, 0);
    cr_assert_str_eq((char *)listed.keys.data, (char *)expected->data, "prefix '%s' after '%s'", prefix,
                     after);
    buf_free(&listed.keys);
    buf_free(expected);
}

Test(store_dir, reads_ranges_and_tells_missing_from_short)
{
    char a[2], b[3];
    const struct iovec parts[] = {{a, sizeof a}, {b, sizeof b}};
    cr_assert_eq(put("x/y", "0123456"), OK);
    cr_assert_eq(store->ops->get(store, "x/y", 2, parts, 2, &why), OK);
    cr_assert(memcmp(a, "23", 2) == 0 && memcmp(b, "456", 3) == 0);
    cr_assert_eq(store->ops->get(store, "x/y", 3, parts, 2, &why), ERR_RANGE);
    cr_assert_eq(store->ops->get(store, "x/z", 0, parts, 2, &why), ERR_MISSING);
}

Test(store_dir, stores_nothing_with_a_wrong_checksum)
{
    cr_assert_eq(store->ops->put(store, "x/y/z", &(struct store_body){.data = "a", .size = 1}, &why),
                 ERR_CORRUPT);
    cr_assert_eq(rmdir(root), 0);
}

Test(store_dir, a_missing_root_is_an_error_and_not_an_empty_store)
{
    struct listed listed = {0};
    char byte;
    cr_assert_eq(rmdir(root), 0);
    cr_assert_eq(put("x/y", "a"), ERR_IO);
    cr_assert_eq(store->ops->get(store, "x/y", 0, &(struct iovec){&byte, 1}, 1, &why), ERR_IO);
    cr_assert_eq(store->ops->list(store, "x/", "", note, &listed, &why), ERR_IO);
    cr_assert_eq(store->ops->remove(store, (const char *[]){"x/y"}, 1, &why), ERR_IO);
    cr_assert_neq(access(root, F_OK), 0);
}

static void become_a_writer(void)
{
    cr_assert_eq(store->ops->remove(store, (const char *const[]){"absent"}, 1, &why), OK);
}

Test(store_dir, a_process_that_only_reads_removes_no_unfinished_put)
{
    char path[PATH];
    create("old~0123456789abcdef", 1);
    check_list("", "", 9, &(struct buf){0});

    snprintf(path, sizeof path, "%s/old~0123456789abcdef", root);
    cr_assert_eq(access(path, F_OK), 0);
}

Test(store_dir, unfinished_puts_are_hidden_and_old_ones_removed)
{
    char path[PATH];
    become_a_writer();
    create("old~0123456789abcdef", 1);
    create("new~0123456789abcdef", time(NULL));
    check_list("", "", 9, &(struct buf){0});
    snprintf(path, sizeof path, "%s/new~0123456789abcdef", root);
    cr_assert_eq(unlink(path), 0);
    cr_assert_eq(rmdir(root), 0);
}

Test(store_dir, an_unfinished_put_goes_as_soon_as_its_writer_has_ended)
{
    char path[PATH];
    become_a_writer();
    snprintf(path, sizeof path, "%s/new~0123456789abcdef", root);
    int fd = open(path, O_WRONLY | O_CREAT, 0600);
    cr_assert_eq(flock(fd, LOCK_EX), 0);
    cr_assert_eq(write(fd, "a", 1), 1);

    check_list("", "", 9, &(struct buf){0});
    cr_assert_eq(access(path, F_OK), 0);

    close(fd);
    check_list("", "", 9, &(struct buf){0});
    cr_assert_neq(access(path, F_OK), 0);
}

static int by_text(const void *a, const void *b)
{
    return strcmp(a, b);
}

/* '-' and '.' sort before '/', and '0' after it. No file has the name of a directory. */
Test(store_dir, lists_like_a_sorted_set_and_removes_empty_directories)
{
    enum { KEYS = 80, ROUNDS = 300 };
    static const char *const directories[] = {"", "a/", "a-/", "a0/", "a/a/", "a/a.b/"};
    static char keys[KEYS][NAME];
    const char *pointers[KEYS];
    struct prng prng = {1};
    for (int i = 0; i < KEYS; i++) {
        snprintf(keys[i], NAME, "%sa%c%d", directories[prng_below(&prng, countof(directories))],
                 "-.0_"[prng_below(&prng, 4)], i);
        cr_assert_eq(put(keys[i], "x"), OK);
        pointers[i] = keys[i];
    }
    qsort(keys, KEYS, NAME, by_text);
    for (int round = 0; round < ROUNDS; round++) {
        char prefix[NAME], after[NAME];
        struct buf expected = {0};
        int limit = 1 + (int)prng_below(&prng, KEYS);
        text_join(prefix, 1 + prng_below(&prng, 6), str_of(keys[prng_below(&prng, KEYS)]), "");
        text_join(after, 1 + prng_below(&prng, 12), str_of(keys[prng_below(&prng, KEYS)]), "");
        for (int i = 0, count = 0; i < KEYS && count < limit; i++)
            if (strncmp(keys[i], prefix, strlen(prefix)) == 0 && strcmp(keys[i], after) > 0 && ++count)
                buf_printf(&expected, "%s ", keys[i]);
        check_list(prefix, after, limit, &expected);
    }
    cr_assert_eq(store->ops->remove(store, pointers, KEYS, &why), OK);
    cr_assert_eq(store->ops->remove(store, pointers, KEYS, &why), OK);
    cr_assert_eq(rmdir(root), 0);
}

Test(store_dir, lists_a_directory_that_takes_several_passes)
{
    enum { FILES = 5000, STEP = 1237 };
    struct buf expected = {0};
    for (int i = 0; i < FILES; i++) {
        char name[NAME];
        snprintf(name, sizeof name, "%05d", i * STEP % FILES);
        create(name, 1);
        if (i > 100)
            buf_printf(&expected, "%05d ", i);
    }
    check_list("", "00100", FILES, &expected);
}
