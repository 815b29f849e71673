/* consoles.c - see consoles.h. */
#include "broker/front/http/consoles.h"

#include "broker/front/http/admin.h"
#include "messages.h"

enum { ASK_MS = 5000, RETRY_MS = 2000, WAIT_MS = 1000, WAITS_MAX = 16 };

struct console {
    struct consoles *consoles;
    int32_t broker;
    int64_t epoch; /* Of the registration that has answered; -1: none has. */
    int64_t asked_epoch;
    int64_t asked_ms;
    struct peer *peer; /* While it is asked, and until the timer has fired. */
    bool is_asked;
    char url[ORIGIN_URL_MAX]; /* Empty: it has none. */
};

struct console_wait {
    struct list link; /* First. */
    struct http_conn *conn;
    void (*then)(struct http_conn *conn);
};

struct consoles {
    struct admin *admin;
    struct map known; /* Broker id -> struct console */
    struct list waits;
    struct timer timer;
    bool closing;
};

/* ---- this node's ---- */

/* The host by which clients reach this broker. Empty: it is not known. */
static const char *client_host(const struct cluster_view *view)
{
    const struct listeners *listeners = &view->listeners;
    for (int i = 0; i < listeners->count; i++)
        if (!listeners->list[i].controller && !listeners->list[i].removed && i != listeners->inter_broker)
            return node_host(view, &listeners->list[i]);
    return node_host(view, &listeners->list[listeners->inter_broker]);
}

static bool derive_url(const struct admin *admin, struct buf *url)
{
    struct admin_listeners listeners;
    struct buf why = {0};
    bool parsed = !admin_listeners_parse(admin->runtime->config, &listeners, &why);
    buf_free(&why);
    if (!parsed || listeners.count == 0 || admin->view->listeners.inter_broker < 0)
        return false;
    const char *bound = listeners.list[0].host, *reached = client_host(admin->view);
    const char *host = !*bound || host_is_everywhere(bound) ? reached : bound;
    /* On the browser's machine, another program may have that port, and would get the session token. */
    if (origin_is_loopback(host) && !origin_is_loopback(reached))
        return false;
    buf_printf(url, strchr(host, ':') ? "http%s://[%s]:%d" : "http%s://%s:%d",
               listeners.list[0].tls ? "s" : "", host, listeners.list[0].port);
    return true;
}

static void set_url(char url[ORIGIN_URL_MAX], struct str text)
{
    struct origin origin;
    struct str path;
    *url = '\0';
    if (!origin_parse_url(text, &origin, &path))
        return;

    origin_print(&origin, url);
    text_join(url + strlen(url), ORIGIN_PATH_MAX + 1, path, "");
}

static void own_url(const struct admin *admin, char url[ORIGIN_URL_MAX])
{
    struct buf derived = {0};
    set_url(url, str_of(config_text(admin->runtime->config, "admin.advertised.url")));
    if (admin->full && !*url && derive_url(admin, &derived))
        set_url(url, (struct str){(char *)derived.data, (int32_t)derived.size});
    buf_free(&derived);
}

struct str consoles_describe(struct consoles *consoles, struct arena *arena)
{
    char url[ORIGIN_URL_MAX];
    own_url(consoles->admin, url);
    consoles_refresh(consoles);
    return consoles->admin->full && *url ? arena_str(arena, str_of(url)) : STR_NULL;
}

/* ---- asking the others ---- */

/* Until when a page waits for answers; 0: for none. */
static int64_t wait_end_ms(const struct consoles *consoles)
{
    const struct console *console;
    int64_t end_ms = 0, now_ms = env_now(consoles->admin->runtime->env);
    for (size_t at = 0; map_next(&consoles->known, &at, &console);)
        if (console->is_asked && console->asked_ms + WAIT_MS > now_ms && console->asked_ms + WAIT_MS > end_ms)
            end_ms = console->asked_ms + WAIT_MS;
    return end_ms;
}

static void disconnect(struct console *console)
{
    if (console->peer)
        peer_free(console->peer);
    mem_free(console->peer);
    console->peer = NULL;
}

static void on_timer(struct timer *timer)
{
    struct consoles *consoles = container_of(timer, struct consoles, timer);
    struct console *console;
    struct list ready;
    for (size_t at = 0; map_next(&consoles->known, &at, &console);)
        if (!console->is_asked)
            disconnect(console);
    int64_t end_ms = wait_end_ms(consoles);
    if (end_ms) {
        timer_set(&consoles->admin->runtime->timers, timer, end_ms);
        return;
    }
    list_init(&ready);
    list_each_safe(&consoles->waits, link) {
        list_unlink(link);
        list_push(&ready, link);
    }
    list_each_safe(&ready, link) {
        struct console_wait wait = *container_of(link, struct console_wait, link);
        list_unlink(link);
        mem_free(link);
        wait.conn->on_gone = NULL;
        wait.then(wait.conn);
    }
}

static void on_described(void *context, enum err err, void *message, struct arena *arena)
{
    struct console *console = context;
    const struct describe_node_response *response = message;
    struct runtime *runtime = console->consoles->admin->runtime;
    (void)arena;
    console->is_asked = false;
    if (!err && !response->error_code && response->node_id == console->broker) {
        console->epoch = console->asked_epoch;
        set_url(console->url, response->console_url);
    }
    if (!console->consoles->closing)
        timer_set(&runtime->timers, &console->consoles->timer, env_now(runtime->env));
}

