/*
 * env.h - THE SEAM between a node and the world.
 *
 * WHY. Everything above this file is ordinary, deterministic code. Time, randomness, files, sockets
 * and helper threads come through the tables below and through nothing else. broker/shell/ fills
 * them with Linux, tests/sim/ with a seeded world, and the node cannot tell the difference.
 *
 * THREAD: each event loop of a node has a thread and a struct env of its own (broker/base/loop/loops.h). Only
 * `work` of a job runs elsewhere, and it may use nothing but the job itself and files that the node leaves
 * alone meanwhile.
 */
#ifndef COMMON_ENV_H
#define COMMON_ENV_H

#include "common/err.h"

#include <stddef.h>
#include <stdint.h>
#include <sys/uio.h>

/* ---- files ---- */

struct file;

struct file_ops {
    /* Fewer bytes than wanted only at the end of the file. */
    enum err (*read)(struct file *file, int64_t pos, void *data, size_t size, size_t *got);
    enum err (*write)(struct file *file, int64_t pos, const void *data, size_t size);
    enum err (*truncate)(struct file *file, int64_t size);
    enum err (*sync)(struct file *file); /* Data and size are on the platter. Never retry one that failed. */
    int64_t (*size)(struct file *file);
    int64_t (*changed_ms)(struct file *file); /* When it was last written to, since 1970. */
    void (*close)(struct file *file);
    /* Reads without waiting for a disk. false: not all of it is in memory. NULL: nobody knows. */
    bool (*peek)(struct file *file, int64_t pos, void *data, size_t size);
    /* Takes room on the disk if it can; the size stays. truncate() gives it back. May be NULL. */
    void (*reserve)(struct file *file, int64_t pos, int64_t size);
    /* Is it known that this byte would have to come from a disk? See disk.may_wait. */
    bool (*is_cold)(struct file *file, int64_t pos);
    const uint8_t *(*bytes)(struct file *file); /* Of one that is only in memory. NULL: it is on a disk. */
    /* As the disk's, and it reports each write error there since the file was opened. May be NULL. */
    enum err (*sync_all)(struct file *file);
};

struct file {
    const struct file_ops *ops;
    int refs; /* Closed when the last one goes: a reply that another thread may be sending holds one. */
    bool unreadable; /* The device has failed somebody who was sending it. Atomic. */
};

enum {
    FILE_CREATE = 1,
    FILE_READ_ONLY = 2,
    FILE_FRESH = 4, /* What others have read of it is forgotten, so that reading shows what is on the disk. */
    FILE_PASSING = 8, /* Nobody will want it soon: reading leaves in memory only what was there before. */
    FILE_DIRECT = 16, /* The same for large reads by one thread: they bypass the page cache where they can. */
    /*
     * A new file that is only written, in whole blocks from aligned memory, with a sync after each write.
     * ERR_UNSUPPORTED: sync_all() cannot be relied on in its file system.
     */
    FILE_JOURNAL = 32,
};

struct disk;

struct disk_task {
    void (*run)(struct disk_task *task); /* It may block, and may free the task. */
    struct disk_task *next;              /* For the disk. */
};

