/*
 * pause.h - stops the processes of nodes for a drill, and lets them continue however the drill ends.
 *
 * A signal handler cannot cover SIGKILL or a crash. So a child process waits for the end of a pipe that only
 * the drill holds open, and then sends SIGCONT.
 */
#ifndef BROKER_CLI_PAUSE_H
#define BROKER_CLI_PAUSE_H

#include "broker/tools/cli/dev/local.h"

struct pause {
    pid_t pids[LOCAL_NODES_MAX], child;
    int count, pipe_fd;
};

/* Call it before the processes get SIGSTOP. Returns false after it has printed the reason. */
bool pause_prepare(struct pause *pause, const pid_t *pids, int count);
void pause_end(const struct pause *pause);

#endif
