/*
 * generator.c - a light load generator: it replays prebuilt Produce or Fetch requests.
 *
 * WHY. A stock client needs about one core for a gigabyte a second, which hides the broker on a
 * small machine. This one builds each request once and runs on one thread.
 *
 * Each line on standard input begins with a number of milliseconds. The generator sends requests for
 * that long, waits for the outstanding responses and prints one line of JSON. It is idle between lines,
 * so the caller can read the broker's CPU time for exactly the requests that were counted.
 *
 * It checks every response: correlation id, error codes and offsets. At the end of its input it
 * checks that each partition grew by exactly the acknowledged records. Any mismatch is status 1.
 *
 * A consumer reads one batch of each partition per request, and starts again at offset 0 when it
 * reaches the end. The partitions must have been filled by this program with the same -r.
 */
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "tests/bench/generator_socket.h"
#include "tests/bench/generator_wire.h"

static const char USAGE[] =
    "usage: generator [OPTION...] TOPIC IPV4:PORT/PARTITION[,PARTITION...]...\n"
    "Opens one connection for each address. Each of its requests names all of its partitions.\n"
    "  -f        fetch instead of produce\n"
    "  -r COUNT  records of 1 KiB in a batch (default 15)\n"
    "  -a ACKS   1 or -1 (default 1)\n"
    "  -i COUNT  requests in flight on a connection, 1 to 5 (default 5)\n"
    "  -n COUNT  stop after this many requests on each connection\n"
    "  -m MB     stop after this many megabytes of batches on all connections together\n"
    "  -c FILE   use TLS and trust this CA certificate";

enum {
    CONNECTIONS_MAX = 256,
    PARTITION_ID_MAX = 4095,
    IN_FLIGHT_MAX = 5,
    /* Smaller requests share a write. Copies of larger ones would only push each other out of the
     * CPU cache. */
    SHARED_WRITE_SIZE_MAX = 256 * 1024,
    READ_SIZE = 32 * 1024,
    TIMEOUT_MS = 60000,
};

struct connection {
    struct client_socket socket;
    struct wire_partitions partitions;
    int64_t last_offsets[WIRE_PARTITIONS_MAX]; /* Produce: the base offsets acknowledged last. */
    int64_t sent, answered;                    /* Requests. The count is the correlation id. */

    uint8_t *out; /* `copy_count` copies of the request. */
    size_t request_size, out_pos, out_size;
    int copy_count;

    uint8_t *in;
    size_t in_size, in_capacity;
    size_t discard_size; /* What is still to come of a response that has been checked. */
};

struct generator {
    struct wire_load load;
    bool fetches;
    int in_flight_max;
    int64_t request_count_max; /* Of one connection. */
    int64_t bytes_left;        /* Of all together. */
    SSL_CTX *tls;
    int64_t end_offsets[PARTITION_ID_MAX + 1]; /* At the start, plus the acknowledged records. */
    int connection_count;
    struct connection connections[CONNECTIONS_MAX];
};

static double clock_s(clockid_t clock)
{
    struct timespec now;

    clock_gettime(clock, &now);
    return (double)now.tv_sec + (double)now.tv_nsec / 1e9;
}

static void wait_for_sockets(struct pollfd *sockets, int count)
{
    if (poll(sockets, count, TIMEOUT_MS) <= 0)
        wire_fail("no response within %d ms; see the broker's log", TIMEOUT_MS);
}

/* ---- the load ---- */

/* The offset that a connection's request with this number fetches from its partition `index`. */
static int64_t fetch_offset(const struct generator *generator, const struct connection *connection,
                            int64_t number, int index)
{
    return number * generator->load.record_count % generator->end_offsets[connection->partitions.ids[index]];
}

static void queue_requests(struct generator *generator, struct connection *connection)
{
    connection->out_pos = connection->out_size = 0;
    for (int copy = 0; copy < connection->copy_count; copy++) {
        uint8_t *frame = connection->out + connection->out_size;

        if (connection->sent - connection->answered == generator->in_flight_max ||
            connection->sent == generator->request_count_max || generator->bytes_left <= 0)
            return;
        wire_set_correlation_id(frame, (int32_t)connection->sent);
        for (int i = 0; generator->fetches && i < connection->partitions.count; i++)
            wire_set_fetch_offset(frame, &generator->load, i,
                                  fetch_offset(generator, connection, connection->sent, i));
        connection->out_size += connection->request_size;
        connection->sent++;
        generator->bytes_left -= (int64_t)generator->load.batch.size * connection->partitions.count;
    }
}

