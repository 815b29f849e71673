/*
 * world.h - machines, their processes and the time they live in, all moved by one seed.
 *
 * WHY. A broker talks to the world through common/env.h alone. Here that world is a heap of events: whole
 * clusters of the real code run in one process and one thread, a thousand times faster than life, and
 * every run of a seed is the same. So any schedule of crashes, cuts and delays that ever broke a promise
 * can be looked at again.
 *
 *   world.c    time, chance, the trace          plan.c      what a seed draws
 *   disk.c     page cache and platter           broker.c    a node as a process
 *   net.c      connections                      client.c, feed.c, writer.c, reader.c, admin.c
 *   process.c  turns, jobs, life and death      member.c    readers in groups, by three protocols
 *   faults.c   what goes wrong, and when        truth.c     what must hold; README.md names the rest
 *   main.c     one seed, or a swarm of them     heap.c      memory, quickly
 *   spoil.c    files that go bad                ghost*.c    processes that should not be
 *   loops.c    the data loops of a process      run.c       the course of one seed
 *   late.c     late and duplicate requests      truncation.c   a log that is truncated repeatedly
 *   source*.c  a Kafka cluster to mirror        mirror*.c   its clients, and what must hold
 *   store.c    the object store                 tier*.c     tiered topics, and what must hold
 *   backup*.c  the continuous backup, its restores, and what must hold
 *   table*.c   Iceberg tables, and what must hold
 *   balancer*.c  what makes the balancer move replicas, and what must hold
 *   scenario.c, flaw.c   a disk that fails at each of its operations, one after the other
 *
 * DEATH IN THE MIDDLE OF A TURN. A fuse can freeze a process at any of its disk operations. What the code
 * does in the rest of that turn reaches neither disk nor network: to the world it died right there.
 */
#ifndef TESTS_SIM_WORLD_H
#define TESTS_SIM_WORLD_H

#include "common/buf.h"
#include "common/env.h"
#include "common/list.h"
#include "common/prng.h"
#include "common/timers.h"
#include "common/vec.h"
#include "tests/sim/disk.h"
#include "tests/sim/excuses.h"
#include "tests/sim/plan.h"
#include "tests/sim/scenario.h"

enum { MACHINES_MAX = 44, DOORS_MAX = 4, HOST_TEXT = 13, INVARIANT_TEXT = 8 };

enum { SIM_LOOPS_MAX = 4 };

struct late;
struct sim_loops;
struct sim_store;
struct source_cluster;
struct world;
struct truth;

struct door { /* A port on which a process listens. */
    int port;
    bool open;
};

struct sim_env { /* Of one event loop. */
    struct env env;
    struct process *process;
    int number;
};

struct process {
    union { /* First. That of its control loop. */
        struct env env;
        struct sim_env control;
    };
    struct sim_loops *loops; /* See loops.h. NULL: it has no data loops. */
    int current_loop;        /* That runs; ENV_NO_LOOP: the simulator itself does. */
    struct world *world;
    struct machine *machine;
    const struct process_ops *ops;
    struct prng prng;
    struct timer turn; /* In the world's events. */
    int64_t started_us, busy_until_us;
    struct list sockets;  /* All of its sockets. */
    struct list ready;    /* Sockets that may have something to report. */
    struct list tasks;    /* Jobs under way. */
    struct list finished; /* Jobs to be reported. */
    int turns_alone;      /* Since it last heard from another machine. */
    struct door doors[DOORS_MAX];
    bool is_working;      /* It starts, or runs a job, which no loop does. */
    unsigned disk_errors; /* One bit for each flaw_kind that rare/disk_errors.c has given it. */
    bool dead;            /* Nothing that it does reaches the world any more. */
};

struct process_ops {
    void (*accept)(struct process *process, struct socket *socket, int door, const char *peer);
    void (*turn)(struct process *process); /* After the events of a turn. May set `dead`: it ends. */
    int64_t (*next_ms)(const struct process *process); /* Its next timer, by its own clock. */
    void (*destroy)(struct process *process);
    /* A data loop has handled events, and done its deferred work if `settled`. */
    void (*loop_ran)(struct process *process, int number, bool settled);
};

struct machine {
    struct world *world;
    int number; /* Nodes first, from 1 on, then clients. */
    char host[HOST_TEXT];
    bool powered;
    uint32_t boots;
    struct process *process;                 /* NULL: none runs. */
    void (*on_end)(struct machine *machine); /* Its process is gone. */
    struct timer start;                      /* When the next one, or the power, comes. */
    struct sim_disk disk, other_disk;        /* The latter lies on a shelf. */
    uint32_t reboots_at_start;               /* Of its disk, when its node last started. */
    bool stays_down;                         /* No process starts on it. */
    bool keeps_flaw;                         /* faults_end() does not mend its disk. */
    bool given_id;                           /* Its next process finds cluster.id among its settings. */
    struct flaw flaw;                        /* Over it, in a scenario. */
    int told;                                /* How often its log speaks of that. */
    int64_t born_us;                         /* Its monotonic clock began then. */
    int64_t skew_ms;                         /* Of its wall clock. */
    int64_t wrong_clock_ms;                  /* Added to that by a mistake, which excuses no deletion. */
    int64_t heard_us[MACHINES_MAX + 1];      /* When a packet of each machine last arrived. */
    int64_t paused_until_us;
    int64_t late_us;          /* When somebody last read what it had sent on a connection that is gone. */
    int64_t slow_us;          /* Added to each job: a busy disk. */
    const void *stalled_lane; /* Its jobs do not begin. */
    int fuse;                 /* Disk operations until it dies; 0: none is set. */
    bool power_fuse;          /* The machine goes with it, not just the process. */
    enum bad_sync { SYNC_GOOD, SYNC_FAILS, SYNC_FAILS_UNHEARD } bad_sync; /* What becomes of the next one. */
    bool had_rot;     /* A bit has flipped on one of its disks. */
    bool sync_failed; /* One did in the life of this process. */
    bool blown;       /* The last process died in the middle of a turn. */
};

