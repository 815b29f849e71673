/* shell.c - time, randomness and the log of a process; see shell.h. */
#define _GNU_SOURCE
#include "broker/shell/shell.h"

#include "broker/shell/clock.h"
#include "broker/shell/event_table.h"
#include "broker/shell/file_jobs.h"
#include "broker/shell/handshakes.h"
#include "broker/shell/java_tls.h"
#include "broker/shell/kerberos.h"
#include "broker/shell/log_output.h"
#include "broker/shell/loop_threads.h"
#include "broker/shell/mailbox.h"
#include "broker/shell/oauth_endpoint.h"
#include "broker/shell/resolver.h"
#include "common/config.h"
#include "common/logger.h"
#include "common/mem.h"

#include <dirent.h>
#include <fcntl.h>
#include <limits.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/timerfd.h>
#include <time.h>
#include <unistd.h>

static int64_t now_ms(struct env *env)
{
    (void)env;
    return clock_ms(CLOCK_MONOTONIC);
}

static int64_t clock_ns(clockid_t clock)
{
    struct timespec now;
    clock_gettime(clock, &now);
    return now.tv_sec * 1000000000LL + now.tv_nsec;
}

static int64_t now_ns(struct env *env)
{
    (void)env;
    return clock_ns(CLOCK_MONOTONIC);
}

static int64_t wall_ms(struct env *env)
{
    (void)env;
    return clock_ms(CLOCK_REALTIME);
}

static bool has_jvm_truststore(void)
{
    return java_property(JAVA_TRUSTSTORE) != NULL;
}

static void random_bytes(struct env *env, void *data, size_t size)
{
    (void)env;
    verify(getrandom(data, size, 0) == (ssize_t)size);
}

static void submit(struct env *env, struct job *job)
{
    job_pool_submit(((struct shell *)(void *)env)->pool, job);
}

static void log_line(struct env *env, const char *line, size_t size)
{
    if (!((struct shell *)(void *)env)->is_client)
        log_output_write(line, size);
}

/* The number that stands behind `name` in a file of /proc; 0: none. */
static int64_t read_number(const char *path, const char *name)
{
    char text[1024];
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    ssize_t size = fd < 0 ? 0 : read(fd, text, sizeof text - 1);
    if (fd >= 0)
        close(fd);
    text[size > 0 ? size : 0] = '\0';
    const char *at = strstr(text, name);
    return at ? strtoll(at + strlen(name), NULL, 10) : 0;
}

/* A limit of control groups. Its functions read it from a group's directory, and yield 0 or less for none. */
struct limit {
    int64_t (*read)(const char *dir);
    int64_t (*read_v1)(const char *dir);
    const char *v1_mount; /* A slash and the name of the controller. */
};

static int64_t read_in(const char *dir, const char *file, const char *behind)
{
    char path[PATH_MAX];
    return snprintf(path, sizeof path, "%s/%s", dir, file) < PATH_MAX ? read_number(path, behind) : 0;
}

static int64_t read_memory(const char *dir)
{
    return read_in(dir, "memory.max", "");
}

static int64_t read_memory_v1(const char *dir)
{
    return read_in(dir, "memory.limit_in_bytes", "");
}

/* A part of a core counts as a whole one. */
static int64_t cores_of(int64_t quota_us, int64_t period_us)
{
    enum { DEFAULT_PERIOD_US = 100000 };
    return quota_us > 0 ? (quota_us - 1) / (period_us > 0 ? period_us : DEFAULT_PERIOD_US) + 1 : 0;
}

static int64_t read_cores(const char *dir)
{
    return cores_of(read_in(dir, "cpu.max", ""), read_in(dir, "cpu.max", " ")); /* "QUOTA PERIOD" */
}

static int64_t read_cores_v1(const char *dir)
{
    return cores_of(read_in(dir, "cpu.cfs_quota_us", ""), read_in(dir, "cpu.cfs_period_us", ""));
}

