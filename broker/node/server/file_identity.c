/* file_identity.c - implements `identify_file` of common/env.h. */
#define _GNU_SOURCE
#include "broker/node/server/server.h"

#include "common/crc32c.h"

#include <fcntl.h>
#include <linux/stat.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

enum { BOOT_ID_SIZE = 36 };

static uint32_t boot_crc; /* 0: it is not known. */

/* Under deploy/cairn.service /proc lacks the boot id, so the unit passes it on. */
static void read_boot_id(void)
{
    char text[BOOT_ID_SIZE];
    const char *given = getenv("CAIRN_BOOT_ID");
    if (given)
        boot_crc = crc32c(0, given, strlen(given)) | 1;

    int fd = open("/proc/sys/kernel/random/boot_id", O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return;

    if (read(fd, text, sizeof text) == BOOT_ID_SIZE)
        boot_crc = crc32c(0, text, sizeof text) | 1;
    close(fd);
}

/* A file system reuses inode numbers, so the time of creation counts too. A device's number is not stable. */
uint32_t file_identity(struct disk *disk, const char *path)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    struct statx status = {0};
    (void)disk;

    /* Not every C library has statx(). */
    pthread_once(&once, read_boot_id);
    if (!boot_crc || syscall(SYS_statx, AT_FDCWD, path, 0, STATX_INO | STATX_BTIME, &status))
        return 0;

    uint32_t crc = crc32c(boot_crc, &status.stx_ino, sizeof status.stx_ino);
    if (status.stx_mask & STATX_BTIME)
        crc = crc32c(crc, &status.stx_btime, sizeof status.stx_btime);
    return crc | 1;
}