struct disk_ops {
    enum err (*open)(struct disk *disk, const char *path, int flags, struct file **file);
    enum err (*rename)(struct disk *disk, const char *from, const char *to);
    enum err (*remove)(struct disk *disk, const char *path); /* A file or an empty directory. */
    /* With its parents; one that exists is fine. */
    enum err (*make_dir)(struct disk *disk, const char *path);
    enum err (*sync_dir)(struct disk *disk, const char *path); /* Names in it are on the platter. */
    /* Calls back for each name, sorted, without "." and "..". */
    enum err (*list)(struct disk *disk, const char *path, void (*each)(void *context, const char *name),
                     void *context);
    enum err (*space)(struct disk *disk, const char *path, int64_t *total, int64_t *free);
    /* All that was written below it is on the platter, at once. NULL: each file has to be synced by itself.
     */
    enum err (*sync_all)(struct disk *disk, const char *path);
    /* An empty file that takes `size` bytes all the same. ERR_UNSUPPORTED, or NULL: there are no such. */
    enum err (*hold)(struct disk *disk, const char *path, int64_t size);
    bool (*lacks)(struct disk *disk, const char *path); /* Is it certainly not there? May be NULL. */
    /* The same number for paths on one file system; 0: it is not known. May be NULL. */
    int64_t (*device)(struct disk *disk, const char *path);
    /* Gives a file a second name, as a hard link. ERR_UNSUPPORTED, or NULL: it has to be copied. */
    enum err (*link)(struct disk *disk, const char *from, const char *to);
    /*
     * Runs a task that changes files in `dir` on a background thread, after that directory's earlier tasks.
     * Until they have all run, each call above that names `dir` or a file in it waits, except lacks(). A
     * thread that is no event loop runs the task itself. Both may be NULL: see disk_defer().
     */
    void (*defer)(struct disk *disk, const char *dir, struct disk_task *task);
    void (*finish)(struct disk *disk, const char *dir); /* Waits for those tasks. */
    /* Like space(), for inodes. ERR_UNSUPPORTED, or NULL: they have no limit. */
    enum err (*inodes)(struct disk *disk, const char *path, int64_t *total, int64_t *free);
};

struct disk {
    const struct disk_ops *ops;
    bool may_wait;    /* To open or read a file can take long. Its files have is_cold(). */
    uint32_t denials; /* How often anything but hold() has ended with ERR_FULL. Atomic. */
};

static inline bool path_is_gone(struct disk *disk, const char *path)
{
    return disk->ops->lacks && disk->ops->lacks(disk, path);
}

static inline void disk_defer(struct disk *disk, const char *dir, struct disk_task *task)
{
    if (disk->ops->defer)
        disk->ops->defer(disk, dir, task);
    else
        task->run(task);
}

static inline void disk_finish(struct disk *disk, const char *dir)
{
    if (disk->ops->finish)
        disk->ops->finish(disk, dir);
}

static inline struct file *file_ref(struct file *file)
{
    __atomic_add_fetch(&file->refs, 1, __ATOMIC_RELAXED);
    return file;
}

static inline void file_unref(struct file *file)
{
    if (file && __atomic_sub_fetch(&file->refs, 1, __ATOMIC_ACQ_REL) == 0)
        file->ops->close(file);
}

/* ---- sockets ---- */

enum {
    SOCKET_READ = 1,
    SOCKET_WRITE = 2,  /* Also the success of a connect. */
    SOCKET_FAILED = 4, /* A connect came to nothing. */
    /*
     * With SOCKET_FAILED: the other machine says that nobody listens there. Only this proves that a process
     * is gone. A link can be cut, and a name server can be dead, while all is well where the name leads to.
     */
    SOCKET_REFUSED = 8,
};
enum { SOCKET_AGAIN = -1, SOCKET_BROKEN = -2 }; /* Results of read and write besides counts. */

struct env;
struct socket;

struct socket_ops {
    int64_t (*read)(struct socket *socket, void *data, size_t size); /* 0: the peer has ended. */
    int64_t (*write)(struct socket *socket, const struct iovec *parts, int count);
    int64_t (*send_file)(struct socket *socket, struct file *file, int64_t pos, size_t size);
    void (*want)(struct socket *socket, int events); /* Which events to report from now on. */
    void (*close)(struct socket *socket);            /* No event comes after it. */
    /* If this process is killed, the other side hears of it before those who were not preferred. May be NULL.
     */
    void (*prefer)(struct socket *socket);
    /* How many of the packets that it has sent seem lost, modulo 2^32. It can fall. NULL: nobody counts. */
    uint32_t (*losses)(struct socket *socket);
    /* With NULL it leaves its event loop, and reports nothing. Then another loop calls it with its own env.
     */
    void (*move)(struct socket *socket, struct env *to);
};

