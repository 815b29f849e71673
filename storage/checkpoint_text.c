/* checkpoint_text.c - see checkpoint_text.h. */
#include "storage/checkpoint_text.h"

#include "common/crc32c.h"

#include <stdio.h>
#include <stdlib.h>

enum { MARK = '#', ID_MARK = '@' };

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

/* It is above zero, so that the copy has it too. */
static int64_t number_of(struct uuid topic_id)
{
    return (int64_t)crc32c(0, topic_id.bytes, sizeof topic_id.bytes) + 1;
}

/* Returns how many lines it has added to the two. */
static size_t put_line(const struct checkpoint_entry *entry, bool is_id, struct buf *lines, struct buf *copy)
{
    int64_t value = is_id ? number_of(entry->topic_id) : entry->offset;
    size_t pos = lines->size;

    if (is_id)
        buf_put_u8(lines, ID_MARK);
    buf_put(lines, entry->topic, strlen(entry->topic));
    buf_put_u8(lines, ' ');
    buf_put_decimal(lines, entry->partition);
    buf_put_u8(lines, ' ');
    buf_put_decimal(lines, value);
    buf_put_u8(lines, '\n');
    if (value == 0)
        return 1;

    buf_put_u8(copy, MARK);
    buf_put(copy, lines->data + pos, lines->size - pos);
    return 2;
}

void checkpoint_text_put(const struct checkpoint_entry *entries, size_t count, struct buf *text)
{
    struct buf lines = {0}, copy = {0};
    size_t line_count = 0;
    for (size_t i = 0; i < count; i++) {
        line_count += put_line(&entries[i], false, &lines, &copy);
        if (!uuid_is_zero(entries[i].topic_id))
            line_count += put_line(&entries[i], true, &lines, &copy);
    }
    buf_printf(text, "0\n%zu\n", count ? line_count + 2 : 0);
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

struct checkpoint_key checkpoint_id_key(const char *name)
{
    struct checkpoint_key key;
    snprintf(key.text, sizeof key.text, "%c%s", ID_MARK, name);
    return key;
}

bool checkpoint_is_of_other_topic(const struct map *starts, const char *name, struct uuid topic_id)
{
    intptr_t number_plus_one = (intptr_t)map_get_str(starts, str_of(checkpoint_id_key(name).text));
    return number_plus_one && number_plus_one - 1 != number_of(topic_id);
}
