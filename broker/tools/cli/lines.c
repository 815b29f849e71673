/* lines.c - see lines.h. */
#include "broker/tools/cli/lines.h"

#include "common/check.h"

enum { SAMPLE_SIZE = 64 * 1024 };

static const struct encoding undecided = {0, false}, plain_bytes = {1, false};

static void drop_front(struct buf *buf, size_t size)
{
    verify(size <= buf->size);
    buf->size -= size;
    if (size)
        memmove(buf->data, buf->data + size, buf->size);
}

/* A byte order mark is believed, unless the input ends with a plain LF and has none in that encoding. */
static struct encoding confirm_marked(struct str sample, struct encoding encoding, bool is_final)
{
    verify(sample.size > 0);
    for (int32_t pos = 0; sample.size - pos >= encoding.unit_size; pos += encoding.unit_size)
        if (encoding_unit(sample.data + pos, encoding) == '\n')
            return encoding;

    if (!is_final)
        return undecided;
    return sample.size < SAMPLE_SIZE && sample.data[sample.size - 1] == '\n' ? plain_bytes : encoding;
}

/* `is_final`: the sample will not grow. A line that somebody types is never held back. */
static struct encoding choose_encoding(struct str sample, bool is_final)
{
    struct encoding marked = encoding_of_mark(sample);
    if (marked.unit_size > 1)
        return confirm_marked(sample, marked, is_final);

    return is_final || memchr(sample.data, '\n', (size_t)sample.size) ? plain_bytes : undecided;
}

static void decode(struct lines *lines)
{
    struct str bytes = buf_text(&lines->undecoded);
    if (!lines->encoding.unit_size) {
        bool is_full = bytes.size >= SAMPLE_SIZE;
        struct str sample = {bytes.data, is_full ? SAMPLE_SIZE : bytes.size};
        lines->encoding = lines->raw ? plain_bytes : choose_encoding(sample, is_full || lines->ended);
    }

    if (lines->encoding.unit_size == 1) {
        lines->text = lines->undecoded;
        lines->undecoded = (struct buf){0};
    } else if (lines->encoding.unit_size > 1) {
        drop_front(&lines->undecoded, (size_t)encoding_decode_valid(bytes, lines->encoding, &lines->text));
        lines->is_invalid = lines->undecoded.size >= (lines->ended ? 1 : ENCODING_CHARACTER_SIZE_MAX);
    }
}

void lines_add(struct lines *lines, struct str bytes)
{
    verify(!lines->ended);
    verify(bytes.size >= 0);
    lines->ended = bytes.size == 0;
    drop_front(&lines->text, lines->pos);
    lines->pos = 0;

    bool is_plain = lines->encoding.unit_size == 1;
    if (bytes.size)
        buf_put(is_plain ? &lines->text : &lines->undecoded, bytes.data, (size_t)bytes.size);
    if (!is_plain)
        decode(lines);
}

/* Files that were concatenated have a mark each, so it is left out of any line if the first has one. */
static struct str without_mark(struct lines *lines, struct str line)
{
    if (!lines->has_begun)
        lines->has_mark = !lines->raw && encoding_skip_mark(line).size < line.size;
    return lines->has_mark ? encoding_skip_mark(line) : line;
}

/* Binary data has NULs too, but hardly two ASCII characters in wide units, and then the line's end in one. */
static bool lacks_mark(struct str line)
{
    static const struct encoding wide[] = {{2, false}, {2, true}, {4, false}, {4, true}};
    for (size_t i = 0; i < countof(wide); i++) {
        int32_t size = wide[i].unit_size;
        if (line.size >= 2 * size && (line.size % size == 0 || !line.data[line.size - 1]) &&
            encoding_is_ascii_text(encoding_unit(line.data, wide[i])) &&
            encoding_is_ascii_text(encoding_unit(line.data + size, wide[i])))
            return true;
    }
    return false;
}

enum lines_result lines_peek(struct lines *lines, struct str *line)
{
    const char *start = buf_text(&lines->text).data + lines->pos;
    size_t left = lines->text.size - lines->pos;
    const char *end = memchr(start + lines->searched, '\n', left - lines->searched);
    lines->searched = end ? (size_t)(end - start) : left;

    if (lines->searched > (size_t)lines->size_max)
        return LINES_TOO_LONG;
    if (!end && lines->is_invalid)
        return LINES_INVALID;
    if (!end && !lines->ended)
        return LINES_NEED_INPUT;

    *line = without_mark(lines, (struct str){start, (int32_t)lines->searched});
    if (!end && line->size == 0)
        return LINES_END;
    if (!lines->raw && !lines->has_begun && !lines->has_mark && lacks_mark(*line))
        return LINES_UNMARKED;
    if (!lines->raw && line->size && line->data[line->size - 1] == '\r')
        line->size--;
    return LINES_READY;
}

void lines_drop(struct lines *lines)
{
    verify(lines->pos < lines->text.size);
    lines->pos += lines->searched;
    lines->pos += lines->pos < lines->text.size; /* The LF, which the last line may lack. */
    lines->searched = 0;
    lines->has_begun = true;
    verify(lines->pos <= lines->text.size);
}

void lines_free(struct lines *lines)
{
    buf_free(&lines->undecoded);
    buf_free(&lines->text);
}
