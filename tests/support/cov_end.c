/*
 * cov_end.c - lets a server with MODE=cov write down which lines it has run, before it ends in a hurry.
 *
 * It leaves by _exit(), and tests kill it, so that nobody would ever hear of it. Here the former is taken
 * over by the linker, and SIGUSR2 stands for SIGKILL: a thread of its own writes, as the others may be in the
 * middle of anything.
 */
#include <pthread.h>
#include <signal.h>
#include <unistd.h>

void __gcov_dump(void);
_Noreturn void __real__exit(int status);
_Noreturn void __wrap__exit(int status);

_Noreturn void __wrap__exit(int status)
{
    __gcov_dump();
    __real__exit(status);
}

static void *wait_for_end(void *signals)
{
    int number;
    sigwait(signals, &number);
    __gcov_dump();
    kill(getpid(), SIGKILL);
    return NULL;
}

__attribute__((constructor)) static void begin(void)
{
    static sigset_t signals;
    pthread_t thread;
    sigemptyset(&signals);
    sigaddset(&signals, SIGUSR2);
    pthread_sigmask(SIG_BLOCK, &signals, NULL);
    pthread_create(&thread, NULL, wait_for_end, &signals);
}
