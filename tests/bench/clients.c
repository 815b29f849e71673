/*
 * clients.c - light clients for transactions, share groups, offset commits, logins and single writes.
 *
 * WHY. A stock client takes more CPU time for these than a broker does, and waits on timers of its own.
 * Here each client is a thread that sends one request at a time and checks the response.
 *
 * Client N of workload W uses the topic W-N, which must be empty, the group W-group-N and the transactional
 * id txn-N. W may have a suffix, as in txn.2, for other names. The clients take the addresses in turn, and a
 * client's broker must lead all partitions of its topic.
 *
 * Each line on standard input is "MILLISECONDS RATE". Each client repeats its step for that long, RATE times
 * a second, or without a pause if RATE is 0. The program then prints one line of JSON, and is idle until the
 * next line. At the end of the input it reads back what the broker has stored. Any mismatch is status 1.
 */
#include "tests/bench/clients.h"

#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

static const char USAGE[] =
    "usage: clients txn|share|commit|login|write|waiting COUNT IPV4:PORT[,...] [CA_FILE]";

enum { CLIENTS_MAX = 64, NS_PER_S = 1000000000, NS_PER_MS = 1000000, NS_PER_US = 1000 };

struct run {
    const struct workload *workload;
    int64_t begin_ns, end_ns, period_ns;
    long count;
    struct runner {
        const struct run *run;
        struct client client;
        pthread_t thread;
        VEC(int64_t) latencies_ns;
    } runners[CLIENTS_MAX];
};

static int64_t clock_ns(clockid_t clock)
{
    struct timespec now;

    clock_gettime(clock, &now);
    return (int64_t)now.tv_sec * NS_PER_S + now.tv_nsec;
}

int64_t now_ns(void)
{
    return clock_ns(CLOCK_MONOTONIC);
}

static void sleep_until(int64_t due_ns)
{
    struct timespec due = {.tv_sec = due_ns / NS_PER_S, .tv_nsec = due_ns % NS_PER_S};

    clock_nanosleep(CLOCK_MONOTONIC, TIMER_ABSTIME, &due, NULL);
}

/* Returns the latency in nanoseconds. It leaves out the client's own wake-up, which no broker can change. */
static int64_t perform(struct client *client, void (*action)(struct client *))
{
    client->timed_from_ns = now_ns();
    if (action)
        action(client);

    int64_t latency_ns = now_ns() - client->timed_from_ns;

    arena_free(&client->arena);
    return latency_ns;
}

static void *start_client(void *argument)
{
    struct runner *runner = argument;

    perform(&runner->client, runner->run->workload->start);
    return NULL;
}

static void *repeat_steps(void *argument)
{
    struct runner *runner = argument;
    const struct run *run = runner->run;
    int64_t due_ns = run->begin_ns;

    runner->latencies_ns.count = 0;
    runner->client.retry_count = 0;
    do {
        due_ns += run->period_ns;
        if (run->period_ns)
            sleep_until(due_ns);

        int64_t latency_ns = perform(&runner->client, run->workload->step);

        vec_push(&runner->latencies_ns, latency_ns);
        runner->client.step_count++;
    } while (now_ns() < run->end_ns);
    return NULL;
}

static void on_all_threads(struct run *run, void *(*body)(void *))
{
    for (int i = 0; i < run->count; i++)
        if (pthread_create(&run->runners[i].thread, NULL, body, &run->runners[i]) != 0)
            wire_fail("cannot start the thread of client %d", i);
    for (int i = 0; i < run->count; i++)
        pthread_join(run->runners[i].thread, NULL);
}

static void run_and_report(struct run *run, const char *line)
{
    char *rest;
    int64_t duration_ms = strtol(line, &rest, 10), rate = strtol(rest, NULL, 10);
    int64_t cpu_ns = clock_ns(CLOCK_PROCESS_CPUTIME_ID);
    long long step_count = 0, retry_count = 0;

    run->begin_ns = now_ns();
    run->end_ns = run->begin_ns + duration_ms * NS_PER_MS;
    run->period_ns = rate > 0 ? NS_PER_S / rate : 0;
    on_all_threads(run, repeat_steps);

    printf("{\"seconds\": %.6f, \"cpu_s\": %.6f, \"latencies_us\": [",
           (double)(now_ns() - run->begin_ns) / NS_PER_S,
           (double)(clock_ns(CLOCK_PROCESS_CPUTIME_ID) - cpu_ns) / NS_PER_S);
    for (int i = 0; i < run->count; i++) {
        const struct runner *runner = &run->runners[i];

        for (size_t step = 0; step < runner->latencies_ns.count; step++)
            printf("%s%lld", step_count++ ? "," : "",
                   (long long)(runner->latencies_ns.items[step] / NS_PER_US));
        retry_count += runner->client.retry_count;
    }
    printf("], \"units\": %lld, \"retries\": %lld}\n", step_count * run->workload->units_per_step,
           retry_count);
    fflush(stdout);
}

static const struct workload *find_workload(const char *name)
{
    const struct workload *all[] = {&txn_workload,   &share_workload, &commit_workload,
                                    &login_workload, &write_workload, &waiting_workload};

    for (size_t i = 0; i < countof(all); i++)
        if (strcmp(all[i]->name, name) == 0)
            return all[i];
    wire_fail("there is no workload \"%s\"\n%s", name, USAGE);
}

int main(int argc, char **argv)
{
    static struct run run;
    static struct arena names;
    char line[128];

    if (argc < 4)
        wire_fail("%s", USAGE);
    run.workload = find_workload(arena_printf(&names, "%.*s", (int)strcspn(argv[1], "."), argv[1]).data);
    run.count = strtol(argv[2], NULL, 10);
    if (run.count < 1 || run.count > CLIENTS_MAX)
        wire_fail("COUNT must be from 1 to %d\n%s", CLIENTS_MAX, USAGE);

    const char *addresses[CLIENTS_MAX];
    int address_count = 0;

    for (char *rest = argv[3]; address_count == 0 || (rest && address_count < CLIENTS_MAX);)
        addresses[address_count++] = strsep(&rest, ",");

    signal(SIGPIPE, SIG_IGN);
    for (int i = 0; i < run.count; i++) {
        run.runners[i].run = &run;
        run.runners[i].client = (struct client){
            .address = addresses[i % address_count],
            .tls = argc > 4 ? client_socket_tls(argv[4]) : NULL,
            .topic = arena_printf(&names, "%s-%d", argv[1], i),
            .group = arena_printf(&names, "%s-group-%d", argv[1], i),
            /* Kafka parses the id of a share group's member as a UUID. */
            .member_id = arena_printf(&names, "member%015dA", i),
            .transactional_id = STR_NULL,
            .producer_id = -1,
            .producer_epoch = -1,
        };
    }
    on_all_threads(&run, start_client);

    while (fgets(line, sizeof line, stdin))
        run_and_report(&run, line);

    for (int i = 0; i < run.count; i++)
        perform(&run.runners[i].client, run.workload->finish);
    return 0;
}
