/* log_output.c - see log_output.h. */
#define _GNU_SOURCE
#include "broker/shell/log_output.h"

#include "broker/shell/clock.h"
#include "broker/shell/log_stream.h"
#include "broker/shell/shell.h"
#include "common/mem.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <time.h>
#include <unistd.h>

enum { ORDINARY = AUDIT_KINDS, KINDS }; /* The kinds of lines are those of audit events, and one more. */
enum { MIB = 1024 * 1024, LINE_SIZE_MAX = 8192 };
enum { RETRY_MS = 100, REPORT_MS = 1000, SAVE_MS = 1000, CLOSE_MS = 5000 };
enum drop_reason { DROP_RATE, DROP_BUFFER, DROP_REASONS };

/* Requests for changes wait from FULL_BYTES on. The rest of their space is for those that have begun. */
enum { FULL_BYTES = 4 * MIB, TOTAL_BYTES = 33 * MIB };
static const int64_t limits_mib[KINDS] = {
    [AUDIT_LOGIN] = 4, [AUDIT_DENIAL] = 4, [AUDIT_CHANGE] = 16, [AUDIT_DATA] = 8, [ORDINARY] = 1};

struct line {
    struct line *next;
    int64_t reported; /* For a report of dropped lines, their number. Otherwise 0. */
    size_t size;
    int kind;
    char text[];
};

struct account { /* For one kind of lines. */
    int64_t bytes, dropped;
    int64_t unreported[DROP_REASONS];
};

/*
 * The lock guards all fields, and the static functions expect it to be held. But while the writer runs, only
 * it removes lines. So it reads queued lines, and uses `stream` for the first of them, without the lock.
 */
static struct {
    pthread_mutex_t lock;
    pthread_cond_t changed; /* The writer has ended, has met a write error, or has new work. */
    struct log_stream stream;
    struct line *first, *last;
    struct account accounts[KINDS];
    int64_t audit_lines, reports; /* The numbers of these in the queue. */
    int64_t report_ms, save_ms;   /* The earliest times for the next report and the next copy. */
    struct logger logger;
    const char *path;  /* The path of audit.pending, or NULL before log_output_attach(). */
    bool has_file;     /* That file exists. */
    bool file_differs; /* The queue's audit lines have changed since it was written. */
    bool write_failed; /* The writer has met an error since the last flush began. */
    bool has_writer, closed;
} output = {.lock = PTHREAD_MUTEX_INITIALIZER};

static void init_changed(void)
{
    pthread_condattr_t attributes;
    pthread_condattr_init(&attributes);
    pthread_condattr_setclock(&attributes, CLOCK_MONOTONIC);
    pthread_cond_init(&output.changed, &attributes);
    pthread_condattr_destroy(&attributes);
}

static pthread_cond_t *changed(void)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, init_changed);
    return &output.changed;
}

static void wait_until(int64_t ms)
{
    struct timespec until = {ms / 1000, ms % 1000 * 1000000};
    pthread_cond_timedwait(changed(), &output.lock, &until);
}

/* ---- the queue ---- */

static void count_line(const struct line *line, int64_t sign)
{
    output.accounts[line->kind].bytes += sign * (int64_t)(sizeof *line + line->size);
    if (line->reported)
        output.reports += sign;
    if (line->kind != ORDINARY) {
        output.audit_lines += sign;
        output.file_differs = true;
    }

    verify(output.accounts[line->kind].bytes >= 0);
    verify(output.first || output.audit_lines == 0);
}

static void push(int kind, const void *text, size_t size, int64_t reported)
{
    struct line *line = mem_alloc(sizeof *line + size + 1);
    line->next = NULL;
    line->reported = reported;
    line->size = size + 1;
    line->kind = kind;
    memcpy(line->text, text, size);
    line->text[size] = '\n';

    if (output.first)
        output.last->next = line;
    else
        output.first = line;
    output.last = line;
    count_line(line, 1);
}

static void pop(void)
{
    struct line *line = output.first;
    output.first = line->next;
    count_line(line, -1);
    mem_free(line);
}

static bool write_first(void)
{
    bool written = log_stream_write(&output.stream, output.first->text, output.first->size);
    if (written)
        pop();
    return written;
}

static void write_queue(void)
{
    while (output.first)
        if (!write_first())
            return;
}

/* ---- dropped lines ---- */

static void count_drop(int kind, enum drop_reason reason)
{
    output.accounts[kind].dropped++;
    output.accounts[kind].unreported[reason]++;
}

static bool has_unreported(void)
{
    for (int kind = 0; output.logger.env && kind < KINDS; kind++)
        if (output.accounts[kind].unreported[DROP_RATE] || output.accounts[kind].unreported[DROP_BUFFER])
            return true;
    return false;
}

