/* container.c - see container.h. */
#include "broker/node/server/container.h"

#include "broker/base/net/listeners.h"
#include "broker/core/cluster/runtime.h"

#include <dirent.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

/* ---- volumes ---- */

/* Where compose files for other images mount the volume with the data. */
static const char *const data_paths[] = {
    "/var/lib/kafka",           /* Confluent and Apache, with data/ below it. */
    "/tmp/kraft-combined-logs", /* Apache. */
    "/tmp/kafka-logs",          /* Kafka's default. */
    "/opt/kafka/data",          /* Images made of Kafka's tarball. */
    "/bitnami",                 /* Bitnami, with kafka/ below it. */
    "/kafka",                   /* wurstmeister and Debezium. */
    "/var/lib/redpanda",        /* Redpanda, with data/ below it. */
};

static bool is_data_path(const char *path)
{
    for (size_t i = 0; i < countof(data_paths); i++) {
        size_t size = strlen(data_paths[i]);
        if (strncmp(path, data_paths[i], size) != 0)
            continue;

        /* Certificates, configs and logs are mounted below these paths too. */
        const char *rest = path + size;
        if (!*rest || strncmp(rest, "/data", 5) == 0 || !strcmp(rest, "/kafka") ||
            !strcmp(rest, "/kafka/data"))
            return true;
    }
    return false;
}

static bool next_data_path(FILE *mounts, char path[VOLUME_PATH_MAX])
{
    /* A line begins with the device and the mount point. A longer one than this is no data path. */
    while (fscanf(mounts, "%*s %255s%*[^\n]", path) == 1)
        if (is_data_path(path))
            return true;
    return false;
}

static bool has_file(const char *directory, const char *name)
{
    char path[PATH_MAX];
    return snprintf(path, sizeof path, "%s/%s", directory, name) < PATH_MAX && access(path, F_OK) == 0;
}

static bool is_empty(const char *path)
{
    DIR *directory = opendir(path);
    if (!directory)
        return false;

    bool has_entry = false;
    for (const struct dirent *entry; !has_entry && (entry = readdir(directory));)
        has_entry = entry->d_name[0] != '.' && strcmp(entry->d_name, "lost+found") != 0;
    closedir(directory);
    return !has_entry;
}

/* The lock file stands for a first start that was interrupted. */
static bool is_for_data(const char *path)
{
    return has_file(path, "meta.properties") || has_file(path, ".lock") || is_empty(path);
}

bool container_find_data_volume(const char *own, char path[VOLUME_PATH_MAX])
{
    FILE *mounts = has_file(own, "meta.properties") ? NULL : fopen("/proc/self/mounts", "re");
    if (!mounts)
        return false;

    /* A volume that has a node's data comes before an empty one. */
    bool has_data = false, is_found = false;
    for (char next[VOLUME_PATH_MAX]; !has_data && next_data_path(mounts, next);) {
        has_data = has_file(next, "meta.properties");
        if (has_data || (!is_found && is_for_data(next))) {
            memcpy(path, next, sizeof next);
            is_found = true;
        }
    }
    fclose(mounts);
    return is_found;
}

/* Compares files and not names, since a link or a second mount may lead to the same volume. */
static bool is_inside(const char *directory, const struct stat *volume)
{
    char path[PATH_MAX];
    if (!realpath(directory, path))
        return false;

    for (char *end = path + strlen(path); end && end > path; end = strrchr(path, '/')) {
        struct stat found;
        *end = '\0';
        if (stat(path, &found) == 0 && found.st_dev == volume->st_dev && found.st_ino == volume->st_ino)
            return true;
    }
    return false;
}

static bool is_unused_volume(const struct log_dirs *log_dirs, const char *path)
{
    struct stat volume;
    if (stat(path, &volume) != 0 || !S_ISDIR(volume.st_mode))
        return false;

    for (size_t i = 0; i < log_dirs->dirs.count; i++)
        if (is_inside(log_dirs->dirs.items[i]->path, &volume))
            return false;
    return !is_inside(log_dirs->metadata_dir->path, &volume);
}

