/* file_modes.c - see file_modes.h. */
#define _GNU_SOURCE
#include "broker/shell/file_modes.h"

#include "broker/base/metadata/image.h"

#include <dirent.h>
#include <fcntl.h>
#include <libgen.h>
#include <limits.h>
#include <stdio.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

/* ---- new files ---- */

static bool holds_credentials(const char *path)
{
    const char *slash = strrchr(path, '/'), *name = slash ? slash : path;
    bool is_metadata = strstr(path, "/" METADATA_TOPIC "-0") || strstr(name, "bootstrap.checkpoint");
    bool is_checkpoint = strstr(path, "/checkpoints/") && strstr(name, ".metadata");

    return is_metadata || is_checkpoint || strstr(name, ".plan") || strstr(name, "server.properties");
}

/* The group's permissions on the directory above `path`, if that is shared. */
static mode_t inherited_group_mode(const char *path)
{
    char copy[PATH_MAX];
    struct stat parent;
    text_join(copy, sizeof copy, str_of(path), "");
    if (stat(dirname(copy), &parent) != 0)
        return 0;

    bool is_shared = (parent.st_mode & S_ISGID) || !(parent.st_mode & S_IRWXO);
    return is_shared ? parent.st_mode & S_IRWXG : 0;
}

mode_t file_mode_for(const char *path)
{
    return S_IRUSR | S_IWUSR | (holds_credentials(path) ? 0 : inherited_group_mode(path) & S_IRGRP);
}

mode_t file_mode_for_dir(const char *path)
{
    return S_IRWXU | inherited_group_mode(path);
}

/* ---- existing directories ---- */

/* A umask alone leaves none of these traces. With an ACL, the group's bits limit all of its entries. */
static bool has_chosen_group(int fd, const struct stat *status)
{
    return (status->st_mode & S_ISGID) || status->st_gid != getegid() ||
           fgetxattr(fd, "system.posix_acl_access", NULL, 0) > 0;
}

/* false: other users still have access. A sticky directory, such as /tmp, is meant for all of them. */
static bool close_to_others(int fd, bool is_new)
{
    struct stat status;
    if (fstat(fd, &status) != 0 || (!is_new && !(status.st_mode & S_IRWXO)))
        return true;
    if (status.st_uid != geteuid() || (status.st_mode & S_ISVTX))
        return false;

    mode_t kept = has_chosen_group(fd, &status) ? S_ISGID | S_IRWXU | S_IRWXG : S_IRWXU;
    return fchmod(fd, status.st_mode & kept) == 0;
}

/* In /tmp or its like, root owns the files of many other programs. */
static void close_entries(DIR *dir)
{
    struct stat status;
    if (fstat(dirfd(dir), &status) != 0 || ((status.st_mode & S_ISVTX) && geteuid() == 0))
        return;

    for (const struct dirent *entry; (entry = readdir(dir));) {
        if (entry->d_name[0] == '.')
            continue;

        int fd = openat(dirfd(dir), entry->d_name, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
        if (fd >= 0) {
            close_to_others(fd, false);
            close(fd);
        }
    }
}

enum err file_modes_make_private_dir(struct disk *disk, const char *path)
{
    bool is_new = access(path, F_OK) != 0;
    enum err err = disk->ops->make_dir(disk, path);
    DIR *dir = err ? NULL : opendir(path);
    if (!dir)
        return err;

    if (!close_to_others(dirfd(dir), is_new))
        close_entries(dir);
    closedir(dir);
    return OK;
}
