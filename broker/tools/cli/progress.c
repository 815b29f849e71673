/* progress.c - see progress.h. */
#include "broker/tools/cli/progress.h"

#include "broker/tools/client/terminal.h"

#include <stdarg.h>
#include <stdio.h>
#include <sys/ioctl.h>
#include <unistd.h>

enum { LINE_EVERY_MS = 5000, BAR_CELLS = 20, TEXT_SIZE = 200, COLUMNS_DEFAULT = 80 };

static int terminal_columns(void)
{
    struct winsize size;
    return ioctl(STDERR_FILENO, TIOCGWINSZ, &size) == 0 && size.ws_col > 0 ? size.ws_col : COLUMNS_DEFAULT;
}

static void draw_bar(const struct progress *progress, int64_t left, const char *text)
{
    int percent = progress->total > 0 ? (int)((progress->total - left) * 100 / progress->total) : 0;
    char cells[BAR_CELLS + 1] = {0}, line[TEXT_SIZE + BAR_CELLS + 32];
    for (int i = 0; i < BAR_CELLS; i++)
        cells[i] = i < percent * BAR_CELLS / 100 ? '#' : '-';
    snprintf(line, sizeof line, "[%s] %3d%% %s", cells, percent, text);

    /* A line that wraps could not be erased. */
    terminal_erase_line();
    fprintf(stderr, "%.*s", terminal_columns() - 1, line);
}

void progress_show(struct progress *progress, int64_t now_ms, int64_t left, const char *format, ...)
{
    char text[TEXT_SIZE];
    va_list values;
    va_start(values, format);
    vsnprintf(text, sizeof text, format, values);
    va_end(values);

    if (left > progress->total)
        progress->total = left;

    if (isatty(STDERR_FILENO)) {
        draw_bar(progress, left, text);
        progress->has_bar = true;
    } else if (now_ms >= progress->next_ms) {
        fprintf(stderr, "%s\n", text);
        progress->next_ms = now_ms + LINE_EVERY_MS;
    }
}

void progress_clear(struct progress *progress)
{
    if (progress->has_bar)
        terminal_erase_line();
    progress->has_bar = false;
}
