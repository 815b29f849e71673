/* lab.c - see lab.h. */
#include "tests/bench/lab.h"

#include "broker/front/http/admin.h"
#include "tests/bench/lab_parts.h"

#include <stdio.h>
#include <stdlib.h>

enum { NODES_MAX = 4, CLIENT = 0, PORT = 9092, CONTROLLER_PORT = 9093, DEADLINE_MS = 60000, START_MS = 3000 };

static struct {
    struct place places[1 + NODES_MAX];
    int nodes;
    int64_t now_ms, clock_ms[1 + NODES_MAX];
    struct timers timers; /* The client's. */
    struct scratch scratch;
    struct peer peers[1 + NODES_MAX]; /* The first one for controllers. */
    const char *settings, *user;
    struct tube *repeaters[1 + NODES_MAX]; /* For lab_repeat(): nobody looks into what comes back. */
    int unanswered;                        /* Questions of the client. */
    struct buf asked;                      /* The last request as it was sent. */
    bool wild;                             /* A node may end itself: see lab_begin_wild(). */
    void (*stranger)(struct cursor *request, struct buf *answer);
    const char *file; /* The nodes find it, and what is in it. */
    struct buf file_bytes;
} lab;
struct store *lab_store;
bool lab_punctual;
struct lab_hooks lab_hooks;

static struct place *place_of(struct env *env)
{
    return container_of(env, struct lab_loop, env)->place;
}

/* ---- sockets ---- */

static struct tube *own(struct socket *socket)
{
    return (struct tube *)(void *)socket;
}

static int64_t tube_read(struct socket *socket, void *data, size_t size)
{
    struct tube *tube = own(socket);
    size_t left = tube->in.size - tube->taken;
    if (left == 0)
        return tube->far ? SOCKET_AGAIN : 0;
    size = size < left ? size : left;
    memcpy(data, tube->in.data + tube->taken, size);
    tube->taken += size;
    if (tube->taken == tube->in.size)
        tube->taken = tube->in.size = 0;
    return (int64_t)size;
}

static int64_t tube_write(struct socket *socket, const struct iovec *parts, int count)
{
    struct tube *far = own(socket)->far;
    int64_t total = 0;
    if (!far)
        return SOCKET_BROKEN;
    bool asks = own(socket)->asks;
    if (asks)
        lab.asked.size = 0;
    for (int i = 0; i < count; i++) {
        buf_put(&far->in, parts[i].iov_base, parts[i].iov_len);
        if (asks)
            buf_put(&lab.asked, parts[i].iov_base, parts[i].iov_len);
        total += (int64_t)parts[i].iov_len;
    }
    return total;
}

/* The kernel does this without us, so it costs no more than a copy here. */
static int64_t tube_send_file(struct socket *socket, struct file *file, int64_t pos, size_t size)
{
    struct tube *far = own(socket)->far;
    size_t got;
    if (!far)
        return SOCKET_BROKEN;
    buf_reserve(&far->in, size);
    if (file->ops->read(file, pos, far->in.data + far->in.size, size, &got) || got == 0)
        return SOCKET_BROKEN;
    far->in.size += got;
    return (int64_t)got;
}

static void tube_want(struct socket *socket, int events)
{
    own(socket)->wanted = events;
}

static void tube_close(struct socket *socket)
{
    struct tube *tube = own(socket);
    if (tube->far)
        tube->far->far = NULL;
    tube->closed = true;
}

static void tube_move(struct socket *socket, struct env *to)
{
    own(socket)->loop = to ? container_of(to, struct lab_loop, env)->number : ENV_NO_LOOP;
}

static struct tube *tube_new(struct place *place)
{
    static const struct socket_ops ops = {tube_read,  tube_write, tube_send_file, tube_want,
                                          tube_close, NULL,       NULL,           tube_move};
    struct tube *tube = mem_zalloc(sizeof *tube);
    tube->socket.ops = &ops;
    list_push(&place->tubes, &tube->link);
    return tube;
}