struct socket {
    const struct socket_ops *ops;
    void *owner;
    /* A broken socket is readable: reading it tells. May close the socket. */
    void (*ready)(struct socket *socket, int events);
    int port;                /* The other side's, of one that was accepted; 0: not known. */
    bool handshaking;        /* Its TLS handshake has not ended yet. */
    const char *tls_failure; /* Of connect_tls(): why TLS has broken it, as static text. NULL: it has not. */
};

/* ---- the rest ---- */

struct job {
    void (*work)(struct job *job); /* On a helper thread; may block. */
    void (*done)(struct job *job); /* Back on the loop that submitted it. */
    struct job *next;              /* For the shell. */
    /*
     * An address that says what it may have to wait for, such as one disk. Only jobs with the same one are
     * held up by it. There must not be many of them. NULL: it can wait, and nobody waits for it.
     */
    const void *lane;
    bool is_serial; /* The jobs of its lane run one at a time. They all say so. */
};

struct loop_body { /* What a data loop runs. */
    /* After each batch of events. Yields when to call it again at the latest, by env_now(). */
    int64_t (*settle)(struct loop_body *body);
};

struct loop_pause {
    struct env *loop;
    struct job *on_late; /* Posted to the control loop once, if the loop stops after the wait has ended. */
    bool stopped;        /* The result. */
};

struct loop_usage {
    int64_t cpu_ns;     /* Of its thread, so far. */
    int64_t longest_ns; /* Of its iterations in the last minute or two. */
};

enum { ENV_NO_LOOP = -1 };

/* Whom a connection is meant for: it is protected as the listeners there want it. */
enum remote {
    REMOTE_BROKER,
    REMOTE_CONTROLLER,
    REMOTE_KINDS,
    REMOTE_PORT = REMOTE_KINDS, /* Nobody: it only shows whether somebody listens. */
    REMOTE_SOURCE,              /* A broker of another cluster: none of this node's keys is used. */
};

/* Keys and certificates for connections to another cluster, as PEM text. NULL: not set. */
struct client_tls_settings {
    const char *trusted; /* NULL: the system's CA certificates. */
    const char *chain, *key, *key_password;
    bool verify_host;
};

struct audit_ops;
struct buf;
struct client_tls;
struct kerberos_ops;
struct oauth_ops;
struct store;

struct usage {        /* What the process costs the machine. */
    int64_t start_ms; /* Since 1970. */
    int64_t cpu_ns;
    int64_t resident_bytes, open_files, open_files_max;
    int64_t read_bytes, written_bytes; /* Of disks. */
};

struct env_ops {
    int64_t (*now_ms)(struct env *env);  /* Monotonic, from any start. */
    int64_t (*wall_ms)(struct env *env); /* Since 1970. */
    void (*random)(struct env *env, void *data, size_t size);
    /* Never fails at once: a bad name or a refused connection is reported as SOCKET_FAILED. */
    struct socket *(*connect)(struct env *env, const char *host, int port, enum remote remote);
    /* On the control loop. NULL, also as the function: there is no TLS; `why` says what is wrong. */
    struct client_tls *(*open_tls)(struct env *env, const struct client_tls_settings *settings,
                                   struct buf *why);
    void (*close_tls)(struct env *env, struct client_tls *tls); /* When its sockets are closed. */
    struct socket *(*connect_tls)(struct env *env, const char *host, int port, struct client_tls *tls);
    void (*submit)(struct env *env, struct job *job);
    void (*log)(struct env *env, const char *line, size_t size); /* One line, without its end. */
    void (*host_name)(struct env *env, char *name, size_t size); /* By which other machines find this one. */
    int64_t (*now_ns)(struct env *env); /* The same time as now_ms, only finer; NULL: that is good enough. */
    void (*usage)(struct env *env, struct usage *usage); /* NULL: nobody counts. */
    /* There may be a connection to it later: its name is looked up while that can be done. NULL: no need. */
    void (*meet)(struct env *env, const char *host);
    /*
     * The first or the last jobs of a process, all at the same time; nothing else happens until they have
     * ended. Unless `ms` is negative, those that have not by then are left behind once any other has, and
     * their done() is never called: what they wait for may never come. NULL: one after the other will do.
     */
    void (*finish)(struct env *env, struct job *const *jobs, size_t count, int64_t ms);
    int (*cores)(struct env *env); /* That the process may use. NULL: one. */