static void check_volumes(const struct log_dirs *log_dirs)
{
    FILE *mounts = fopen("/proc/self/mounts", "re");
    if (!mounts)
        return;

    char path[VOLUME_PATH_MAX];
    const struct log_dir *used = log_dirs->dirs.count ? log_dirs->dirs.items[0] : log_dirs->metadata_dir;
    while (next_data_path(mounts, path))
        if (is_unused_volume(log_dirs, path))
            log_event(&log_dirs->runtime->logger, LOG_WARN, "config",
                      "a volume at the data path of another image is unused, so the node's data may be lost "
                      "with the container; set KAFKA_LOG_DIRS to the volume, and move any data there first",
                      "volume=\"%s\" data=\"%s\"", path, used->path);
    fclose(mounts);
}

/* ---- listeners ---- */

/* Whether the quorum has a member that this node does not reach on loopback, as it would on the host's
 * network. */
static bool has_remote_nodes(const struct runtime *runtime)
{
    struct quorum_server servers[QUORUM_SERVERS_MAX];
    struct buf why = {0};
    int count = 0;
    enum err err = quorum_servers_parse(runtime->config, servers, &count, &why);
    buf_free(&why);
    if (err || (count == 1 && runtime->roles.controller))
        return false;

    for (int i = 0; i < count; i++)
        if (!host_is_loopback(servers[i].host))
            return true;
    return false;
}

static bool is_for_clients(const struct listeners *listeners, int index)
{
    if (listeners->list[index].controller)
        return false;
    if (index != listeners->inter_broker)
        return true;

    for (int i = 0; i < listeners->count; i++)
        if (i != index && !listeners->list[i].controller)
            return false;
    return true;
}

static void check_listeners(const struct runtime *runtime, const struct listeners *listeners, bool are_own)
{
    bool has_others = has_remote_nodes(runtime);
    bool advertises_only_loopback = runtime->roles.broker;

    for (int i = 0; i < listeners->count; i++) {
        const struct listener *listener = &listeners->list[i];
        bool is_used_from_outside = has_others || is_for_clients(listeners, i);
        bool advertises_loopback = host_is_loopback(listener->advertised);
        if (!listener->controller && !advertises_loopback)
            advertises_only_loopback = false;

        if (are_own && is_used_from_outside && host_is_loopback(listener->host))
            log_event(
                &runtime->logger, LOG_WARN, "config",
                "a listener is bound to localhost, so neither a published port nor another container "
                "reaches it; unless the container is on the host's network, use 0.0.0.0 in KAFKA_LISTENERS",
                "listener=%s host=%s port=%d", listener->name, listener->host, listener->port);
        else if (has_others && advertises_loopback && i == listeners->inter_broker)
            log_event(&runtime->logger, LOG_WARN, "config",
                      "the inter-broker listener advertises localhost, which leads a broker in another "
                      "container to itself; use this container's name in KAFKA_ADVERTISED_LISTENERS",
                      "listener=%s host=%s port=%d", listener->name, listener->advertised,
                      listener->advertised_port);
    }

    /* This is the usual setup of one node for clients on the host, so it is no warning. */
    if (advertises_only_loopback && !has_others)
        log_event(&runtime->logger, LOG_INFO, "config",
                  "only localhost is advertised; for clients in other containers, add a listener that "
                  "advertises this container's name",
                  "config=%s", "advertised.listeners");
}

void container_log_warnings(const struct log_dirs *log_dirs, bool has_own_listeners)
{
    if (!getenv("CAIRN_IMAGE_CONFIG"))
        return;

    const struct runtime *runtime = log_dirs->runtime;
    struct listeners listeners;
    struct buf why = {0};
    if (!listeners_parse(runtime->config, runtime->roles, &listeners, &why))
        check_listeners(runtime, &listeners, has_own_listeners);
    buf_free(&why);

    check_volumes(log_dirs);
}