static struct tube *join(struct place *from, struct place *to)
{
    struct tube *near = tube_new(from), *far = tube_new(to);
    near->far = far;
    far->far = near;
    return near;
}

/* Somebody who is no node hears whole frames, and says what the test wants. */
static void on_asked(struct socket *socket, int events)
{
    struct tube *tube = own(socket);
    (void)events;
    while (tube->in.size - tube->taken >= 4) {
        const uint8_t *at = tube->in.data + tube->taken;
        struct cursor request = cursor_of(at + 4, get_be32(at));
        struct buf answer = {0};
        if (cursor_left(&request) > tube->in.size - tube->taken - 4)
            return;
        buf_put_u32(&answer, 0);
        lab.stranger(&request, &answer);
        put_be32(answer.data, (uint32_t)answer.size - 4);
        tube_write(socket, &(struct iovec){answer.data, answer.size}, 1);
        tube->taken += 4 + get_be32(at);
        buf_free(&answer);
    }
    if (tube->taken == tube->in.size)
        tube->taken = tube->in.size = 0;
    if (!tube->far)
        tube_close(socket);
}

/* Host "n2" is node 2. */
static struct socket *tube_connect(struct env *env, const char *host, int port, enum remote remote)
{
    (void)remote;
    bool known = host[0] == 'n' && host[1] > '0' && host[1] <= '0' + lab.nodes && !host[2];
    verify(known || lab.wild);
    struct place *place = &lab.places[known ? host[1] - '0' : CLIENT];
    struct tube *near = join(place_of(env), place), *far = near->far;
    near->fresh = true;
    tube_move(&near->socket, env);
    near->asks = env == &lab.places[CLIENT].env;
    if (known ? !place->node : !lab.stranger) {
        tube_close(&far->socket);
        return &near->socket;
    }
    if (!known) {
        far->socket.ready = on_asked;
        far->wanted = SOCKET_READ;
        return &near->socket;
    }
    int listener = port != PORT && place->node->runtime.roles.broker;
    server_accept(&place->node->server, &far->socket, listener, port != PORT, "lab", host);
    if (lab.user && far->socket.owner) /* One that was not admitted has none. */
        conn_set_user(far->socket.owner, str_of(near->asks ? lab.user : "node"));
    return &near->socket;
}

/* ---- the rest of the world ---- */

static int64_t now_ms(struct env *env)
{
    (void)env;
    return lab.now_ms;
}

static int64_t wall_ms(struct env *env)
{
    return 1800000000000 + lab.now_ms + lab.clock_ms[place_of(env) - lab.places];
}

static void random_bytes(struct env *env, void *data, size_t size)
{
    for (size_t i = 0; i < size; i++)
        ((uint8_t *)data)[i] = (uint8_t)prng_next(&place_of(env)->prng);
}

static void log_line(struct env *env, const char *line, size_t size)
{
    (void)env;
    printf("%.*s\n", (int)size, line);
}

static void host_name(struct env *env, char *name, size_t size)
{
    snprintf(name, size, "n%d", (int)(place_of(env) - lab.places));
}

static const struct env_ops env_ops = {.now_ms = now_ms,
                                       .wall_ms = wall_ms,
                                       .random = random_bytes,
                                       .connect = tube_connect,
                                       .submit = lab_submit,
                                       .log = log_line,
                                       .host_name = host_name,
                                       .start_loop = lab_start_loop,
                                       .post = lab_post,
                                       .pause_loops = lab_pause_loops,
                                       .busy_since_ms = lab_busy_since_ms,
                                       .resume_loop = lab_resume_loop,
                                       .current_loop = lab_current_loop};

/* ---- turns ---- */