    /* Data loops, numbered from 1. All NULL: there can be none. A new one is paused; NULL: it cannot start.
     */
    struct env *(*start_loop)(struct env *control, int number, struct loop_body *body);
    /* job->done() runs on the loop `to`, after that of all jobs that `from` has posted to it before. */
    void (*post)(struct env *from, struct env *to, struct job *job);
    /*
     * For the control loop. Returns when each of them stands still between two events, or after `wait_ms`
     * unless that is negative. A loop that is late stops all the same, and may be waited for again.
     */
    void (*pause_loops)(struct loop_pause *pauses, size_t count, int64_t wait_ms);
    /* For any loop: when this one began its current iteration, by env_now(). -1: it waits for events. */
    int64_t (*busy_since_ms)(struct env *loop);
    void (*resume_loop)(struct env *loop);
    int (*current_loop)(
        struct env *env); /* Of the caller, once a loop was started: its number or ENV_NO_LOOP. */
    /* For the control loop, of any loop. May be NULL. */
    void (*loop_usage)(struct env *env, struct loop_usage *usage);

    /* How far the wall clock is behind the other nodes', for the whole process. Both may be NULL. */
    void (*set_clock_lag)(int64_t lag_ms);
    int64_t (*clock_lag_ms)(void);
    bool (*has_jvm_truststore)(void); /* A JVM option names one. May be NULL. */

    const struct audit_ops *audit;       /* See audit_output.h. NULL: there is no audit log. */
    const struct oauth_ops *oauth;       /* See oauth.h. NULL: there is no identity provider to reach. */
    const struct kerberos_ops *kerberos; /* See kerberos.h. NULL: there is no Kerberos. */
};

struct env {
    const struct env_ops *ops;
    struct disk *disk;
    struct store *store; /* Of tiered storage, in the control loop's env: see store.h. NULL: there is none. */
    /*
     * A number that changes when the machine reboots, or when a copy takes the file's place; 0: it is not
     * known. Any thread may call it. It is NULL in most tests.
     */
    uint32_t (*identify_file)(struct disk *disk, const char *path);
    struct store *table_store; /* Of Iceberg tables, in the control loop's env. NULL: there is none. */
};

static inline int64_t env_now(struct env *env)
{
    return env->ops->now_ms(env);
}

static inline int64_t env_now_ns(struct env *env)
{
    return env->ops->now_ns ? env->ops->now_ns(env) : env->ops->now_ms(env) * 1000000;
}

static inline void env_meet(struct env *env, const char *host)
{
    if (env->ops->meet)
        env->ops->meet(env, host);
}

static inline void env_finish(struct env *env, struct job *const *jobs, size_t count, int64_t ms)
{
    if (env->ops->finish)
        env->ops->finish(env, jobs, count, ms);
    for (size_t i = 0; i < count && !env->ops->finish; i++) {
        jobs[i]->work(jobs[i]);
        jobs[i]->done(jobs[i]);
    }
}

static inline int env_cores(struct env *env)
{
    return env->ops->cores ? env->ops->cores(env) : 1;
}

static inline int env_current_loop(struct env *env)
{
    return env->ops->current_loop ? env->ops->current_loop(env) : 0;
}

static inline int64_t env_wall(struct env *env)
{
    return env->ops->wall_ms(env);
}

/* The time by which credentials expire. A clock that is behind does not keep them valid. */
static inline int64_t env_login_wall(struct env *env)
{
    return env_wall(env) + (env->ops->clock_lag_ms ? env->ops->clock_lag_ms() : 0);
}

#endif
