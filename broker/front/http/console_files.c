/* console_files.c - finds a file of the web console by its path; see console_files.h. */
#include "broker/front/http/console_files.h"

const struct console_file *console_find_file(struct str path)
{
    if (str_is(path, "/"))
        path = STR("/index.html");
    for (const struct console_file *file = console_files; file->path; file++)
        if (str_is(path, file->path))
            return file;
    return NULL;
}