static void push_report(int kind, int64_t count, const char *reason)
{
    struct logger logger = output.logger;
    struct buf text = {0};
    if (count == 0 || !logger.env)
        return;

    if (kind == ORDINARY) {
        log_format(&text, &logger,
                   &(struct log_head){
                       LOG_WARN, "broker",
                       "log output was blocked because it was not being read; some lines were dropped"},
                   "lines=%lld", (long long)count);
    } else {
        logger.json = true;
        log_format(&text, &logger, &(struct log_head){LOG_WARN, "audit", "events dropped"},
                   "kind=%s count=%lld reason=%s", audit_kind_name((enum audit_kind)kind), (long long)count,
                   reason);
    }
    push(kind, text.data, text.size, count);
    buf_free(&text);
}

static void push_reports(void)
{
    for (int kind = 0; kind < KINDS; kind++) {
        int64_t *unreported = output.accounts[kind].unreported;
        push_report(kind, unreported[DROP_RATE], "rate limit");
        push_report(kind, unreported[DROP_BUFFER], "buffer full");
        unreported[DROP_RATE] = unreported[DROP_BUFFER] = 0;
    }
    output.report_ms = clock_ms(CLOCK_MONOTONIC) + REPORT_MS;
}

/* A report is never dropped. Only one set of them is queued at a time, which bounds their memory. */
static void report_if_due(void)
{
    if (output.reports == 0 && has_unreported() && clock_ms(CLOCK_MONOTONIC) >= output.report_ms)
        push_reports();
}

/* ---- audit.pending ---- */