struct link { /* One direction between two machines. */
    bool cut;
    int64_t slow_us;
};

/* Who dies at the worst moment: */
enum target {
    TARGET_LEADER = 1,      /* he has not heard yet what was decided about him; */
    TARGET_VOTER = 2,       /* he has voted, and nobody has heard of the winner; */
    TARGET_COORDINATOR = 4, /* he has decided a transaction, and not told everybody. */
};

struct world {
    char name[TRIAL_TEXT]; /* Of the trial: it runs again by that. */
    struct prng prng;
    struct timers events; /* Their at_ms is in microseconds here. */
    int64_t now_us;
    int64_t gap_ms; /* By so much all wall clocks have advanced at once; see ordinary/outages.c. */
    struct plan plan;
    struct machine machines[MACHINES_MAX + 1]; /* By number; 0 is nobody. */
    int machine_count;
    struct link links[MACHINES_MAX + 1][MACHINES_MAX + 1];
    struct truth *truth;
    struct aimed *aimed; /* See aimed.h; NULL: the seed lacks the feature. */
    struct aimed_moves *aimed_moves;
    struct interruptions *interruptions; /* See aimed.h; NULL: the seed lacks the feature. */
    struct durable *durable;       /* See durable.h; NULL: the seed lacks the feature, or is a script. */
    struct rare *rare;             /* See rare.h; NULL: the seed lacks the feature. */
    struct late *late;             /* See late.h; NULL: no request is late. */
    struct source_cluster *source; /* See source.h; NULL: nothing is mirrored. */
    struct sim_store *store;       /* See store.h; NULL: nothing is tiered or backed up. */
    struct sim_store *table_store; /* The same; NULL: there are no Iceberg tables. */
    char *broken;                  /* Where world_fail() leaves the invariant's id for the parent process. */
    uint64_t hash;                 /* Of all that happened so far. */
    uint64_t turns, packets;
    uint64_t exercised; /* See world_exercise(). */
    bool trace;
    struct timer fault, heal; /* In faults.c. */
    struct timer block;       /* In blocks.c. */
    struct timer fill, move;  /* In log_dirs.c. */
    bool mended;              /* Nothing goes wrong any more. */
    bool fragile;             /* A machine has lost what only its page cache held, and has not got it back. */
    unsigned targets;         /* What a sniper waits for. */
    bool isolates_markers;    /* The next node that sends a transaction marker to another is isolated. */
    bool quiet;               /* Clients only finish what they have begun. */
};

/* ---- world.c ---- */

void world_init(struct world *world, const struct trial *trial, bool trace);
void world_init_script(struct world *world, struct world *parent, const struct script *script);
void world_run(struct world *world, int64_t until_us);
uint64_t world_draw(struct world *world, uint64_t limit); /* 0 <= result < limit */
bool world_chance(struct world *world, int per_mille);
int64_t world_between(struct world *world, int64_t least, int64_t most);
int64_t world_wall_ms(const struct world *world);    /* Since 1970, by a clock without skew. */
void world_note(struct world *world, uint64_t what); /* Goes into the hash. */
void world_say(const struct world *world, const char *format, ...) PRINTF(2, 3); /* Into the trace. */
/* A client or a checker has seen the feature take effect. */
void world_exercise(struct world *world, enum sim_feature feature);
/* An invariant is broken: says so with the command that replays it, and ends the process. */
_Noreturn void world_fail(const struct world *world, const char *invariant, const char *format, ...)
    PRINTF(3, 4);

/* ---- process.c ---- */

/* `process` stands at the head of a larger object that ops->destroy frees. */
void process_start(struct process *process, struct machine *machine, const struct process_ops *ops);
void process_report(struct process *process, int loop);     /* Sockets, jobs and messages. */
bool process_has_events(struct process *process, int loop); /* Of the first two. */
void process_wake(struct process *process, int64_t in_us);
int64_t process_now_ms(const struct process *process);
void process_kill(struct machine *machine); /* kill -9: the page cache stays. */
void process_reap(struct machine *machine); /* Ends one that is dead already. */
void machine_power_off(struct machine *machine);
void machine_power_on(struct machine *machine);
/* Counts a disk operation. false: the process is dead, and this one does not happen. */
bool machine_disk_op(struct machine *machine);
bool machine_sync_fails(struct machine *machine); /* This sync, now. */

/* ---- net.c ---- */

struct socket *net_connect(struct env *env, const char *host, int port, enum remote remote);
void net_report(struct process *process, int loop); /* Tells each ready socket's owner. */
bool net_has_news(struct process *process, int loop);
void net_drop(struct process *process, bool power); /* All its connections end; without a word if `power`. */
void net_power_on(struct machine *machine);         /* Old peers learn that it has forgotten them. */
void net_reset_some(struct machine *machine);       /* Breaks some of its connections. */

#endif
