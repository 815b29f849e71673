/* last_write_test.c - a thread's copy of its last write never differs from the file. */
#include "broker/shell/last_write.h"
#include "broker/shell/shell.h"

#include <criterion/criterion.h>
#include <pthread.h>
#include <stdlib.h>
#include <unistd.h>

static struct file *open_with(const char *text)
{
    char path[] = "/var/tmp/cairn-XXXXXX";
    struct file *file = NULL;
    close(mkstemp(path));
    cr_assert_eq(shell_disk.ops->open(&shell_disk, path, 0, &file), OK);
    unlink(path);

    cr_assert_eq(file->ops->write(file, 0, text, strlen(text)), OK);
    return file;
}

static bool peeks(struct file *file, const char *text)
{
    char got[16] = "";
    return file->ops->peek(file, 0, got, strlen(text)) && strcmp(got, text) == 0;
}

static void *overwrite(void *context)
{
    struct file *file = context;
    return file->ops->write(file, 0, "new", 3) ? NULL : file;
}

Test(last_write, serves_only_bytes_within_the_write)
{
    struct last_write file = {0}, other = {0};
    char got[8] = "";
    last_write_keep(&file, 10, "abcd", 4);

    cr_assert(last_write_read(&file, 11, got, 3));
    cr_assert_str_eq(got, "bcd");
    cr_assert_not(last_write_read(&file, 9, got, 2));
    cr_assert_not(last_write_read(&file, 12, got, 3));
    cr_assert_not(last_write_read(&file, 10, got, 5));
    cr_assert_not(last_write_read(&other, 10, got, 4));

    file = (struct last_write){0};
    cr_assert_not(last_write_read(&file, 10, got, 4), "a new handle at the same address");
}

Test(last_write, ends_with_a_truncation)
{
    struct file *file = open_with("old");
    cr_assert(peeks(file, "old"));

    cr_assert_eq(file->ops->truncate(file, 0), OK);
    cr_assert_not(peeks(file, "old"));
    file_unref(file);
}

Test(last_write, ends_with_a_write_of_another_thread)
{
    struct file *file = open_with("old");
    pthread_t thread = 0;
    void *written = NULL;
    cr_assert_eq(pthread_create(&thread, NULL, overwrite, file), 0);
    pthread_join(thread, &written);

    cr_assert_not_null(written);
    cr_assert_not(peeks(file, "old"));
    file_unref(file);
}
