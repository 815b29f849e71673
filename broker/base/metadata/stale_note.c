/* stale_note.c - see stale_note.h. */
#include "broker/base/metadata/stale_note.h"

/* Takes a number, and the separator after it unless the text ends there. */
static bool take_number(struct str *text, char separator, int64_t *number)
{
    int32_t at = 0;
    for (*number = 0; at < text->size && text->data[at] != separator; at++) {
        int digit = text->data[at] - '0';
        if (digit < 0 || digit > 9 || *number > (INT64_MAX - digit) / 10)
            return false;
        *number = *number * 10 + digit;
    }
    if (at == 0)
        return false;

    at += at < text->size;
    *text = (struct str){text->data + at, text->size - at};
    return true;
}

struct stale_note stale_note_parse(struct str text)
{
    struct stale_note note = {0};
    bool good = take_number(&text, '-', &note.first) && take_number(&text, ' ', &note.last) &&
                take_number(&text, ' ', &note.end);
    while (good && text.size > 0)
        good = note.done_count < REPLICAS_MAX && take_number(&text, ' ', &note.done[note.done_count++]);
    return good && note.end ? note : (struct stale_note){0};
}

struct stale_note stale_note_of(const struct image *image, const char *topic, int32_t index)
{
    struct mirrored_topic mirrored = image_mirrored_topic(image, str_of(topic));
    return stale_note_parse(str_of(mirrored.set ? mirrored_note(&mirrored, NOTE_STALE, index) : NULL));
}

struct str stale_note_print(const struct stale_note *note, struct arena *arena)
{
    struct str text = arena_printf(arena, "%lld-%lld %lld", (long long)note->first, (long long)note->last,
                                   (long long)note->end);
    for (int32_t i = 0; i < note->done_count; i++)
        text = arena_printf(arena, "%s %lld", text.data, (long long)note->done[i]);
    return text;
}

bool stale_note_is_done(const struct stale_note *note, const struct image *image, int32_t broker_id)
{
    const struct meta_broker *broker = image_broker(image, broker_id);
    for (int32_t i = 0; broker && i < note->done_count; i++)
        if (note->done[i] == broker->epoch)
            return true;
    return false;
}
