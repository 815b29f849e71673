/*
 * shell.h - Linux behind common/env.h: libevent for readiness and time, a few threads for the disk.
 *
 * The only part of the broker that knows threads, descriptors and signals. One loop runs on the thread
 * that calls shell_turn(); jobs run on helper threads and their ends come back by an eventfd.
 */
#ifndef BROKER_SHELL_SHELL_H
#define BROKER_SHELL_SHELL_H

#include "common/config.h"
#include "common/env.h"

#include <event2/event.h>
#include <event2/event_struct.h>
#include <pthread.h>
#include <stdbool.h>

struct shell;
struct exchange;
struct handshakes;
struct job_pool;
struct logger;
struct resolver;
struct tls;

struct shell {
    struct env env;                /* First. */
    struct event_base *base;       /* Its own time-outs are some milliseconds off: see shell_turn(). */
    struct event alarm;            /* A timer of the kernel... */
    int64_t alarm_ms;              /* ...and what it is set to; 0: nothing, or it has rung. */
    struct job_pool *pool;         /* For the disk. */
    struct exchange *exchange;     /* With other loops (loop_threads.h); NULL: there are none. */
    struct resolver *resolver;     /* For other machines. */
    const struct logger *logger;   /* Of the node; NULL: there is none, or not yet. */
    struct tls *tls[REMOTE_KINDS]; /* For connections that are opened here; NULL: without. */
    int64_t start_ms;              /* Since 1970. */
    int cores;                     /* 0: nobody has asked yet. */
    bool is_data_loop;
    struct handshakes *handshakes;                 /* See handshakes.h. NULL: there has been none. */
    bool is_client;                                /* A command, not a node: it has no log. */
    int64_t woke_ns;                               /* When this iteration began; 0: the loop waits. */
    int64_t window, longest_ns, longest_before_ns; /* The longest iteration of this minute and of the last. */
};

void shell_init(struct shell *shell);
/* For the data loop with this number. It shares the background threads of `control`. */
void shell_init_loop(struct shell *shell, struct shell *control, int number);
void shell_free(struct shell *shell);
/* Handles the events that there are. If there is none it waits, until `until_ms` by env_now() at the latest.
 */
void shell_turn(struct shell *shell, int64_t until_ms);

/* Bytes that this process may have: of the machine, its container or its service. `root`: "", or where a test
 * has its own /proc and /sys. */
int64_t shell_memory_size(const char *root);
int shell_cores(const char *root); /* The same for processors. */

/* files.c */
extern struct disk shell_disk;
enum err shell_file_error(int error);                     /* For an errno of a call on a file. */
struct cached_file *shell_file_cached(struct file *file); /* See file_cache.h. */
/* A small file into `text`, and a properties file. On an error `why` says what is wrong and where. */
NODISCARD enum err shell_read_text(const char *path, struct buf *text, struct buf *why);
NODISCARD enum err shell_read_config(struct config *config, const char *path, struct buf *why);

/* sockets.c */
struct socket *shell_connect(struct env *env, const char *host, int port, enum remote remote);
struct socket *shell_adopt(struct shell *shell, int fd); /* One that a listener accepted. */
/*
 * The same socket under a higher number. The kernel closes what a killed process leaves from the highest
 * number down, so these hear of the end before clients do. Otherwise clients would ask those who know nothing
 * yet.
 */
int shell_prefer(int fd, bool most); /* `most`: and these before the others. */
/* Descriptors from there on are not for clients: files and other nodes need some. */
int shell_client_fds(void);
/* One of IPv4 is written as such, even if it came by a socket of IPv6. */
void shell_print_address(const struct sockaddr_storage *address, char text[64]);
/* The full one, if this machine can look it up itself; otherwise 127.0.0.1, as nobody else will either. */
void shell_host_name(struct env *env, char *name, size_t size);
/*
 * A socket that is going to listen at "host", or "" for all addresses. Yields the descriptor, or -1 with
 * errno. May wait for a name server, so it is for the time before the loop.
 */
int shell_bind(const char *host, int port);

/* Is this piece of a file in memory? Otherwise it is fetched, and the socket reports SOCKET_WRITE then. */
bool shell_file_is_near(struct socket *socket, struct file *file, int64_t pos, size_t size,
                        size_t total); /* What is left to send from `pos` on; see prefetch.h. */

/* source_tls.c */
struct client_tls *shell_open_tls(struct env *env, const struct client_tls_settings *settings,
                                  struct buf *why);
void shell_close_tls(struct env *env, struct client_tls *client);
struct socket *shell_connect_tls(struct env *env, const char *host, int port, struct client_tls *client);

/* jobs.c */
/* One loop's use of the threads of `shared`, or with NULL of new ones. A lane runs so many jobs at a time. */
struct job_pool *job_pool_new(struct event_base *base, int running_max, struct job_pool *shared);
void job_pool_prestart(struct job_pool *pool, int threads);   /* Starts threads until there are so many. */
void job_pool_submit(struct job_pool *pool, struct job *job); /* On the thread of that loop. */
void job_pool_note_wakes(struct job_pool *pool, int64_t *woke_ns); /* See struct mailbox. */
void job_pool_free(struct job_pool *pool); /* Waits for what is under way and reports it. */
void shell_finish(struct env *env, struct job *const *jobs, size_t count, int64_t ms);
/*
 * In a job of idle priority, lets other threads run. The scheduler sometimes picks such a thread although
 * others wait, and then leaves it the core until the next tick, for up to 4 ms.
 */
void shell_give_way(void);
/* One that no signal disturbs. false: the machine has no room for it. */
bool shell_start_thread(pthread_t *thread, void *(*run)(void *context), void *context);

#endif