static bool report_tubes(struct place *place)
{
    bool any = false;
    list_each_safe(&place->tubes, link) {
        struct tube *tube = container_of(link, struct tube, link);
        int events = (tube->in.size > tube->taken || !tube->far ? SOCKET_READ : 0) | SOCKET_WRITE;
        events &= tube->wanted | (tube->fresh ? SOCKET_WRITE : 0);
        if (tube->fresh && !tube->far)
            events = SOCKET_FAILED | SOCKET_REFUSED;
        if (events && tube->loop != place->current_loop)
            continue;
        tube->fresh = false;
        if (events && !tube->closed && tube->socket.ready) {
            any = true;
            tube->socket.ready(&tube->socket, events);
        }
        if (tube->closed) {
            list_unlink(&tube->link);
            buf_free(&tube->in);
            mem_free(tube);
        }
    }
    return any;
}

static bool turn(struct place *place)
{
    int64_t reads = place->machine.disk.reads;
    struct timers *timers = place->node ? &place->node->runtime.timers : &lab.timers;
    if (place->hangs || (place->node && place->node->runtime.failed))
        return false;
    bool any = lab_punctual && timers_next(timers) <= lab.now_ms;
    if (any)
        timers_fire(timers, lab.now_ms);
    any |= report_tubes(place);
    if (place->loops[0].jobs || place->loops[0].messages)
        any |= lab_run_jobs(&place->loops[0]);
    if (timers_next(timers) <= lab.now_ms) {
        timers_fire(timers, lab.now_ms);
        any = true;
    }
    if (place->node && (any || node_next_ms(place->node) <= lab.now_ms)) {
        node_settle(place->node);
        verify(lab.wild || !place->node->runtime.failed);
    }
    if (place->loop_count)
        any |= lab_turn_loops(place, lab.now_ms, report_tubes);
    reads = place->machine.disk.reads - reads;
    place->most_reads = reads > place->most_reads ? reads : place->most_reads;
    return any;
}

static int64_t next_ms(const struct place *place)
{
    if (place->hangs || (place->node && place->node->runtime.failed))
        return INT64_MAX;
    if (place->loop_count)
        return lab_loops_next_ms(place, node_next_ms(place->node));
    return place->node ? node_next_ms(place->node) : timers_next(&lab.timers);
}

/* Everybody's turn. Time goes on when nobody has anything to do: until one has, or to `until_ms`. */
static void step_until(int64_t until_ms)
{
    bool any = false;
    for (int i = 0; i <= lab.nodes; i++)
        any |= lab_hooks.run ? lab_hooks.run(i, turn, &lab.places[i]) : turn(&lab.places[i]);
    if (any)
        return;
    for (int i = 0; i <= lab.nodes && until_ms > lab.now_ms + 1; i++)
        if (next_ms(&lab.places[i]) < until_ms)
            until_ms = next_ms(&lab.places[i]);
    lab.now_ms = until_ms > lab.now_ms ? until_ms : lab.now_ms + 1;
}

static void step(void)
{
    step_until(lab.now_ms + 1);
}

void lab_wait_ms(int64_t ms)
{
    for (int64_t until = lab.now_ms + ms; lab.now_ms < until;)
        step_until(until);
}

int64_t lab_now_ms(void)
{
    return lab.now_ms;
}

void lab_turn_clock(int node, int64_t ms)
{
    lab.clock_ms[node] = ms;
}

void lab_kill(int node)
{
    lab_end_jobs(&lab.places[node]);
    node_destroy(lab.places[node].node);
    lab.places[node].node = NULL;
    lab.places[node].loop_count = lab.places[node].current_loop = 0;
    list_each(&lab.places[node].tubes, link)
        container_of(link, struct tube, link)->loop = 0;
}

void lab_stop(int node)
{
    struct node *stopped = lab.places[node].node;
    node_stop(stopped);
    while (stopped->runtime.state != NODE_STOPPED && !stopped->runtime.failed)
        step();
    if (!stopped->runtime.failed)
        node_save(stopped);
    lab_kill(node);
}

void lab_cut_power(int node, uint64_t seed)
{
    lab_kill(node);
    sim_disk_power_off(&lab.places[node].machine.disk, &(struct prng){seed}, false);
}

struct buf *lab_file(int node, const char *path)
{
    return (struct buf *)(uintptr_t)sim_disk_peek(&lab.places[node].machine.disk, path);
}

