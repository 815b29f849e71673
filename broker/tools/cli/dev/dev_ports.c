/* dev_ports.c - see dev_ports.h. */
#include "broker/tools/cli/dev/dev_ports.h"

#include "broker/shell/shell.h"
#include "broker/tools/cli/dev/dev_registry.h"
#include "broker/tools/cli/dev/dev_status.h"
#include "common/printable.h"
#include "common/prng.h"

#include <dirent.h>
#include <errno.h>
#include <netdb.h>
#include <netinet/in.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#define ANY_IPV4 "00000000"
#define ANY_IPV6 ANY_IPV4 ANY_IPV4 ANY_IPV4 ANY_IPV4

enum { PROC_PATH = 320, LINE_SIZE = 512, ADDRESS_TEXT = sizeof ANY_IPV6, NAME_SIZE = 64, DECIMAL = 10 };
/* The kernel gives ports from 32768 on to outgoing connections. */
enum { PORT_LOWEST = 12000, PORT_RANGE = 19000, TRIES = 50 };

/* ---- the owner ---- */

/* As /proc/net/tcp shows it: 32-bit words in the machine's byte order. Empty: it is every address. */
static void format_address(const char *host, char text[ADDRESS_TEXT])
{
    struct addrinfo *found, hints = {.ai_family = AF_INET, .ai_socktype = SOCK_STREAM};
    *text = '\0';
    if (!*host || getaddrinfo(host, NULL, &hints, &found) != 0)
        return;

    uint32_t address = ((const struct sockaddr_in *)(const void *)found->ai_addr)->sin_addr.s_addr;
    if (address)
        snprintf(text, ADDRESS_TEXT, "%08X", address);
    freeaddrinfo(found);
}

/* Sets `link` to what /proc/PID/fd shows for the socket. false: the table has no such listener. */
static bool find_listener(const char *table, const char *address, int port, char link[NAME_SIZE])
{
    char line[LINE_SIZE], port_text[sizeof "FFFFFFFF"];
    bool is_found = false;
    FILE *file = fopen(table, "re");
    if (!file)
        return false;

    snprintf(port_text, sizeof port_text, "%04X", (unsigned)port);
    while (!is_found && fgets(line, sizeof line, file)) {
        char own_address[ADDRESS_TEXT], own_port[sizeof "FFFF"], inode[sizeof "18446744073709551615"];
        if (sscanf(line, "%*s %32[0-9A-F]:%4s %*s 0A %*s %*s %*s %*s %*s %20s", own_address, own_port,
                   inode) != 3)
            continue;

        bool is_any = strcmp(own_address, ANY_IPV4) == 0 || strcmp(own_address, ANY_IPV6) == 0;
        is_found = strcmp(own_port, port_text) == 0 && (is_any || text_ends_with(own_address, address));
        snprintf(link, NAME_SIZE, "socket:[%s]", inode);
    }
    fclose(file);
    return is_found;
}

static bool has_socket(pid_t pid, const char *link)
{
    char path[PROC_PATH], target[NAME_SIZE];
    bool is_found = false;
    snprintf(path, sizeof path, "/proc/%d/fd", (int)pid);
    DIR *descriptors = opendir(path);
    if (!descriptors)
        return false;

    for (const struct dirent *entry; !is_found && (entry = readdir(descriptors));) {
        ssize_t size = readlinkat(dirfd(descriptors), entry->d_name, target, sizeof target);
        is_found = size > 0 && str_is((struct str){target, (int32_t)size}, link);
    }
    closedir(descriptors);
    return is_found;
}

/* 0: none of the processes that this user may look at has it. */
static pid_t find_process(const char *link)
{
    pid_t owner = 0;
    DIR *processes = opendir("/proc");
    if (!processes)
        return 0;

    for (const struct dirent *entry; !owner && (entry = readdir(processes));) {
        pid_t pid = (pid_t)strtol(entry->d_name, NULL, DECIMAL);
        owner = pid > 0 && has_socket(pid, link) ? pid : 0;
    }
    closedir(processes);
    return owner;
}

static void put_process_name(pid_t pid, struct buf *out)
{
    char path[PROC_PATH], name[NAME_SIZE] = "";
    snprintf(path, sizeof path, "/proc/%d/comm", (int)pid);
    FILE *file = fopen(path, "re");
    if (!file)
        return;

    if (fgets(name, sizeof name, file))
        printable_put(out, (struct str){name, (int32_t)strcspn(name, "\n")});
    fclose(file);
}

static void put_owner(const char *host, int port, struct buf *out)
{
    char address[ADDRESS_TEXT], link[NAME_SIZE], dir[LOCAL_PATH];
    format_address(host, address);
    if (!find_listener("/proc/net/tcp", address, port, link) &&
        !find_listener("/proc/net/tcp6", address, port, link))
        return;

    pid_t pid = find_process(link);
    int id = pid ? dev_node_of_process(pid, dir) : 0;
    if (id) {
        buf_printf(out, " Node %d of another cluster has it (process %d); to stop that, run `", id, (int)pid);
        dev_put_stop_command(out, dir);
        buf_printf(out, "`.");
    } else if (pid) {
        buf_printf(out, " Process %d (", (int)pid);
        put_process_name(pid, out);
        buf_printf(out, ") has it.");
    } else {
        buf_printf(out, " A process of another user or container has it; `sudo ss -ltnp` shows which.");
    }
}

bool dev_port_is_free(const char *host, int port, struct buf *why)
{
    int fd = shell_bind(host, port), error = errno;
    if (fd >= 0)
        close(fd);
    if (fd >= 0 || !why)
        return fd >= 0;

    buf_printf(why, "cannot listen on %s:%d: %s.", *host ? host : "*", port, strerror(error));
    if (error == EADDRINUSE)
        put_owner(host, port, why);
    return false;
}

/* ---- --port 0 ---- */

/* The name of an abstract socket is a lock that ends with this process. The descriptor stays open. */
static bool reserve(const char *host, int port)
{
    struct sockaddr_un name = {.sun_family = AF_UNIX};
    snprintf(name.sun_path + 1, sizeof name.sun_path - 1, "cairn-dev-port-%d", port);
    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);

    bool is_reserved =
        fd >= 0 && bind(fd, (struct sockaddr *)&name, sizeof name) == 0 && dev_port_is_free(host, port, NULL);
    if (!is_reserved && fd >= 0)
        close(fd);
    return is_reserved;
}

static bool reserve_node(const char *host, int port)
{
    return reserve(host, port) && reserve(host, port + DEV_CONTROLLER_PORT) &&
           reserve(host, port + DEV_ADMIN_PORT) && reserve(host, dev_registry_choose_port(host, port));
}

int dev_ports_reserve(const char *host, int nodes)
{
    struct prng prng = {(uint64_t)getpid()};
    int first = 0;

    for (int tries = 0; tries < TRIES; tries++) {
        int count = 0;
        first = PORT_LOWEST + (int)prng_below(&prng, PORT_RANGE);
        while (count < nodes && reserve_node(host, first + count))
            count++;
        if (count == nodes)
            return first;
    }

    struct buf why = {0};
    dev_port_is_free(host, first, &why);
    fprintf(stderr, "cairn: found no free ports on %s. %s\n", host,
            why.size ? (char *)why.data : "Give a --port.");
    buf_free(&why);
    return 0;
}
