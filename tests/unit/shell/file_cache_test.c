/* file_cache_test.c - files behave as if they kept their descriptors, however few there are. */
#define _GNU_SOURCE
#include "broker/shell/file_cache.h"
#include "broker/shell/shell.h"
#include "common/prng.h"

#include <criterion/criterion.h>
#include <fcntl.h>
#include <ftw.h>
#include <limits.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <unistd.h>

static char root[] = "/tmp/cairn-cache-XXXXXX";
static const struct disk_ops *ops;

static void enter(void)
{
    cr_assert_not_null(mkdtemp(root));
    cr_assert_eq(chdir(root), 0);
    ops = shell_disk.ops;
}

static int remove_entry(const char *path, const struct stat *status, int kind, struct FTW *walk)
{
    (void)status;
    (void)kind;
    (void)walk;
    return remove(path);
}

static void leave(void)
{
    nftw(root, remove_entry, 4, FTW_DEPTH | FTW_PHYS);
}

TestSuite(file_cache, .init = enter, .fini = leave);

static void start(int open_max)
{
    file_cache_start((struct file_cache_limits){.open_max = open_max, .high_fd = INT_MAX});
}

static struct file *create(const char *path, uint64_t value)
{
    struct file *file = NULL;
    cr_assert_eq(ops->open(&shell_disk, path, FILE_CREATE, &file), OK, "%s", path);
    cr_assert_eq(file->ops->write(file, 0, &value, sizeof value), OK);
    return file;
}

static uint64_t value_of(struct file *file)
{
    uint64_t value = 0;
    size_t got = 0;
    return file->ops->read(file, 0, &value, sizeof value, &got) || got != sizeof value ? UINT64_MAX : value;
}

static void evict_all(int open_max)
{
    struct file *files[64];
    for (int i = 0; i < open_max; i++)
        files[i] = create("filler", 0);
    for (int i = 0; i < open_max; i++)
        file_unref(files[i]);
}

enum { HANDLES = 40, OPEN_MAX = 12, DIRS = 3 };

/* A handle beside a plain descriptor of the same file, which the kernel keeps right. */
struct pair {
    struct file *file;
    int fd;
};

static void close_pair(struct pair *pair)
{
    if (pair->file)
        close(pair->fd);
    file_unref(pair->file);
    pair->file = NULL;
}

static void compare(const struct pair *pair, uint64_t value)
{
    struct stat status;
    uint64_t expected = UINT64_MAX;
    cr_assert_eq(fstat(pair->fd, &status), 0);
    cr_assert_eq(pair->file->ops->size(pair->file), status.st_size);
    cr_assert_geq(pread(pair->fd, &expected, sizeof expected, 0), 0);
    cr_assert_eq(value_of(pair->file), expected);
    cr_assert_eq(pair->file->ops->write(pair->file, 0, &value, sizeof value), OK);
    cr_assert_eq(pread(pair->fd, &expected, sizeof expected, 0), (ssize_t)sizeof expected);
    cr_assert_eq(expected, value);
}

/* Closes handles of removed files until the next removal stays within the limit for them. */
static void limit_removed(struct pair *pairs)
{
    int removed = 0;
    struct stat status;
    for (int i = 0; i < HANDLES; i++)
        if (pairs[i].file && fstat(pairs[i].fd, &status) == 0 && status.st_nlink == 0 && ++removed > 2)
            close_pair(&pairs[i]);
}

static int count_same(const struct pair *pairs, const char *path)
{
    struct stat wanted, found;
    int count = 0;
    for (int i = 0; i < HANDLES && stat(path, &wanted) == 0; i++)
        count += pairs[i].file && fstat(pairs[i].fd, &found) == 0 && found.st_ino == wanted.st_ino;
    return count;
}

static void step(struct pair *pairs, struct prng *prng)
{
    char paths[2][32], dirs[2][32];
    for (int i = 0; i < 2; i++) {
        (void)snprintf(dirs[i], sizeof dirs[i], "./d%d", (int)prng_below(prng, DIRS + 1));
        (void)snprintf(paths[i], sizeof paths[i], "%.8s/f%d", dirs[i], (int)prng_below(prng, 12));
    }
    struct pair *pair = &pairs[prng_below(prng, HANDLES)];
    switch (prng_below(prng, 12)) {
    case 0: (void)!ops->rename(&shell_disk, paths[0], paths[1]); break;
    case 1: (void)!ops->rename(&shell_disk, dirs[0], dirs[1]); break;
    case 2: (void)!ops->remove(&shell_disk, paths[0]); break;
    case 3:
    case 4:
        close_pair(pair);
        if (count_same(pairs, paths[0]) < 3 && !ops->open(&shell_disk, paths[0], FILE_CREATE, &pair->file))
            pair->fd = open(paths[0], O_RDONLY);
        break;
    default:
        if (pair->file)
            compare(pair, prng_next(prng) >> 1);
    }
    limit_removed(pairs);
}

