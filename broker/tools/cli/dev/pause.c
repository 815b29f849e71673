/* pause.c - see pause.h. */
#include "broker/tools/cli/dev/pause.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

enum { FDS_MAX = 256 }; /* A drill has a few connections to each node. */

static void resume(const struct pause *pause)
{
    for (int i = 0; i < pause->count; i++)
        kill(pause->pids[i], SIGCONT);
}

static _Noreturn void become_child(const struct pause *pause, const int ends[2])
{
    setsid(); /* A signal to the drill's process group must not end this process too. */
    close(ends[1]);
    for (int fd = 0; fd < FDS_MAX; fd++)
        if (fd != ends[0])
            close(fd);

    char byte;
    while (read(ends[0], &byte, 1) < 0 && errno == EINTR)
        continue;
    resume(pause);
    _exit(0);
}

bool pause_prepare(struct pause *pause, const pid_t *pids, int count)
{
    int ends[2];
    *pause = (struct pause){.count = count};
    memcpy(pause->pids, pids, (size_t)count * sizeof *pids);
    if (pipe(ends) != 0) {
        perror("cairn: cannot create a pipe for the pause");
        return false;
    }

    pause->child = fork();
    if (pause->child == 0)
        become_child(pause, ends);
    if (pause->child < 0) {
        perror("cairn: cannot start the process that ends the pause");
        close(ends[1]);
    }

    close(ends[0]);
    pause->pipe_fd = ends[1];
    return pause->child > 0;
}

void pause_end(const struct pause *pause)
{
    resume(pause);
    close(pause->pipe_fd);
    waitpid(pause->child, NULL, 0);
}
