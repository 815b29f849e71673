/* demo.c - starts, supervises and stops the processes of the demo; see demo.h. */
#define _GNU_SOURCE
#include "broker/tools/cli/dev/demo.h"

#include "broker/shell/clock.h"
#include "broker/tools/cli/connect.h"
#include "broker/tools/cli/dev/local.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

enum { START_MS = 30000, LEAVE_MS = 3000, STOP_MS = 5000, POLL_MS = 10, LOG_SIZE_MAX = 1024 * 1024 };

static const struct demo_worker workers[] = {
    {.name = "demo-shop"},
    {.name = "demo-billing-1", .group = DEMO_HEALTHY_GROUP},
    {.name = "demo-billing-2", .group = DEMO_HEALTHY_GROUP},
    {.name = "demo-analytics-1", .group = DEMO_LAGGING_GROUP, .lag = 80},
};

/* A worker writes its index to this pipe when it is ready. */
static int ready_fd = -1;
static uint8_t worker_index;

static void path_of(const char *dir, const char *name, char path[LOCAL_PATH])
{
    snprintf(path, LOCAL_PATH, "%s/demo/%s", dir, name);
}

/* ---- a worker ---- */

/* Nobody reads the pipe any more when a worker is started again. */
static void report_ready(void)
{
    if (write(ready_fd, &worker_index, 1) < 0 && errno != EPIPE)
        fprintf(stderr, "cairn: cannot report that the demo is ready: %s\n", strerror(errno));
}

static struct client *open_client(const char *dir)
{
    struct buf servers = {0};
    for (int id = 1; id <= LOCAL_NODES_MAX; id++) {
        char path[LOCAL_PATH];
        local_path(dir, id, "server.properties", path);
        if (access(path, F_OK) == 0 && local_address(dir, id, &servers))
            buf_put_u8(&servers, ',');
    }
    buf_put_u8(&servers, 0);

    char *words[] = {(char *)(uintptr_t) "--bootstrap-server", (char *)servers.data};
    struct client *client = client_open(&(struct args){"", (int)countof(words), words});
    buf_free(&servers);
    return client;
}

static _Noreturn void become_worker(const char *dir, size_t index, pid_t supervisor)
{
    sigset_t none;
    sigemptyset(&none);
    sigprocmask(SIG_SETMASK, &none, NULL);
    if (prctl(PR_SET_PDEATHSIG, SIGKILL) != 0 || getppid() != supervisor)
        _exit(1);

    struct demo_worker worker = workers[index];
    worker_index = (uint8_t)index;
    worker.on_ready = report_ready;
    worker.client = open_client(dir);
    client_rename(worker.client, worker.name);

    (worker.group ? demo_consume : demo_produce)(&worker);
    _exit(0);
}

/* ---- the supervisor ---- */

/* Returns how many workers still run. Those that have exited become 0. */
static int reap(pid_t pids[countof(workers)])
{
    int count = 0;
    for (size_t i = 0; i < countof(workers); i++) {
        if (pids[i] > 0 && waitpid(pids[i], NULL, WNOHANG) != 0)
            pids[i] = 0;
        count += pids[i] > 0;
    }
    return count;
}

/* Consumers get some time to leave their groups. A worker that needs longer dies with the supervisor. */
static void stop_workers(pid_t pids[countof(workers)])
{
    for (size_t i = 0; i < countof(workers); i++)
        if (pids[i] > 0)
            kill(pids[i], SIGTERM);

    for (int64_t until_ms = clock_ms(CLOCK_MONOTONIC) + LEAVE_MS;
         reap(pids) && clock_ms(CLOCK_MONOTONIC) < until_ms;)
        poll(NULL, 0, POLL_MS);
}

/* Returns a node that runs, or 0. It begins with `first`, to leave the locks of starting nodes alone. */
static int find_running_node(const char *dir, int first)
{
    for (int i = 0; i < LOCAL_NODES_MAX; i++) {
        int id = (first - 1 + i) % LOCAL_NODES_MAX + 1;
        if (local_pid(dir, id))
            return id;
    }
    return 0;
}

static void limit_log(void)
{
    struct stat log;
    if (fstat(STDERR_FILENO, &log) == 0 && log.st_size > LOG_SIZE_MAX && ftruncate(STDERR_FILENO, 0) == 0)
        fprintf(stderr, "cairn: this log was emptied because it had more than %d bytes\n", LOG_SIZE_MAX);
}

static void supervise(const char *dir, const sigset_t *stop_signals)
{
    pid_t pids[countof(workers)] = {0}, self = getpid();
    for (int node = 1; (node = find_running_node(dir, node));) {
        reap(pids);
        for (size_t i = 0; i < countof(workers); i++)
            if (pids[i] <= 0 && (pids[i] = fork()) == 0)
                become_worker(dir, i, self);

        limit_log();
        if (sigtimedwait(stop_signals, NULL, &(struct timespec){.tv_sec = 1}) > 0) {
            stop_workers(pids);
            return;
        }
    }
}