struct node *lab_node(int node)
{
    return lab.places[node].node;
}

struct env *lab_env(int node)
{
    return &lab.places[node].env;
}

int64_t lab_most_reads(int node)
{
    int64_t most = lab.places[node].most_reads;
    lab.places[node].most_reads = 0;
    return most;
}

void lab_hang(int node, bool hangs)
{
    lab.places[node].hangs = hangs;
}

/* ---- the client ---- */

struct question {
    void (*take)(const void *response);
};

static void on_answer(void *context, enum err err, void *response, struct arena *arena)
{
    struct question *question = context;
    (void)arena;
    verify(!err);
    if (question->take)
        question->take(response);
    mem_free(question);
    lab.unanswered--;
}

void lab_ask_ahead(int node, int16_t key, int16_t version, const void *request,
                   void (*take)(const void *response))
{
    struct question *question = mem_alloc(sizeof *question);
    question->take = take;
    lab.unanswered++;
    peer_call(&lab.peers[node > 0 ? node : 0], &(struct call){on_answer, question, key, version, DEADLINE_MS},
              request);
}

void lab_ask(int node, int16_t key, int16_t version, const void *request, void (*take)(const void *response))
{
    lab_ask_ahead(node, key, version, request, take);
    while (lab.unanswered > 0)
        step();
}

static bool is_answered(const struct tube *tube)
{
    return tube->in.size >= 4 && tube->in.size == 4 + get_be32(tube->in.data);
}

void lab_repeat(int node, int times)
{
    struct tube *tube = lab.repeaters[node];
    if (!tube) {
        char host[] = {'n', (char)('0' + node), '\0'};
        tube = lab.repeaters[node] = own(tube_connect(&lab.places[CLIENT].env, host, PORT, REMOTE_BROKER));
    }
    for (int i = 0; i < times; i++) {
        buf_put(&tube->far->in, lab.asked.data, lab.asked.size);
        while (!is_answered(tube))
            step();
        tube->in.size = 0;
    }
}

/* ---- clients who do not behave ---- */

struct tube *lab_dial(enum lab_door door)
{
    struct place *place = &lab.places[1];
    struct tube *near = join(&lab.places[CLIENT], place);
    server_accept(&place->node->server, &near->far->socket, door, door == LAB_CONTROLLERS, "lab", "n1");
    return near;
}

struct tube *lab_dial_http(struct http_parser *parser)
{
    struct place *place = &lab.places[1];
    struct tube *near = join(&lab.places[CLIENT], place);
    http_accept(&place->node->admin->http, &near->far->socket, parser, "127.0.0.1");
    return near;
}

bool lab_say(struct tube *tube, const void *data, size_t size, int64_t ms, struct buf *answer)
{
    if (tube->far)
        buf_put(&tube->far->in, data, size);
    for (int64_t until = lab.now_ms + ms; tube->far && !is_answered(tube) && lab.now_ms < until;)
        step_until(until);
    buf_put(answer, tube->in.data, tube->in.size);
    tube->in.size = 0;
    return tube->far;
}

void lab_hang_up(struct tube *tube)
{
    tube_close(&tube->socket);
}

bool lab_is_up(void)
{
    return lab.places[1].node && !lab.places[1].node->runtime.failed;
}

/* ---- beginning and end ---- */

static void start_node(int number)
{
    struct place *place = &lab.places[number];
    struct buf text = {0}, why = {0};
    place->started_ms = lab.now_ms;
    buf_printf(
        &text,
        "node.id=%d\nprocess.roles=broker,controller\nlog.dirs=/data\ncontroller.listener.names=CONTROLLER\n"
        "listeners=PLAINTEXT://n%d:%d,CONTROLLER://n%d:%d\nlog.level=error\ncontroller.quorum.voters=",
        number, number, PORT, number, CONTROLLER_PORT);
    for (int i = 1; i <= lab.nodes; i++)
        buf_printf(&text, "%s%d@n%d:%d", i > 1 ? "," : "", i, i, CONTROLLER_PORT);
    buf_printf(&text, "\n%s", lab.settings ? lab.settings : "");
    if (lab_hooks.configure)
        lab_hooks.configure(number, &text);
    enum err err = config_parse(&place->config, (struct str){(char *)text.data, (int32_t)text.size}, &why);
    if (!err)
        err = node_create(&place->env, &place->config, &place->node, &why);
    if (err && !lab.wild) {
        printf("%.*s\n", (int)why.size, why.data);
        abort();
    }
    buf_free(&text);
    buf_free(&why);
}

