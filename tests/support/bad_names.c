/*
 * bad_names.c - a layer below a process that plays its name server, which can fail while it runs.
 *
 * It knows names like 127-1-2-3.test, but for as long as the file $BAD_NAMES has one of these words in it:
 *   fail   there is an error at once
 *   hang   there is no answer at all
 *   moved  each host has the next address, and the answer takes half a second
 *
 * Usage: BAD_NAMES=FILE LD_PRELOAD=bad_names.so cairn server ...
 */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <fcntl.h>
#include <netdb.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define REAL(name) ((__typeof__(&name))dlsym(RTLD_NEXT, #name))

/* The first letter of what is wrong; 0: nothing. */
static char fault(void)
{
    char word = 0;
    int fd = open(getenv("BAD_NAMES"), O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return 0;
    if (read(fd, &word, 1) != 1)
        word = 0;
    close(fd);
    return word;
}

int getaddrinfo(const char *host, const char *service, const struct addrinfo *hints, struct addrinfo **found)
{
    unsigned a, b, c, d;
    char address[32];
    if (!host || (hints->ai_flags & AI_NUMERICHOST) || sscanf(host, "%u-%u-%u-%u.test", &a, &b, &c, &d) != 4)
        return REAL(getaddrinfo)(host, service, hints, found);
    if (fault() == 'f')
        return EAI_AGAIN;
    while (fault() == 'h')
        usleep(10000);
    if (fault() == 'm') {
        usleep(500000);
        d++;
    }
    snprintf(address, sizeof address, "%u.%u.%u.%u", a, b, c, d);
    return REAL(getaddrinfo)(address, service, hints, found);
}