static void ask(struct consoles *consoles, const struct meta_broker *broker)
{
    struct admin *admin = consoles->admin;
    struct console *console = map_get_int(&consoles->known, broker->id);
    int64_t now_ms = env_now(admin->runtime->env);
    if (!console) {
        console = mem_alloc(sizeof *console);
        *console =
            (struct console){.consoles = consoles, .broker = broker->id, .epoch = -1, .asked_epoch = -1};
        map_put_int(&consoles->known, broker->id, console);
    }
    if (console->peer || console->epoch == broker->epoch ||
        (console->asked_epoch == broker->epoch && now_ms < console->asked_ms + RETRY_MS))
        return;
    console->asked_epoch = broker->epoch;
    console->asked_ms = now_ms;
    console->is_asked = true;
    console->peer = mem_zalloc(sizeof *console->peer);
    node_peer_init(admin->peers, console->peer, REMOTE_BROKER, "cairn-http");
    console->peer->sender.id = 0; /* It supersedes no other connection. */
    peer_to_broker(admin->peers, console->peer, broker->id);
    peer_call(console->peer, &(struct call){on_described, console, API_DESCRIBE_NODE, 0, ASK_MS},
              &(struct describe_node_request){0});
}

void consoles_refresh(struct consoles *consoles)
{
    const struct admin *admin = consoles->admin;
    const struct image_broker *broker;
    if (!admin->full || admin->view->listeners.inter_broker < 0 || !admin->runtime->published)
        return;
    for (size_t at = 0; map_next(&admin->view->image->brokers, &at, &broker);)
        if (broker->info.id != admin->runtime->id && !broker->info.fenced &&
            rest_is_supported_by(&broker->info))
            ask(consoles, &broker->info);
}

static void on_gone(struct http_conn *conn)
{
    list_unlink(conn->work);
    mem_free(conn->work);
}

void consoles_wait(struct consoles *consoles, struct http_conn *conn, void (*then)(struct http_conn *conn))
{
    int64_t end_ms = wait_end_ms(consoles);
    int count = 0;
    list_each(&consoles->waits, link)
        count++;
    if (!end_ms || count == WAITS_MAX) {
        then(conn);
        return;
    }
    struct console_wait *wait = mem_alloc(sizeof *wait);
    *wait = (struct console_wait){.conn = conn, .then = then};
    list_push(&consoles->waits, &wait->link);
    conn->work = wait;
    conn->on_gone = on_gone;
    if (!timer_is_set(&consoles->timer))
        timer_set(&consoles->admin->runtime->timers, &consoles->timer, end_ms);
}

/* ---- what is known ---- */

/* Also of a fenced broker: its pages are still open, and it may return. */
static const struct console *next_console(const struct consoles *consoles, size_t *at)
{
    const struct console *console;
    while (map_next(&consoles->known, at, &console))
        if (*console->url && image_broker(consoles->admin->view->image, console->broker))
            return console;
    return NULL;
}

static bool is_localhost(struct str host)
{
    return str_is_any_case(host, "localhost") || str_is(host, "127.0.0.1");
}

static bool is_origin_of(const char *url, const struct origin *origin)
{
    struct origin console;
    struct str path;
    if (!origin_parse_url(str_of(url), &console, &path))
        return false;
    if (is_localhost(console.authority.host) && is_localhost(origin->authority.host))
        console.authority.host = origin->authority.host;
    return origin_eq(&console, origin);
}

bool consoles_have(const struct consoles *consoles, const struct origin *origin)
{
    const struct console *console;
    char url[ORIGIN_URL_MAX];
    for (size_t at = 0; (console = next_console(consoles, &at));)
        if (is_origin_of(console->url, origin))
            return true;
    own_url(consoles->admin, url);
    return is_origin_of(url, origin);
}

void consoles_put_json(const struct consoles *consoles, struct json_out *out, const char *key)
{
    const struct console *console;
    json_out_array(out, key);
    for (size_t at = 0; (console = next_console(consoles, &at));) {
        json_out_object(out, NULL);
        json_out_int(out, "node", console->broker);
        json_out_text(out, "url", console->url);
        json_out_end(out);
    }
    json_out_end(out);
}

/* A policy cannot name an IPv6 address, and proxies limit the size of a header. */
void consoles_put_sources(const struct consoles *consoles, struct buf *out)
{
    enum { SOURCES_SIZE_MAX = 2048 };
    const struct console *console;
    size_t end = out->size + SOURCES_SIZE_MAX;
    for (size_t at = 0; out->size < end && (console = next_console(consoles, &at));) {
        const char *host = strchr(console->url, '/') + 2;
        size_t size = strcspn(host, "/[_");
        if (host[size] == '/' || !host[size])
            buf_printf(out, " %.*s", (int)(host + size - console->url), console->url);
    }
}

struct consoles *consoles_new(struct admin *admin)
{
    struct consoles *consoles = mem_alloc(sizeof *consoles);
    *consoles = (struct consoles){.admin = admin, .timer.fire = on_timer};
    list_init(&consoles->waits);
    return consoles;
}

void consoles_free(struct consoles *consoles)
{
    struct console *console;
    verify(list_empty(&consoles->waits));
    consoles->closing = true;
    for (size_t at = 0; map_next(&consoles->known, &at, &console);) {
        disconnect(console);
        mem_free(console);
    }
    timer_cancel(&consoles->admin->runtime->timers, &consoles->timer);
    map_free(&consoles->known);
    mem_free(consoles);
}