void lab_be(const char *user)
{
    lab.user = user;
    for (int i = 0; i <= lab.nodes; i++)
        peer_disconnect(&lab.peers[i]);
}

void lab_begin_with(int nodes, const char *settings)
{
    lab.settings = settings;
    lab.user = "nobody";
    lab_begin(nodes);
}

static bool is_started(const struct place *place)
{
    return !place->node || place->node->runtime.failed || place->node->runtime.state == NODE_RUNNING ||
           (lab.wild && lab.now_ms > place->started_ms + START_MS);
}

void lab_start(int node)
{
    config_free(&lab.places[node].config);
    lab.places[node].config = (struct config){0};
    start_node(node);
    while (!is_started(&lab.places[node]))
        step();
}

static void put_file(struct disk *disk)
{
    struct file *file;
    char folder[SEGMENT_PATH_MAX];
    snprintf(folder, sizeof folder, "%.*s", (int)(strrchr(lab.file, '/') - lab.file), lab.file);
    verify(!disk->ops->make_dir(disk, folder) && !disk->ops->open(disk, lab.file, FILE_CREATE, &file));
    verify(!file->ops->write(file, 0, lab.file_bytes.data, lab.file_bytes.size));
    file_unref(file);
}

void lab_put_file(const char *path, const void *data, size_t size)
{
    lab.file = path;
    buf_put(&lab.file_bytes, data, size);
}

void lab_begin(int nodes)
{
    lab.nodes = nodes;
    peer_init(&lab.peers[0], &lab.places[CLIENT].env, &lab.timers, &lab.scratch, "n1", CONTROLLER_PORT,
              "lab");
    for (int i = 0; i <= nodes; i++) {
        struct place *place = &lab.places[i];
        place->machine.process = &place->process;
        sim_disk_init(&place->machine.disk, &place->machine);
        place->env = (struct env){.ops = &env_ops, .disk = &place->machine.disk.disk, .store = lab_store};
        place->loops[0].place = place;
        place->prng.state = (uint64_t)i;
        list_init(&place->tubes);
        if (lab.file)
            put_file(place->env.disk);
    }
    for (int i = 1; i <= nodes; i++)
        start_node(i);
    for (int i = 1; i <= nodes; i++) {
        char host[] = {'n', (char)('0' + i), '\0'};
        peer_init(&lab.peers[i], &lab.places[CLIENT].env, &lab.timers, &lab.scratch, host, PORT, "lab");
        while (!lab.stranger && !is_started(&lab.places[i]))
            step();
    }
}

void lab_begin_wild(const char *settings, void (*stranger)(struct cursor *request, struct buf *answer))
{
    lab.wild = true;
    lab.stranger = stranger;
    lab_begin_with(1, settings);
}

static void leave(struct place *place)
{
    list_each_safe(&place->tubes, link) {
        struct tube *tube = container_of(link, struct tube, link);
        buf_free(&tube->in);
        mem_free(tube);
    }
    config_free(&place->config);
    sim_disk_free(&place->machine.disk);
}

void lab_end(void)
{
    for (int i = 0; i <= lab.nodes; i++)
        peer_free(&lab.peers[i]);
    for (int i = 1; i <= lab.nodes; i++)
        if (lab.places[i].node)
            lab_kill(i);
    for (int i = 0; i <= lab.nodes; i++)
        leave(&lab.places[i]);
    vec_free(&lab.timers.heap);
    buf_free(&lab.asked);
    buf_free(&lab.file_bytes);
    memset(&lab, 0, sizeof lab);
}
