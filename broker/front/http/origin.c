/* origin.c - see origin.h. */
#include "broker/front/http/origin.h"

#include "common/address.h"

#include <stdio.h>

#define NAME_LETTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.-_"

enum { NAME_SIZE_MAX = 255 };

static bool consists_of(struct str text, const char *letters)
{
    for (int32_t i = 0; i < text.size; i++)
        if (!text.data[i] || !strchr(letters, text.data[i]))
            return false;
    return text.size > 0;
}

static bool parse_port(struct str text, int *port)
{
    if (text.size > 5 || !consists_of(text, "0123456789"))
        return false;
    for (int32_t i = 0; i < text.size; i++)
        *port = *port * 10 + text.data[i] - '0';
    return *port > 0 && *port <= UINT16_MAX;
}

bool authority_parse(struct str text, struct authority *authority)
{
    if (str_empty(text))
        return false;
    bool bracketed = *text.data == '[';
    const char *end = text.data + text.size,
               *stop = memchr(text.data, bracketed ? ']' : ':', (size_t)text.size);
    if (bracketed && !stop)
        return false;
    const char *rest = !stop ? end : stop + bracketed;
    struct str host = {text.data + bracketed, (int32_t)((stop ? stop : end) - text.data) - bracketed};
    *authority = (struct authority){host, 0};
    if (rest < end &&
        (*rest != ':' || !parse_port((struct str){rest + 1, (int32_t)(end - rest) - 1}, &authority->port)))
        return false;
    if (host.size > NAME_SIZE_MAX)
        return false;
    return bracketed ? consists_of(host, "0123456789abcdefABCDEF:.") &&
                           memchr(host.data, ':', (size_t)host.size) && address_parse(host).size > 0
                     : consists_of(host, NAME_LETTERS);
}

bool origin_parse(struct str text, struct origin *origin)
{
    origin->tls = text.size > 8 && str_is_any_case((struct str){text.data, 8}, "https://");
    if (!origin->tls && !(text.size > 7 && str_is_any_case((struct str){text.data, 7}, "http://")))
        return false;
    int32_t begin = 7 + origin->tls, end = text.size - (text.data[text.size - 1] == '/');
    if (!authority_parse((struct str){text.data + begin, end - begin}, &origin->authority))
        return false;
    if (origin->authority.port == 0)
        origin->authority.port = origin->tls ? 443 : 80;
    return true;
}

static bool is_plain_path(struct str path)
{
    for (int32_t i = 0; i < path.size; i++)
        if (path.data[i] == '/' && (i + 1 == path.size || path.data[i + 1] == '/' || path.data[i + 1] == '.'))
            return false;

    return path.size <= ORIGIN_PATH_MAX && consists_of(path, NAME_LETTERS "~/");
}

bool origin_parse_url(struct str text, struct origin *origin, struct str *path)
{
    int32_t begin = sizeof "https://" - 1;
    while (begin < text.size && text.data[begin] != '/')
        begin++;

    *path = STR("");
    if (begin >= text.size - 1)
        return origin_parse(text, origin);

    *path = (struct str){text.data + begin, text.size - begin - (text.data[text.size - 1] == '/')};
    return is_plain_path(*path) && origin_parse((struct str){text.data, begin}, origin);
}

bool origin_eq(const struct origin *a, const struct origin *b)
{
    struct str one = a->authority.host, other = b->authority.host;
    return a->tls == b->tls && a->authority.port == b->authority.port && one.size == other.size &&
           strncasecmp(one.data, other.data, (size_t)one.size) == 0;
}

void origin_print(const struct origin *origin, char text[ORIGIN_MAX])
{
    struct str host = origin->authority.host;
    bool bracketed = memchr(host.data, ':', (size_t)host.size) != NULL;
    int size = snprintf(text, ORIGIN_MAX, "http%s://%s%.*s%s", origin->tls ? "s" : "", bracketed ? "[" : "",
                        STR_ARG(host), bracketed ? "]" : "");
    for (int i = 0; i < size; i++)
        if (text[i] >= 'A' && text[i] <= 'Z')
            text[i] = (char)(text[i] - 'A' + 'a');
    if (origin->authority.port != (origin->tls ? 443 : 80))
        (void)snprintf(text + size, ORIGIN_MAX - (size_t)size, ":%d", origin->authority.port);
}

bool origin_is_loopback(const char *host)
{
    struct address address = address_parse(str_of(host));
    return (address.size == 4 && address.bytes[0] == 127) || strcmp(host, "::1") == 0 ||
           str_is_any_case(str_of(host), "localhost");
}
