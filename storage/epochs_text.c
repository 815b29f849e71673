/* epochs_text.c - see epochs_text.h. */
#include "storage/epochs_text.h"

#include "common/crc32c.h"

#include <stdlib.h>

enum { SUM_SIZE = 32 };

static void spell_sum(const void *text, size_t size, char blanks[SUM_SIZE])
{
    uint32_t crc = crc32c(0, text, size);
    for (int bit = 0; bit < SUM_SIZE; bit++)
        blanks[bit] = crc >> bit & 1 ? '\t' : ' ';
}

void epochs_text_put(const struct epochs *epochs, struct buf *text)
{
    char blanks[SUM_SIZE];
    buf_printf(text, "0\n%zu", epochs->list.count);
    for (size_t i = 0; i < epochs->list.count; i++)
        buf_printf(text, "\n%d %lld", epochs->list.items[i].epoch, (long long)epochs->list.items[i].offset);
    spell_sum(text->data, text->size, blanks);
    if (epochs->list.count) /* Behind the count Kafka wants none. */
        buf_put(text, blanks, sizeof blanks);
    buf_put_u8(text, '\n');
}

static bool take_number(const char **at, char before, int64_t *number)
{
    char *end;
    if (**at != before || (*at)[1] < '0' || (*at)[1] > '9')
        return false;
    *number = strtoll(*at + 1, &end, 10);
    *at = end;
    return true;
}

/* A crash may have cut the file anywhere, and half a number is a number. */
static bool ends_well(const char *text, size_t pos, size_t size)
{
    char blanks[SUM_SIZE];
    spell_sum(text, pos, blanks);
    if (size - pos > SUM_SIZE && memcmp(text + pos, blanks, SUM_SIZE) == 0)
        pos += SUM_SIZE;
    return pos + 1 == size && text[pos] == '\n';
}

bool epochs_text_read(const char *text, size_t size, struct epochs *epochs)
{
    const char *at = text + 1;
    int64_t count, epoch, offset;
    bool good = *text == '0' && take_number(&at, '\n', &count);
    for (int64_t i = 0; good && i < count; i++)
        good = take_number(&at, '\n', &epoch) && take_number(&at, ' ', &offset) && epoch <= INT32_MAX &&
               epochs_note(epochs, (int32_t)epoch, offset) && epochs->list.count == (size_t)i + 1;
    good = good && ends_well(text, (size_t)(at - text), size);
    if (!good)
        epochs_free(epochs);
    return good;
}