/* One write at most, so that a connection with large requests does not hold up the others. */
static void send_requests(struct generator *generator, struct connection *connection, bool may_queue)
{
    if (may_queue && connection->out_pos == connection->out_size)
        queue_requests(generator, connection);
    if (connection->out_pos == connection->out_size)
        return;
    connection->out_pos += client_socket_write(&connection->socket, connection->out + connection->out_pos,
                                               connection->out_size - connection->out_pos);
    if (may_queue && connection->out_pos == connection->out_size)
        queue_requests(generator, connection);
}

static void check_response(struct generator *generator, struct connection *connection,
                           struct wire_response response)
{
    const struct wire_partitions *partitions = &connection->partitions;
    int64_t offsets[WIRE_PARTITIONS_MAX];

    if (generator->fetches)
        wire_read_fetch(response, &generator->load, partitions, offsets);
    else
        wire_read_produce(response, partitions, offsets);
    for (int i = 0; i < partitions->count; i++) {
        bool in_order = generator->fetches
                            ? offsets[i] == fetch_offset(generator, connection, connection->answered, i)
                            : offsets[i] > connection->last_offsets[i];

        if (!in_order)
            wire_fail("partition %d: offset %lld is out of order, after %lld", partitions->ids[i],
                      (long long)offsets[i], (long long)connection->last_offsets[i]);
        connection->last_offsets[i] = offsets[i];
        if (!generator->fetches)
            generator->end_offsets[partitions->ids[i]] += generator->load.record_count;
    }
}

/* How much of a response is checked: all but the records of a Fetch response's last batch. */
static size_t checked_size(const struct generator *generator, size_t frame_size)
{
    size_t batch_size = generator->load.batch.size;

    if (generator->fetches && frame_size > batch_size)
        return frame_size - batch_size + WIRE_BATCH_HEADER_SIZE;
    return frame_size;
}

/* Checks the responses in the input buffer. Returns how many bytes the next one still needs. */
static size_t take_responses(struct generator *generator, struct connection *connection)
{
    size_t pos = 0, missing = 0;

    while (connection->in_size - pos >= 4) {
        size_t left = connection->in_size - pos;
        size_t frame_size = wire_frame_size(connection->in + pos);
        size_t needed = checked_size(generator, frame_size);

        if (needed + READ_SIZE > connection->in_capacity)
            wire_fail("%s sent a response of %zu bytes, more than was requested", connection->socket.address,
                      frame_size);
        if (left < needed) {
            missing = needed - left;
            break;
        }
        check_response(generator, connection,
                       (struct wire_response){.data = connection->in + pos + 4,
                                              .size = needed - 4,
                                              .correlation_id = (int32_t)connection->answered});
        if (left < frame_size) {
            connection->discard_size = frame_size - left;
            pos += left;
        } else {
            connection->answered++;
            pos += frame_size;
        }
    }
    connection->in_size -= pos;
    memmove(connection->in, connection->in + pos, connection->in_size);
    return missing;
}

static void receive_responses(struct generator *generator, struct connection *connection)
{
    size_t missing = 0;

    while (connection->answered < connection->sent) {
        if (connection->discard_size) {
            size_t size = client_socket_discard(&connection->socket, connection->discard_size);

            if (!size)
                return;
            connection->discard_size -= size;
            connection->answered += !connection->discard_size;
            continue;
        }

        size_t wanted = missing > READ_SIZE ? missing : READ_SIZE;
        size_t size = client_socket_read(&connection->socket, connection->in + connection->in_size, wanted);

        connection->in_size += size;
        missing = take_responses(generator, connection);
        /* OpenSSL may hold input that poll() does not report. */
        if (!size || (size < wanted && !connection->socket.ssl))
            return;
    }
}

/* Sends requests for `seconds`, and returns when all have their responses. */
static void run(struct generator *generator, double seconds)
{
    struct pollfd sockets[CONNECTIONS_MAX];
    int count = generator->connection_count;
    double end_s = clock_s(CLOCK_MONOTONIC) + seconds;

    for (int i = 0; i < count; i++)
        sockets[i] = (struct pollfd){.fd = generator->connections[i].socket.fd, .revents = POLLOUT};
    for (;;) {
        bool may_queue = clock_s(CLOCK_MONOTONIC) < end_s, waits = false;

        for (int i = 0; i < count; i++) {
            struct connection *connection = &generator->connections[i];

            if (sockets[i].revents & ~POLLOUT)
                receive_responses(generator, connection);
            if (sockets[i].revents)
                send_requests(generator, connection, may_queue);
            sockets[i].events = connection->out_pos < connection->out_size ? POLLIN | POLLOUT : POLLIN;
            waits |= connection->answered < connection->sent;
        }
        if (!waits)
            return;
        wait_for_sockets(sockets, count);
    }
}

