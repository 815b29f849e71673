/* streams.c - see streams.h. */
#include "broker/tools/client/streams.h"

#ifdef __GLIBC__

#define current_stdout stdout
#define current_stderr stderr

#else

/*
 * musl's stdout and stderr are constants, and its printf does not read them. So the program defines the two
 * symbols itself, and the functions that write to them implicitly. Its definitions hide the C library's.
 */
#include <errno.h>
#include <stdarg.h>
#include <string.h>
#include <unistd.h>

FILE *current_stdout __asm__("stdout");
FILE *current_stderr __asm__("stderr");

__attribute__((constructor)) static void open_streams(void)
{
    current_stdout = fdopen(STDOUT_FILENO, "w");
    current_stderr = fdopen(STDERR_FILENO, "w");
    if (!current_stdout || !current_stderr)
        _exit(1);
    setvbuf(current_stderr, NULL, _IONBF, 0);
}

int vprintf(const char *format, va_list arguments)
{
    return vfprintf(current_stdout, format, arguments);
}

int printf(const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    int size = vfprintf(current_stdout, format, arguments);
    va_end(arguments);
    return size;
}

int putchar(int byte)
{
    return fputc(byte, current_stdout);
}

int puts(const char *text)
{
    return fprintf(current_stdout, "%s\n", text) < 0 ? EOF : 0;
}

void perror(const char *text)
{
    fprintf(current_stderr, "%s%s%s\n", text ? text : "", text && *text ? ": " : "", strerror(errno));
}

#endif

void streams_set_stdout(FILE *stream)
{
    current_stdout = stream;
}

void streams_set_stderr(FILE *stream)
{
    current_stderr = stream;
}