Test(file_cache, handles_follow_renames_and_outlive_removals_as_descriptors_do)
{
    struct pair pairs[HANDLES] = {0};
    int most = 0;
    start(OPEN_MAX);
    cr_assert(!mkdir("d0", 0700) && !mkdir("d1", 0700) && !mkdir("d2", 0700));
    for (uint64_t seed = 1; seed <= 5; seed++) {
        struct prng prng = {seed};
        for (int i = 0; i < 2000; i++) {
            step(pairs, &prng);
            int count = file_cache_check();
            most = count > most ? count : most;
        }
    }
    cr_expect_eq(most, OPEN_MAX);
    for (int i = 0; i < HANDLES; i++)
        close_pair(&pairs[i]);
    cr_expect_eq(file_cache_check(), 0);
}

Test(file_cache, a_file_that_another_program_replaced_is_not_taken_for_ours)
{
    start(2);
    struct file *file = create("log", 1), *other = create("other", 2);
    evict_all(2);
    cr_assert_eq(rename("other", "log"), 0);
    cr_expect_eq(file->ops->write(file, 0, "x", 1), ERR_MISSING);
    cr_expect_eq(file->ops->sync(file), ERR_IO);
    cr_assert_eq(rename("log", "other"), 0);
    cr_expect_eq(value_of(other), 2);
    file_unref(file);
    file_unref(other);
}

Test(file_cache, removed_files_keep_a_bounded_number_of_descriptors)
{
    struct file *files[10];
    int readable = 0;
    start(4);
    for (int i = 0; i < 10; i++) {
        files[i] = create("log", 7);
        cr_assert_eq(ops->remove(&shell_disk, "log"), OK);
    }
    evict_all(4);
    for (int i = 0; i < 10; i++) {
        readable += value_of(files[i]) == 7;
        cr_expect_eq(files[i]->ops->sync(files[i]), OK);
        file_unref(files[i]);
    }
    cr_expect_eq(readable, 2);
}

Test(file_cache, the_metadata_log_and_known_files_get_descriptors_when_all_are_taken)
{
    struct rlimit limit;
    struct file *file = NULL;
    start(0);
    cr_assert_eq(mkdir("__cluster_metadata-0", 0700), 0);
    struct file *known = create("log", 5);
    cr_assert_eq(getrlimit(RLIMIT_NOFILE, &limit), 0);
    cr_assert_eq(setrlimit(RLIMIT_NOFILE, &(struct rlimit){128, limit.rlim_max}), 0);
    while (open("/dev/null", O_RDONLY) >= 0)
        ;
    cr_expect_eq(ops->open(&shell_disk, "new", FILE_CREATE, &file), ERR_SCARCE);
    cr_expect_eq(value_of(known), 5);
    for (int i = 0; i < 20; i++) { /* The spare ones come back. */
        file_unref(create("./__cluster_metadata-0/quorum-state", 9));
        cr_expect_eq(ops->sync_dir(&shell_disk, "./__cluster_metadata-0"), OK);
        while (open("/dev/null", O_RDONLY) >= 0)
            ;
    }
    cr_assert_eq(setrlimit(RLIMIT_NOFILE, &limit), 0);
    file_unref(known);
}

static struct file *shared[8];
static atomic_bool renaming;
static atomic_int wrong;

static void *read_shared(void *unused)
{
    for (size_t i = 0; renaming; i++) {
        struct file *file = shared[i % countof(shared)], *own = NULL;
        wrong += value_of(file) != i % countof(shared) || file->ops->size(file) != sizeof(uint64_t);
        if (ops->open(&shell_disk, "./a/0", FILE_READ_ONLY, &own) == OK)
            wrong += value_of(own) != 0;
        file_unref(own);
    }
    return unused;
}

Test(file_cache, threads_read_while_their_directory_is_renamed)
{
    pthread_t threads[3];
    start(2);
    cr_assert_eq(mkdir("a", 0700), 0);
    for (size_t i = 0; i < countof(shared); i++) {
        char path[32];
        (void)snprintf(path, sizeof path, "./a/%zu", i);
        shared[i] = create(path, i);
    }
    renaming = true;
    for (size_t i = 0; i < countof(threads); i++)
        cr_assert_eq(pthread_create(&threads[i], NULL, read_shared, NULL), 0);
    for (int i = 0; i < 20000; i++)
        wrong += ops->rename(&shell_disk, i % 2 ? "./b" : "./a", i % 2 ? "./a" : "./b") != OK;
    renaming = false;
    for (size_t i = 0; i < countof(threads); i++)
        pthread_join(threads[i], NULL);
    cr_expect_eq(wrong, 0);
    cr_expect_leq(file_cache_check(), 2);
    for (size_t i = 0; i < countof(shared); i++)
        file_unref(shared[i]);
}