struct totals {
    double seconds, cpu_s;
    int64_t request_count, batch_count;
};

static struct totals read_totals(const struct generator *generator)
{
    struct totals totals = {.seconds = clock_s(CLOCK_MONOTONIC), .cpu_s = clock_s(CLOCK_PROCESS_CPUTIME_ID)};

    for (int i = 0; i < generator->connection_count; i++) {
        const struct connection *connection = &generator->connections[i];

        totals.request_count += connection->answered;
        totals.batch_count += connection->answered * connection->partitions.count;
    }
    return totals;
}

static void run_and_report(struct generator *generator, double seconds)
{
    struct totals before = read_totals(generator);

    run(generator, seconds);

    struct totals after = read_totals(generator);

    printf("{\"seconds\": %.6f, \"cpu_s\": %.6f, \"requests\": %lld, \"bytes\": %lld}\n",
           after.seconds - before.seconds, after.cpu_s - before.cpu_s,
           (long long)(after.request_count - before.request_count),
           (long long)(after.batch_count - before.batch_count) * (long long)generator->load.batch.size);
    fflush(stdout);
}

/* ---- end offsets ---- */

/* Only while no request is in flight. Returns the response's error code. */
static int list_offsets(const struct generator *generator, struct connection *connection, int64_t *offsets)
{
    struct wire_bytes request = wire_list_offsets(&generator->load, &connection->partitions);
    struct pollfd readable = {.fd = connection->socket.fd, .events = POLLIN};
    size_t size = 0;

    if (client_socket_write(&connection->socket, request.data, request.size) != request.size)
        wire_fail("cannot send ListOffsets to %s: the socket is full", connection->socket.address);
    free(request.data);
    while (size < 4 || size < wire_frame_size(connection->in)) {
        if (size == READ_SIZE)
            wire_fail("%s sent no valid ListOffsets response", connection->socket.address);

        size_t more = client_socket_read(&connection->socket, connection->in + size, READ_SIZE - size);

        if (!more)
            wait_for_sockets(&readable, 1);
        size += more;
    }
    return wire_read_list_offsets((struct wire_response){.data = connection->in + 4, .size = size - 4},
                                  &connection->partitions, offsets);
}

/* Retries, because a broker becomes the leader shortly after the topic is created. */
static void read_end_offsets(struct generator *generator, struct connection *connection)
{
    double end_s = clock_s(CLOCK_MONOTONIC) + TIMEOUT_MS / 1e3;
    int64_t offsets[WIRE_PARTITIONS_MAX];

    for (int error; (error = list_offsets(generator, connection, offsets)) != 0; usleep(10000))
        if (clock_s(CLOCK_MONOTONIC) > end_s)
            wire_fail("ListOffsets at %s failed with error code %d; is it the leader?",
                      connection->socket.address, error);
    for (int i = 0; i < connection->partitions.count; i++) {
        if (generator->fetches && offsets[i] == 0)
            wire_fail("partition %d is empty; produce to it first", connection->partitions.ids[i]);
        generator->end_offsets[connection->partitions.ids[i]] = offsets[i];
        connection->last_offsets[i] = offsets[i] - 1;
    }
}

/* With acks=1 the high watermark may reach the last record after its acknowledgement. */
static void check_end_offsets(const struct generator *generator, struct connection *connection)
{
    double end_s = clock_s(CLOCK_MONOTONIC) + TIMEOUT_MS / 1e3;
    int64_t offsets[WIRE_PARTITIONS_MAX];

    for (int i = 0; i < connection->partitions.count; i++) {
        int64_t expected = generator->end_offsets[connection->partitions.ids[i]];

        for (;; usleep(10000)) {
            int error = list_offsets(generator, connection, offsets);

            if (error)
                wire_fail("ListOffsets at %s failed with error code %d", connection->socket.address, error);
            if (offsets[i] == expected)
                break;
            if (offsets[i] > expected || clock_s(CLOCK_MONOTONIC) > end_s)
                wire_fail("partition %d ends at offset %lld, expected %lld", connection->partitions.ids[i],
                          (long long)offsets[i], (long long)expected);
        }
    }
}