static _Noreturn void become_supervisor(const char *dir, int lock_fd, int log_fd)
{
    sigset_t stop_signals;
    sigemptyset(&stop_signals);
    sigaddset(&stop_signals, SIGTERM);
    sigaddset(&stop_signals, SIGINT);
    sigprocmask(SIG_SETMASK, &stop_signals, NULL);
    signal(SIGPIPE, SIG_IGN);

    setsid(); /* Ctrl-C is for `cairn dev`, which stops the demo before the nodes. */
    int in = open("/dev/null", O_RDONLY);
    if (in < 0 || dup2(in, STDIN_FILENO) < 0 || dup2(log_fd, STDOUT_FILENO) < 0 ||
        dup2(log_fd, STDERR_FILENO) < 0)
        _exit(1);
    if (dprintf(lock_fd, "%d\n", (int)getpid()) < 0)
        _exit(1);

    supervise(dir, &stop_signals);
    _exit(0);
}

/* ---- the command ---- */

/* Stops the demo that holds the lock, and takes it. Returns false if that demo does not stop. */
static bool take_lock(int fd)
{
    int64_t start_ms = clock_ms(CLOCK_MONOTONIC);
    while (flock(fd, LOCK_EX | LOCK_NB) != 0) {
        int64_t waited_ms = clock_ms(CLOCK_MONOTONIC) - start_ms;
        if (errno != EWOULDBLOCK || waited_ms > 2 * STOP_MS)
            return false;

        char text[32] = "";
        pid_t pid = pread(fd, text, sizeof text - 1, 0) > 0 ? (pid_t)strtol(text, NULL, 10) : 0;
        if (pid > 0)
            kill(pid, waited_ms < STOP_MS ? SIGTERM : SIGKILL);
        poll(NULL, 0, POLL_MS);
    }
    return ftruncate(fd, 0) == 0;
}

void demo_stop(const char *dir)
{
    char path[LOCAL_PATH];
    path_of(dir, "lock", path);
    int fd = open(path, O_RDWR | O_CLOEXEC);
    if (fd < 0)
        return;

    if (!take_lock(fd))
        fprintf(stderr, "cairn: cannot stop the demo; end the processes that have %s open\n", path);
    close(fd);
}

/* Returns -1 after it has printed the reason. */
static int create_file(const char *dir, const char *name, int flags)
{
    char path[LOCAL_PATH];
    path_of(dir, "", path);
    mkdir(path, 0777);

    path_of(dir, name, path);
    int fd = open(path, O_CREAT | O_CLOEXEC | flags, 0666);
    if (fd < 0)
        fprintf(stderr, "cairn: cannot start the demo: %s: %s\n", path, strerror(errno));
    return fd;
}

static bool await_workers(int fd)
{
    unsigned missing = (1U << countof(workers)) - 1;
    int64_t until_ms = clock_ms(CLOCK_MONOTONIC) + START_MS;
    while (missing) {
        struct pollfd pipe_end = {.fd = fd, .events = POLLIN};
        int64_t left_ms = until_ms - clock_ms(CLOCK_MONOTONIC);
        uint8_t index;
        if (left_ms <= 0 || poll(&pipe_end, 1, (int)left_ms) <= 0 || read(fd, &index, 1) != 1)
            return false;
        missing &= ~(1U << index);
    }
    return true;
}

static bool launch(const char *dir, int lock_fd, int log_fd)
{
    int ends[2];
    if (!take_lock(lock_fd) || pipe2(ends, O_CLOEXEC) != 0) {
        fprintf(stderr, "cairn: cannot start the demo in %s/demo: %s\n", dir, strerror(errno));
        return false;
    }

    fflush(NULL);
    pid_t pid = fork();
    if (pid == 0) {
        close(ends[0]);
        ready_fd = ends[1];
        become_supervisor(dir, lock_fd, log_fd);
    }
    if (pid < 0)
        fprintf(stderr, "cairn: cannot start the demo's process: %s\n", strerror(errno));

    close(ends[1]);
    bool is_ready = await_workers(ends[0]);
    close(ends[0]);
    if (!is_ready && pid > 0)
        fprintf(stderr, "cairn: the demo did not become ready; see %s/demo/log, or leave out --demo\n", dir);
    return is_ready;
}

bool demo_start(const char *dir)
{
    int lock_fd = create_file(dir, "lock", O_RDWR);
    if (lock_fd < 0)
        return false;

    int log_fd = create_file(dir, "log", O_WRONLY | O_APPEND);
    bool is_ready = log_fd >= 0 && launch(dir, lock_fd, log_fd);
    if (log_fd >= 0)
        close(log_fd);
    close(lock_fd);

    if (!is_ready)
        demo_stop(dir);
    return is_ready;
}