/* Replaces the file by the first `count` audit lines from `line` on. It runs without the lock. */
static bool write_file(const char *path, const struct line *line, int64_t count)
{
    char temporary[PATH_MAX];
    snprintf(temporary, sizeof temporary, "%s.tmp", path);
    int fd = open(temporary, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    if (fd < 0)
        return false;
    FILE *file = fdopen(fd, "w");
    if (!file) {
        close(fd);
        return false;
    }

    for (;; line = line->next)
        if (line->kind != ORDINARY && (fwrite(line->text, line->size, 1, file) != 1 || --count == 0))
            break;

    bool saved = count == 0 && fflush(file) == 0 && fsync(fd) == 0 && rename(temporary, path) == 0;
    fclose(file);
    if (!saved)
        unlink(temporary);
    return saved;
}

/* Makes the file equal to the audit lines in the queue. It releases the lock meanwhile. */
static bool save(void)
{
    const struct line *first = output.first;
    const char *path = output.path;
    int64_t count = output.audit_lines;
    if (!path || !output.file_differs)
        return path != NULL;
    output.file_differs = false;

    pthread_mutex_unlock(&output.lock);
    bool saved = count == 0 || write_file(path, first, count);
    if (count == 0)
        unlink(path);
    pthread_mutex_lock(&output.lock);

    if (saved)
        output.has_file = count > 0;
    else
        output.file_differs = true;
    output.save_ms = clock_ms(CLOCK_MONOTONIC) + SAVE_MS;
    return saved;
}

/* The file does not say of which kind a line is, so all count as changes. Returns 0 or an errno. */
static int load(void)
{
    char text[LINE_SIZE_MAX];
    int64_t damaged = 0;
    FILE *file = fopen(output.path, "re");
    if (!file)
        return errno == ENOENT ? 0 : errno;

    while (fgets(text, sizeof text, file)) {
        if (text[0] != '{' || !text_ends_with(text, "}\n"))
            damaged++;
        else if (output.accounts[AUDIT_CHANGE].bytes < TOTAL_BYTES)
            push(AUDIT_CHANGE, text, strlen(text) - 1, 0);
        else
            count_drop(AUDIT_CHANGE, DROP_BUFFER);
    }
    int error = ferror(file) ? errno : 0;
    fclose(file);

    output.accounts[AUDIT_CHANGE].dropped += damaged;
    push_report(AUDIT_CHANGE, damaged, "audit.pending is damaged");
    output.has_file = output.file_differs = true;
    return error;
}

/* ---- the writer ---- */

static bool has_work(void)
{
    return output.first || output.has_file || has_unreported();
}

/* It releases the lock meanwhile. */
static void write_or_wait(void)
{
    const struct line *line = output.first;

    pthread_mutex_unlock(&output.lock);
    bool written = log_stream_write(&output.stream, line->text, line->size);
    if (!written)
        log_stream_wait(&output.stream, RETRY_MS);
    pthread_mutex_lock(&output.lock);

    if (written) {
        pop();
    } else if (output.stream.failed) {
        output.write_failed = true;
        pthread_cond_broadcast(changed());
    }
}

static void *run_writer(void *unused)
{
    pthread_setname_np(pthread_self(), "cairn-log");
    pthread_mutex_lock(&output.lock);
    output.save_ms = clock_ms(CLOCK_MONOTONIC) + RETRY_MS; /* A short pause needs no file. */

    while (!output.closed && has_work()) {
        report_if_due();
        if (output.audit_lines ? clock_ms(CLOCK_MONOTONIC) >= output.save_ms : output.has_file)
            save();

        if (output.first)
            write_or_wait();
        else if (has_unreported())
            wait_until(output.report_ms);
    }

    output.has_writer = false;
    pthread_cond_broadcast(changed());
    pthread_mutex_unlock(&output.lock);
    return unused;
}

/* If the machine has no room for a thread, the next line or drop makes another attempt. */
static void ensure_writer(void)
{
    pthread_t thread;
    if (output.has_writer || output.closed)
        return;

    report_if_due();
    write_queue();
    output.has_writer = has_work() && shell_start_thread(&thread, run_writer, NULL);
    if (output.has_writer)
        pthread_detach(thread);
}

/* Replaces the queue by lines that say how many events it had. */
static void abandon_queue(void)
{
    int64_t counts[KINDS] = {0};

    log_stream_make_room(&output.stream);
    bool is_torn = output.stream.written && !write_first();
    const char *reason = save() ? "exit; the next start writes them" : "exit";
    if (is_torn)
        return;

    for (; output.first; pop())
        counts[output.first->kind] += output.first->reported ? output.first->reported : 1;
    for (int kind = 0; kind < KINDS; kind++)
        push_report(kind, counts[kind], reason);
    write_queue();
    if (output.first)
        log_stream_make_room(&output.stream);
}

/* ---- the interface, whose functions take the lock ---- */

static void add_line(int kind, const char *text, size_t size)
{
    int error = errno; /* The caller may be about to report it. */
    pthread_mutex_lock(&output.lock);
    bool was_empty = !output.first;

    if (output.closed || output.accounts[kind].bytes >= limits_mib[kind] * MIB) {
        count_drop(kind, DROP_BUFFER);
    } else {
        push(kind, text, size, 0);
        if (was_empty && !write_first())
            pthread_cond_broadcast(changed());
    }

    ensure_writer();
    pthread_mutex_unlock(&output.lock);
    errno = error;
}

void log_output_write(const char *line, size_t size)
{
    add_line(ORDINARY, line, size);
}

static void write_event(enum audit_kind kind, const char *line, size_t size)
{
    add_line((int)kind, line, size);
}

static void drop_event(enum audit_kind kind)
{
    pthread_mutex_lock(&output.lock);
    count_drop((int)kind, DROP_RATE);
    ensure_writer();
    pthread_mutex_unlock(&output.lock);
}

static struct audit_backlog get_backlog(enum audit_kind kind)
{
    pthread_mutex_lock(&output.lock);
    ensure_writer();
    struct account account = output.accounts[kind];
    pthread_mutex_unlock(&output.lock);

    return (struct audit_backlog){account.bytes, account.dropped, account.bytes >= FULL_BYTES};
}

const struct audit_ops log_output_audit = {write_event, drop_event, get_backlog};

void log_output_attach(const struct logger *logger, const char *directory)
{
    struct buf path = {0};
    buf_printf(&path, "%s/audit.pending", directory);

    pthread_mutex_lock(&output.lock);
    verify(!output.path);
    output.logger = *logger;
    output.path = (const char *)path.data;
    int error = load();
    ensure_writer();
    pthread_mutex_unlock(&output.lock);

    if (error)
        log_event(&(struct logger){.env = logger->env, .node_id = logger->node_id, .json = true}, LOG_ERROR,
                  "audit", "cannot read the audit lines that the previous process saved", "path=%s reason=%s",
                  (const char *)path.data, strerror(error));
}

bool log_output_flush(int64_t ms)
{
    int64_t end_ms = clock_ms(CLOCK_MONOTONIC) + ms;
    pthread_mutex_lock(&output.lock);
    push_reports();
    ensure_writer();
    output.write_failed = false;
    pthread_cond_broadcast(changed());

    while (output.first && !output.write_failed && clock_ms(CLOCK_MONOTONIC) < end_ms) {
        wait_until(clock_ms(CLOCK_MONOTONIC) + RETRY_MS);
        ensure_writer();
    }

    bool may_help = output.audit_lines > 0 && !output.write_failed;
    pthread_mutex_unlock(&output.lock);
    return may_help;
}

void log_output_close(void)
{
    int64_t end_ms = clock_ms(CLOCK_MONOTONIC) + CLOSE_MS;
    pthread_mutex_lock(&output.lock);
    output.closed = true;
    pthread_cond_broadcast(changed());
    while (output.has_writer && clock_ms(CLOCK_MONOTONIC) < end_ms)
        wait_until(end_ms);

    /* A writer that is still there waits for a disk that hangs. */
    if (!output.has_writer) {
        push_reports();
        write_queue();
        if (output.first || output.has_file)
            abandon_queue();
    }
    pthread_mutex_unlock(&output.lock);
}