/* Any group above it may have a limit, too. In a container only the last one can be seen, as the root. */
static int64_t lowest_limit(const char *root, const char *mount, char *group,
                            int64_t (*read_limit)(const char *dir), int64_t size)
{
    for (char *end = group + strlen(group); end; end = strrchr(group, '/')) {
        char dir[PATH_MAX];
        *end = '\0';
        snprintf(dir, sizeof dir, "%s/sys/fs/cgroup%s%s", root, mount, group);
        int64_t limit = read_limit(dir);
        size = limit > 0 && limit < size ? limit : size;
    }
    return size;
}

static int64_t apply_limit(const char *root, const struct limit *limit, int64_t size)
{
    char path[PATH_MAX], line[PATH_MAX];
    snprintf(path, sizeof path, "%s/proc/self/cgroup", root);
    FILE *file = fopen(path, "re");
    while (file && fgets(line, sizeof line, file)) { /* "0::/GROUP", or in v1 "NUMBER:KIND,KIND:/GROUP" */
        char *kind = strchr(line, ':'), *group = kind ? strchr(kind + 1, ':') : NULL;
        if (!group)
            continue;
        group[1 + strcspn(group + 1, "\n")] = '\0';
        *group = '\0';
        if (group == kind + 1)
            size = lowest_limit(root, "", group + 1, limit->read, size);
        else if (list_has(kind + 1, str_of(limit->v1_mount + 1)))
            size = lowest_limit(root, limit->v1_mount, group + 1, limit->read_v1, size);
    }
    if (file)
        fclose(file);
    return size;
}

int64_t shell_memory_size(const char *root)
{
    return apply_limit(root, &(struct limit){read_memory, read_memory_v1, "/memory"},
                       (int64_t)sysconf(_SC_PHYS_PAGES) * sysconf(_SC_PAGESIZE));
}

int shell_cores(const char *root)
{
    cpu_set_t allowed;
    bool known = sched_getaffinity(0, sizeof allowed, &allowed) == 0;
    int64_t cores = known ? CPU_COUNT(&allowed) : sysconf(_SC_NPROCESSORS_ONLN);
    return (int)apply_limit(root, &(struct limit){read_cores, read_cores_v1, "/cpu"}, cores);
}

/* Newer kernels tell it as the size of the directory. */
static int64_t count_open_files(void)
{
    struct stat stat_of;
    if (stat("/proc/self/fd", &stat_of) == 0 && stat_of.st_size > 0)
        return stat_of.st_size;
    int64_t count = -3; /* ".", ".." and the one that looks. */
    DIR *dir = opendir("/proc/self/fd");
    while (dir && readdir(dir))
        count++;
    if (dir)
        closedir(dir);
    return count > 0 ? count : 0;
}

static void usage(struct env *env, struct usage *usage)
{
    struct rlimit files = {0};
    getrlimit(RLIMIT_NOFILE, &files);
    *usage = (struct usage){.start_ms = ((struct shell *)(void *)env)->start_ms,
                            .cpu_ns = clock_ns(CLOCK_PROCESS_CPUTIME_ID),
                            .resident_bytes = read_number("/proc/self/statm", " ") * sysconf(_SC_PAGESIZE),
                            .open_files = count_open_files(),
                            .open_files_max = (int64_t)files.rlim_cur,
                            .read_bytes = read_number("/proc/self/io", "\nread_bytes: "),
                            .written_bytes = read_number("/proc/self/io", "\nwrite_bytes: ")};
}

static void meet(struct env *env, const char *host)
{
    resolver_meet(((struct shell *)(void *)env)->resolver, host);
}

static int count_cores(struct env *env)
{
    struct shell *shell = (struct shell *)(void *)env;
    if (!shell->cores)
        shell->cores = shell_cores("");
    return shell->cores;
}

