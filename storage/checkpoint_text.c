/* checkpoint_text.c - see checkpoint_text.h. */
#include "storage/checkpoint_text.h"

#include "common/crc32c.h"

#include <stdio.h>
#include <stdlib.h>

enum { MARK = '#' };

static const char sum_name[] = "#crc32c ";

/* Below zero, so that it is nobody's offset, and no line of a copy looks like it. */
static long long sum_of(const void *lines, size_t size)
{
    return ~(long long)(size ? crc32c(0, lines, size) : 0);
}

static void put_with_sum(struct buf *text, const struct buf *lines)
{
    buf_put(text, lines->data, lines->size);
    buf_printf(text, "%s%zu %lld\n", sum_name, lines->size, sum_of(lines->data, lines->size));
}

void checkpoint_text_put(const struct checkpoint_entry *entries, size_t count, struct buf *text)
{
    struct buf lines = {0}, copy = {0};
    size_t copied = 0;
    for (size_t i = 0; i < count; i++) {
        size_t pos = lines.size;
        buf_put(&lines, entries[i].topic, strlen(entries[i].topic));
        buf_put_u8(&lines, ' ');
        buf_put_decimal(&lines, entries[i].partition);
        buf_put_u8(&lines, ' ');
        buf_put_decimal(&lines, entries[i].offset);
        buf_put_u8(&lines, '\n');
        if (entries[i].offset == 0)
            continue;
        buf_put_u8(&copy, MARK);
        buf_put(&copy, lines.data + pos, lines.size - pos);
        copied++;
    }
    buf_printf(text, "0\n%zu\n", count ? count + copied + 2 : 0);
    if (count) {
        put_with_sum(text, &lines);
        put_with_sum(text, &copy);
    }
    buf_free(&lines);
    buf_free(&copy);
}

/* One line: topic, partition and offset. It must be whole, or its last number may lack digits. NULL: it is
 * not. */
static const char *read_line(const char *at, char name[300], long long *offset)
{
    char *rest, *end;
    size_t size = strcspn(at, " \n");
    if (size == 0 || size > 255 || at[size] != ' ')
        return NULL;
    long partition = strtol(at + size, &rest, 10);
    *offset = strtoll(rest, &end, 10);
    if (rest == at + size || end == rest || *offset < 0 || *offset == INT64_MAX)
        return NULL;
    end += strspn(end, " \t\r"); /* Kafka on Windows ends its lines with CRLF. */
    if (*end != '\n')
        return NULL;
    snprintf(name, 300, "%.*s-%ld", (int)size, at, partition);
    return end + 1;
}

/* Up to the first that is none, as that of a checksum. Yields how many. */
static size_t read_lines(const char *at, bool of_copy, struct map *offsets)
{
    char name[300];
    long long offset;
    size_t count = 0;
    for (; at && (*at == MARK) == of_copy && (at = read_line(at + of_copy, name, &offset)); count++)
        map_put_str(offsets, str_of(name), (void *)(intptr_t)(offset + 1));
    return count;
}

/* NULL: there is no other. Not line by line: what is damaged may be the end of one, or a zero by now. */
static const char *next_sum(const char *at, const char *end)
{
    for (; (at = memchr(at, MARK, (size_t)(end - at))); at++)
        if (strncmp(at, sum_name, sizeof sum_name - 1) == 0)
            return at;
    return NULL;
}

/* The first of the lines for which the checksum at `sum` vouches; NULL: it is wrong. */
static const char *vouched_for(const char *text, const char *sum)
{
    char *rest;
    long long size = strtoll(sum + sizeof sum_name - 1, &rest, 10);
    if (size < 0 || size > sum - text)
        return NULL;
    return strtoll(rest, NULL, 10) == sum_of(sum - size, (size_t)size) ? sum - size : NULL;
}

enum checkpoint_health checkpoint_text_read(const char *text, size_t size, struct map *offsets)
{
    const char *end = text + size, *sum = next_sum(text, end), *at = text;
    if (!sum) {
        for (int line = 0; line < 2 && at; line++) { /* The version, and how many there are. */
            at = strchr(at, '\n');
            at = at ? at + 1 : NULL;
        }
        size_t count = read_lines(at, false, offsets);
        /* Kafka begins with an empty file. */
        return !size || (at && count == strtoull(strchr(text, '\n'), NULL, 10)) ? CHECKPOINT_GOOD
                                                                                : CHECKPOINT_CUT;
    }
    while (sum && !(at = vouched_for(text, sum)))
        sum = next_sum(sum + 1, end);
    if (!sum)
        return CHECKPOINT_LOST;
    read_lines(at, *at == MARK, offsets);
    return *at == MARK ? CHECKPOINT_MENDED : CHECKPOINT_GOOD;
}
