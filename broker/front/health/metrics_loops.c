/* metrics_loops.c - see metrics_loops.h. */
#include "broker/front/health/metrics_loops.h"

#include "broker/base/telemetry/exposition.h"

static const double NS_PER_S = 1e9, MS_PER_S = 1e3;

static const struct loops *loops_of(const struct health *health)
{
    return health->server->loop->loops;
}

bool loop_request_times(const struct loop *loop, int kind, struct quantiles *copy)
{
    const struct quantiles *times = __atomic_load_n(&loop->server->times[kind], __ATOMIC_ACQUIRE);
    if (times)
        quantiles_copy(copy, times);
    return times != NULL;
}

bool loops_request_times(const struct health *health, int kind, struct quantiles *sum)
{
    const struct loops *loops = loops_of(health);
    int64_t now = env_now(health->runtime->env);
    struct quantiles times;
    *sum = (struct quantiles){0};
    for (int number = 0; number <= loops->started; number++)
        if (loop_request_times(loops->at[number], kind, &times))
            quantiles_add(sum, &times, now);
    return sum->count > 0;
}

int64_t loops_connections(const struct health *health, int listener)
{
    int64_t count = 0;
    for (int i = 0; i < ADMISSION_LISTENERS_MAX; i++)
        count += listener < 0 || i == listener ? health->server->open_conns[i] : 0;
    return count;
}

uint64_t loops_dropped(const struct health *health, enum dropped why)
{
    const struct loops *loops = loops_of(health);
    uint64_t count = 0;
    for (int number = 0; number <= loops->started; number++)
        count += loops->at[number]->server->dropped[why];
    return count;
}

static struct loop_usage usage_of(const struct loop *loop)
{
    struct loop_usage usage = {0};
    if (loop->env->ops->loop_usage)
        loop->env->ops->loop_usage(loop->env, &usage);
    return usage;
}

int64_t loops_cpu_ns(const struct health *health, int *count)
{
    const struct loops *loops = loops_of(health);
    int used = loops_used(loops);
    int64_t cpu_ns = used ? 0 : usage_of(&loops->control).cpu_ns;
    for (int number = 1; number <= used; number++)
        cpu_ns += usage_of(loops->at[number]).cpu_ns;
    *count = used ? used : 1;
    return cpu_ns;
}

static double longest_s(const struct loop *loop, int64_t partitions)
{
    (void)partitions;
    return (double)usage_of(loop).longest_ns / NS_PER_S;
}

static double cpu_s(const struct loop *loop, int64_t partitions)
{
    (void)partitions;
    return (double)usage_of(loop).cpu_ns / NS_PER_S;
}

static double partition_count(const struct loop *loop, int64_t partitions)
{
    (void)loop;
    return (double)partitions;
}

static double pause_count(const struct loop *loop, int64_t partitions)
{
    (void)partitions;
    return (double)loop->counts.pauses;
}

static double paused_s(const struct loop *loop, int64_t partitions)
{
    (void)partitions;
    return (double)loop->counts.paused_ns / NS_PER_S;
}

static double timeout_count(const struct loop *loop, int64_t partitions)
{
    (void)partitions;
    return (double)loop->counts.timeouts;
}

static double stalled_s(const struct loop *loop, int64_t partitions)
{
    (void)partitions;
    return (double)loop->stalled_ms / MS_PER_S;
}

static void tell_each_loop(const struct health *health, struct buf *out)
{
    static const struct {
        const char *name, *type, *help;
        double (*value)(const struct loop *loop, int64_t partitions);
    } columns[] = {
        {"cairn_loop_iteration_max_seconds", "gauge",
         "Longest iteration of an event loop in the last 1 to 2 minutes; it serves nothing else meanwhile",
         longest_s},
        {"cairn_loop_cpu_seconds_total", "counter", "CPU time of an event loop's thread in seconds", cpu_s},
        {"cairn_loop_pauses_total", "counter", "Times that the control loop has paused an event loop",
         pause_count},
        {"cairn_loop_pause_seconds_total", "counter", "Time that an event loop has been paused in seconds",
         paused_s},
        {"cairn_loop_pause_timeouts_total", "counter",
         "Pauses that were postponed because the event loop did not stop in time", timeout_count},
        {"cairn_loop_stalled_seconds", "gauge",
         "Time that an event loop has been stuck in its current iteration, as in a write to a slow disk",
         stalled_s},
        {"cairn_loop_partitions", "gauge", "Replicas that an event loop owns", partition_count}};
    const struct loops *loops = loops_of(health);
    const struct partition *partition;
    int64_t partitions[DATA_LOOPS_MAX + 1] = {0};
    struct buf labels = {0};
    for (size_t at = 0; map_next(&health->replicas->partitions, &at, &partition);)
        partitions[partition->loop]++;
    for (size_t i = 0; i < countof(columns); i++) {
        metric_begin(out, columns[i].name, columns[i].type, columns[i].help);
        for (int number = 0; number <= loops->started; number++) {
            labels.size = 0;
            if (number == CONTROL_LOOP)
                label_put(&labels, "loop", STR("control"));
            else
                buf_printf(&labels, "loop=\"%d\"", number);
            metric_put_real(out, columns[i].name, &labels,
                            columns[i].value(loops->at[number], partitions[number]));
        }
    }
    buf_free(&labels);
}

void metrics_of_loops(const struct health *health, struct buf *out)
{
    const struct loops *loops = loops_of(health);
    uint64_t iterations = 0, messages = 0;
    tell_each_loop(health, out);
    if (!health->runtime->roles.broker)
        return;
    for (int number = 0; number <= loops->started; number++) {
        iterations += __atomic_load_n(&loops->at[number]->iterations, __ATOMIC_RELAXED);
        messages += __atomic_load_n(&loops->at[number]->messages, __ATOMIC_RELAXED);
    }
    metric_gauge(out, "cairn_shards", "Event loops that handle Produce and Fetch (num.io.threads)",
                 loops->wanted ? loops->wanted : 1);
    metric_counter(out, "cairn_shard_rounds_total", "Iterations of the data loops", iterations);
    metric_counter(out, "cairn_shard_calls_total", "Messages between event loops", messages);
}