static const struct env_ops env_ops = {.now_ms = now_ms,
                                       .wall_ms = wall_ms,
                                       .set_clock_lag = clock_lag_set,
                                       .clock_lag_ms = clock_lag_ms,
                                       .has_jvm_truststore = has_jvm_truststore,
                                       .random = random_bytes,
                                       .connect = shell_connect,
                                       .open_tls = shell_open_tls,
                                       .close_tls = shell_close_tls,
                                       .connect_tls = shell_connect_tls,
                                       .submit = submit,
                                       .log = log_line,
                                       .audit = &log_output_audit,
                                       .host_name = shell_host_name,
                                       .now_ns = now_ns,
                                       .usage = usage,
                                       .meet = meet,
                                       .oauth = &shell_oauth,
                                       .finish = shell_finish,
                                       .cores = count_cores,
                                       .start_loop = shell_start_loop,
                                       .post = shell_post,
                                       .pause_loops = shell_pause_loops,
                                       .busy_since_ms = shell_busy_since_ms,
                                       .resume_loop = shell_resume_loop,
                                       .current_loop = shell_current_loop,
                                       .loop_usage = shell_loop_usage,
                                       .kerberos = &shell_kerberos};

static void on_alarm(evutil_socket_t fd, short what, void *context)
{
    (void)fd;
    (void)what;
    ((struct shell *)context)->alarm_ms = 0;
}

/*
 * libevent's precise timers cost a system call in each turn. Most deadlines are put off before they come, so
 * this one is only ever moved forward, and may ring for nothing once.
 */
void shell_turn(struct shell *shell, int64_t until_ms)
{
    int64_t begin_ns = clock_ns(CLOCK_MONOTONIC);
    bool is_due = until_ms <= begin_ns / 1000000;
    shell_end_iteration(shell, begin_ns);
    file_jobs_attach(shell->is_client ? NULL : shell->pool);
    if (!is_due && (!shell->alarm_ms || until_ms < shell->alarm_ms)) {
        /* It is relative, since libfaketime shifts an absolute one as if it were of the wall clock. */
        int64_t whole_ms = until_ms - begin_ns / 1000000 - 1;
        int64_t ns = whole_ms % 1000 * 1000000 + 1000000 - begin_ns % 1000000;
        struct itimerspec in = {.it_value = {whole_ms / 1000 + ns / 1000000000, ns % 1000000000}};
        verify(timerfd_settime(event_get_fd(&shell->alarm), 0, &in, NULL) == 0);
        shell->alarm_ms = until_ms;
    }
    event_base_loop(shell->base, is_due ? EVLOOP_ONCE | EVLOOP_NONBLOCK : EVLOOP_ONCE);
    note_wake(&shell->woke_ns);
}

static void init(struct shell *shell, struct job_pool *shared)
{
    enum { DISK_THREADS = 4 };
    *shell =
        (struct shell){.env = {.ops = &env_ops, .disk = &shell_disk}, .start_ms = clock_ms(CLOCK_REALTIME)};
    event_set_mem_functions(mem_alloc, event_table_realloc, mem_free);
    struct event_config *config = event_config_new();
    event_config_set_flag(config, EVENT_BASE_FLAG_NOLOCK | EVENT_BASE_FLAG_IGNORE_ENV);
    shell->base = event_base_new_with_config(config);
    event_config_free(config);
    int alarm_fd = timerfd_create(CLOCK_MONOTONIC, TFD_CLOEXEC);
    verify(shell->base != NULL && alarm_fd >= 0);
    event_assign(&shell->alarm, shell->base, alarm_fd, EV_READ | EV_PERSIST, on_alarm, shell);
    event_add(&shell->alarm, NULL);
    shell->is_data_loop = shared != NULL;
    shell->pool = job_pool_new(shell->base, DISK_THREADS, shared);
    job_pool_note_wakes(shell->pool, &shell->woke_ns);
    shell->resolver = resolver_new(shell, false);
}

void shell_init(struct shell *shell)
{
    init(shell, NULL);
}

/* Background threads start first, or under a limit on tasks the loops would leave them none. */
void shell_init_loop(struct shell *shell, struct shell *control, int number)
{
    enum { PRESTARTED_MAX = 8 };
    job_pool_prestart(control->pool, number < PRESTARTED_MAX ? number + 1 : PRESTARTED_MAX);
    init(shell, control->pool);
}

void shell_free(struct shell *shell)
{
    file_jobs_attach(NULL);
    if (shell->pool && shell_kerberos_drain())
        job_pool_free(shell->pool);
    handshakes_free(shell->handshakes);
    resolver_free(shell->resolver);
    event_del(&shell->alarm);
    close(event_get_fd(&shell->alarm));
    event_base_free(shell->base);
}
