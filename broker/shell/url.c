/* url.c - the URLs of HTTP requests; see curl.h. */
#include "broker/shell/curl.h"

#include <arpa/inet.h>
#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>

enum { PORT_MAX = 65535 };

/* Returns what follows the host, or NULL. */
static const char *parse_host(const char *text, struct s3_url *url)
{
    struct in6_addr address;
    bool bracketed = *text == '[';
    size_t size = bracketed ? strspn(++text, "0123456789abcdefABCDEF:.") : strspn(text, S3_NAME_CHARACTERS);
    if (size == 0 || size >= sizeof url->host)
        return NULL;
    for (size_t i = 0; i < size; i++)
        url->host[i] = (char)tolower((uint8_t)text[i]);
    if (bracketed && (text[size] != ']' || inet_pton(AF_INET6, url->host, &address) != 1))
        return NULL;
    return text + size + bracketed;
}

bool s3_url_parse(const char *text, struct s3_url *url)
{
    *url = (struct s3_url){.tls = strncasecmp(text, "http://", strlen("http://")) != 0};
    if (!url->tls || strncasecmp(text, "https://", strlen("https://")) == 0)
        text = strchr(text, '/') + 2;
    if (!(text = parse_host(text, url)))
        return false;
    long usual = url->tls ? 443 : 80, port = usual;
    if (*text == ':') {
        size_t digits = strspn(++text, "0123456789");
        port = digits ? strtol(text, NULL, 10) : 0;
        text += digits;
    }
    if (port < 1 || port > PORT_MAX || (*text && *text != '/') || strlen(text) >= sizeof url->path)
        return false;
    for (const char *at = text; *at; at++)
        if (*at <= ' ' || *at > '~' || *at == '#' || *at == '\\')
            return false;
    text_join(url->path, sizeof url->path, str_of(text), "");
    int size =
        snprintf(url->authority, sizeof url->authority, strchr(url->host, ':') ? "[%s]" : "%s", url->host);
    if (port != usual)
        snprintf(url->authority + size, sizeof url->authority - (size_t)size, ":%ld", port);
    return true;
}

const char *s3_url_print(const struct s3_url *url, struct arena *arena)
{
    return arena_printf(arena, "http%s://%s%s", url->tls ? "s" : "", url->authority, url->path).data;
}

bool s3_url_is_loopback(const struct s3_url *url)
{
    struct in_addr address;
    if (inet_pton(AF_INET, url->host, &address) == 1)
        return ntohl(address.s_addr) >> 24 == IN_LOOPBACKNET;
    return strcmp(url->host, "localhost") == 0 || strcmp(url->host, "::1") == 0;
}