/* ---- start ---- */

static long parse_number(const char *text, long min, long max)
{
    char *end;
    long number = strtol(text, &end, 10);

    if (end == text || *end || number < min || number > max)
        wire_fail("\"%s\" is not a number from %ld to %ld\n%s", text, min, max, USAGE);
    return number;
}

static void build_buffers(const struct generator *generator, struct connection *connection)
{
    const struct wire_load *load = &generator->load;
    struct wire_bytes request = generator->fetches ? wire_fetch(load, &connection->partitions)
                                                   : wire_produce(load, &connection->partitions);

    connection->request_size = request.size;
    connection->copy_count = request.size <= SHARED_WRITE_SIZE_MAX ? generator->in_flight_max : 1;
    connection->out = malloc(request.size * connection->copy_count);
    connection->in_capacity = (size_t)2 * READ_SIZE;
    if (generator->fetches)
        connection->in_capacity += load->batch.size * connection->partitions.count;
    connection->in = malloc(connection->in_capacity);
    if (!connection->out || !connection->in)
        wire_fail("out of memory for the buffers of a connection");
    for (int copy = 0; copy < connection->copy_count; copy++)
        memcpy(connection->out + copy * request.size, request.data, request.size);
    free(request.data);
}

/* Keeps `argument`, and cuts it into pieces. */
static void add_connection(struct generator *generator, char *argument)
{
    const char *address = strsep(&argument, "/");

    if (!argument)
        wire_fail("%s names no partition\n%s", address, USAGE);
    if (generator->connection_count == CONNECTIONS_MAX)
        wire_fail("more than %d connections", CONNECTIONS_MAX);

    struct connection *connection = &generator->connections[generator->connection_count++];
    struct wire_partitions *partitions = &connection->partitions;

    do {
        if (partitions->count == WIRE_PARTITIONS_MAX)
            wire_fail("more than %d partitions on one connection", WIRE_PARTITIONS_MAX);
        partitions->ids[partitions->count++] =
            (int32_t)parse_number(strsep(&argument, ","), 0, PARTITION_ID_MAX);
    } while (argument);
    build_buffers(generator, connection);
    connection->socket = client_socket_open(address, generator->tls);
    read_end_offsets(generator, connection);
}

static void parse_options(struct generator *generator, int argc, char **argv)
{
    generator->load = (struct wire_load){.record_count = 15, .acks = 1};
    generator->in_flight_max = IN_FLIGHT_MAX;
    generator->request_count_max = INT32_MAX;
    generator->bytes_left = INT64_MAX;
    for (int option; (option = getopt(argc, argv, "fr:a:i:n:m:c:")) != -1;) {
        if (option == 'f')
            generator->fetches = true;
        else if (option == 'r')
            generator->load.record_count = (int32_t)parse_number(optarg, 1, 10000);
        else if (option == 'a')
            generator->load.acks = (int16_t)parse_number(optarg, -1, 1);
        else if (option == 'i')
            generator->in_flight_max = (int)parse_number(optarg, 1, IN_FLIGHT_MAX);
        else if (option == 'n')
            generator->request_count_max = parse_number(optarg, 1, INT32_MAX);
        else if (option == 'm')
            generator->bytes_left = (int64_t)parse_number(optarg, 1, INT32_MAX) * 1000000;
        else if (option == 'c')
            generator->tls = client_socket_tls(optarg);
        else
            wire_fail("invalid option\n%s", USAGE);
    }
    if (generator->load.acks == 0)
        wire_fail("acks=0 has no responses to check; use 1 or -1");
    if (argc - optind < 2)
        wire_fail("a topic and an address are required\n%s", USAGE);
    generator->load.topic = argv[optind++];
    generator->load.batch = wire_batch(generator->load.record_count);
}

int main(int argc, char **argv)
{
    static struct generator generator;
    char line[32];

    signal(SIGPIPE, SIG_IGN);
    parse_options(&generator, argc, argv);
    for (int i = optind; i < argc; i++)
        add_connection(&generator, argv[i]);
    while (fgets(line, sizeof line, stdin)) {
        line[strcspn(line, " \n")] = '\0';
        run_and_report(&generator, (double)parse_number(line, 1, 3600000) / 1e3);
    }
    for (int i = 0; i < generator.connection_count; i++)
        check_end_offsets(&generator, &generator.connections[i]);
    return 0;
}
