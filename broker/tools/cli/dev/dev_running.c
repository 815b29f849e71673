/* dev_running.c - see dev_running.h. */
#include "broker/tools/cli/dev/dev_running.h"

#include <dirent.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define FILE_ENDING "/N/server.properties"

enum { PROC_PATH = 64, COMMAND_LINE_MAX = 4 * LOCAL_PATH, DECIMAL = 10 };

static const char command_start[] = "cairn\0server";

/* The words end with NUL, and an empty word follows the last. */
static bool read_command_line(pid_t pid, char words[COMMAND_LINE_MAX])
{
    char path[PROC_PATH];
    snprintf(path, sizeof path, "/proc/%d/cmdline", (int)pid);
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return false;

    memset(words, 0, COMMAND_LINE_MAX);
    bool is_read = read(fd, words, COMMAND_LINE_MAX - 2) > 0;
    close(fd);
    return is_read;
}

/* local_start() tells a node where its data is. That still shows after the directory was moved or deleted. */
static bool has_data_override(const char *words, const char *dir, int id)
{
    char wanted[LOCAL_PATH + sizeof "log.dirs=/N/data"];
    int size = snprintf(wanted, sizeof wanted, "log.dirs=%s/%d/data", dir, id);

    for (const char *word = words; *word; word += strlen(word) + 1)
        if (strncmp(word, wanted, (size_t)size) == 0)
            return true;
    return false;
}

/* A path with a comma is not made absolute for a node (local.h), so it counts from where that runs. */
static void make_absolute(pid_t pid, char dir[LOCAL_PATH])
{
    char path[PROC_PATH + LOCAL_PATH], full[PATH_MAX];
    snprintf(path, sizeof path, "/proc/%d/cwd/%s", (int)pid, dir);
    if (dir[0] != '/' && realpath(path, full) && strlen(full) < LOCAL_PATH)
        memcpy(dir, full, strlen(full) + 1);
}

int dev_node_of_process(pid_t pid, char dir[LOCAL_PATH])
{
    char words[COMMAND_LINE_MAX];
    if (!read_command_line(pid, words) || memcmp(words, command_start, sizeof command_start) != 0)
        return 0;

    const char *file = words + sizeof command_start;
    int size = (int)strlen(file) - (int)strlen(FILE_ENDING);
    if (size < 1 || size >= LOCAL_PATH || file[size] != '/' || strcmp(file + size + 2, &FILE_ENDING[2]) != 0)
        return 0;

    int id = file[size + 1] - '0';
    snprintf(dir, LOCAL_PATH, "%.*s", size, file);
    bool has_override = has_data_override(words, dir, id);
    make_absolute(pid, dir);

    bool is_node = id >= 1 && id <= LOCAL_NODES_MAX && (has_override || local_pid(dir, id) == pid);
    return is_node ? id : 0;
}

static bool is_own_and_near(pid_t pid)
{
    char path[PROC_PATH];
    struct stat process, own_network, network;
    snprintf(path, sizeof path, "/proc/%d", (int)pid);
    if (stat(path, &process) != 0 || process.st_uid != geteuid())
        return false;

    /* Some sandboxes show no namespaces. */
    snprintf(path, sizeof path, "/proc/%d/ns/net", (int)pid);
    return stat("/proc/self/ns/net", &own_network) != 0 ||
           (stat(path, &network) == 0 && network.st_ino == own_network.st_ino);
}

static struct dev_cluster *find_or_add(dev_clusters *clusters, const char *dir)
{
    for (size_t i = 0; i < clusters->count; i++)
        if (strcmp(clusters->items[i].dir, dir) == 0)
            return &clusters->items[i];

    struct dev_cluster *cluster = vec_add(clusters);
    snprintf(cluster->dir, sizeof cluster->dir, "%s", dir);
    return cluster;
}

dev_clusters dev_clusters_running(void)
{
    dev_clusters clusters = {0};
    DIR *processes = opendir("/proc");
    if (!processes)
        return clusters;

    for (const struct dirent *entry; (entry = readdir(processes));) {
        char dir[LOCAL_PATH];
        pid_t pid = (pid_t)strtol(entry->d_name, NULL, DECIMAL);
        int id = pid > 0 && is_own_and_near(pid) ? dev_node_of_process(pid, dir) : 0;
        if (id)
            find_or_add(&clusters, dir)->pids[id] = pid;
    }
    closedir(processes);
    return clusters;
}

struct dev_cluster dev_cluster_in(const char *dir)
{
    struct dev_cluster cluster = {0};
    snprintf(cluster.dir, sizeof cluster.dir, "%s", dir);

    for (int id = 1; id <= LOCAL_NODES_MAX; id++)
        cluster.pids[id] = local_pid(dir, id);
    return cluster;
}

/* Testing a lock could keep a node that is just starting from taking it, so the processes are looked at. */
bool dev_cluster_refresh(struct dev_cluster *cluster)
{
    char dir[LOCAL_PATH], own_dir[PATH_MAX];
    bool exists = realpath(cluster->dir, own_dir) != NULL;
    dev_clusters running = dev_clusters_running();
    bool is_running = false;

    for (int id = 1; id <= LOCAL_NODES_MAX; id++) {
        if (cluster->pids[id] && dev_node_of_process(cluster->pids[id], dir) != id)
            cluster->pids[id] = 0;

        for (size_t i = 0; exists && i < running.count && !cluster->pids[id]; i++)
            cluster->pids[id] = strcmp(running.items[i].dir, own_dir) == 0 ? running.items[i].pids[id] : 0;
        is_running |= cluster->pids[id] > 0;
    }

    vec_free(&running);
    return is_running;
}
