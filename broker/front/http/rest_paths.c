/* rest_paths.c - which handler answers a method and a path; see rest.h. */
#include "broker/front/http/rest.h"

static bool path_matches(const char *pattern, struct str path, struct str params[REST_PARAMS_MAX])
{
    int count = 0;
    int32_t at = 0;
    while (*pattern && at < path.size) {
        if (*pattern != '{') {
            if (*pattern++ != path.data[at++])
                return false;
            continue;
        }
        int32_t begin = at;
        while (at < path.size && path.data[at] != '/')
            at++;
        if (at == begin)
            return false;
        verify(count < REST_PARAMS_MAX);
        params[count++] = (struct str){path.data + begin, at - begin};
        pattern += strcspn(pattern, "/");
    }
    return !*pattern && at == path.size;
}

const struct rest_route *rest_find_route(const struct rest_route *const *tables, struct str method,
                                         struct str path, struct str params[REST_PARAMS_MAX],
                                         struct buf *allow)
{
    for (size_t i = 0; tables[i]; i++)
        for (const struct rest_route *route = tables[i]; route->method; route++) {
            for (int p = 0; p < REST_PARAMS_MAX; p++)
                params[p] = STR_NULL;
            if (!path_matches(route->path, path, params))
                continue;
            if (str_is(method, route->method))
                return route;
            if (allow)
                buf_printf(allow, "%s%s", allow->size ? ", " : "", route->method);
        }
    return NULL;
}

bool rest_has_path(const struct rest_route *const *tables, struct str path)
{
    struct str params[REST_PARAMS_MAX];
    struct buf allow = {0};
    rest_find_route(tables, STR(""), path, params, &allow);
    bool found = allow.size > 0;
    buf_free(&allow);
    return found;
}
