/* dev_stop.c - stops the nodes of a cluster of `cairn dev`. The functions with `args` yield the exit status.
 */
#define _GNU_SOURCE
#include "broker/tools/cli/dev/dev_running.h"

#include "broker/shell/clock.h"
#include "broker/tools/cli/dev/demo.h"
#include "broker/tools/cli/dev/dev_status.h"
#include "broker/tools/cli/table.h"

#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

enum { STOP_MS = 15000 };

/* A node gives up its lock a moment before its ports, so the processes themselves are waited for. */
void dev_end_processes(pid_t pids[LOCAL_NODES_MAX + 1], int signal)
{
    struct pollfd ends[LOCAL_NODES_MAX + 1];
    int left = 0;
    int64_t end_ms = clock_ms(CLOCK_MONOTONIC) + STOP_MS, wait;
    for (int id = 0; id <= LOCAL_NODES_MAX; id++) {
        /* glibc has pidfd_open() from 2.36 on, and musl not at all. */
        ends[id] = (struct pollfd){pids[id] > 0 ? (int)syscall(SYS_pidfd_open, pids[id], 0) : -1, POLLIN, 0};
        if (pids[id] > 0 && kill(pids[id], signal) == 0 && ends[id].fd < 0)
            pids[id] = 0; /* This kernel cannot tell more. */
        if (pids[id] > 0)
            kill(pids[id], SIGCONT); /* A drill that was killed may have left it paused. */
        left += ends[id].fd >= 0;
    }
    while (left && (wait = end_ms - clock_ms(CLOCK_MONOTONIC)) > 0 &&
           poll(ends, countof(ends), (int)wait) > 0)
        for (int id = 1; id <= LOCAL_NODES_MAX; id++)
            if (ends[id].revents) {
                close(ends[id].fd);
                ends[id] = (struct pollfd){.fd = -1};
                pids[id] = 0;
                left--;
            }
}

int dev_stop(const struct args *args, const struct dev_cluster *cluster, bool names_directory)
{
    struct table table = table_of(args, "node pid stopped");
    pid_t living[LOCAL_NODES_MAX + 1];
    int count = 0, left = 0;
    demo_stop(cluster->dir); /* Its consumers need the brokers to leave their groups. */
    memcpy(living, cluster->pids, sizeof living);
    dev_end_processes(living, SIGTERM);

    for (int id = 1; id <= LOCAL_NODES_MAX; id++) {
        if (cluster->pids[id] <= 0)
            continue;
        bool runs = living[id] && kill(living[id], 0) == 0;
        if (runs)
            fprintf(stderr, "cairn: node %d is still running after %d s; see %s/%d/log\n", id, STOP_MS / 1000,
                    cluster->dir, id);
        count++;
        left += runs;
        table_int(&table, id);
        table_int(&table, cluster->pids[id]);
        table_bool(&table, !runs);
    }

    if (!table.json && count == 0)
        printf("Nothing was running.\n");
    else if (!table.json)
        printf("Stopped %d node%s%s%s.\n", count - left, count - left == 1 ? "" : "s",
               names_directory ? " in " : "", names_directory ? cluster->dir : "");
    table_print_if_json(&table);

    if (count == 0)
        dev_mention_running();
    return left ? 1 : 0;
}

int dev_stop_elsewhere(const struct args *args)
{
    dev_clusters found = dev_clusters_matching(args);
    struct dev_cluster none = dev_cluster_in("cairn-dev");
    int status = 1;

    if (found.count > 1) {
        fprintf(stderr, "cairn: %zu clusters are running, and none was stopped. Choose one:\n", found.count);
        for (size_t i = 0; i < found.count; i++)
            dev_print_stop_command(stderr, found.items[i].dir);
    } else {
        status = dev_stop(args, found.count ? &found.items[0] : &none, true);
    }

    vec_free(&found);
    return status;
}
