/* notes.c - errors of the store, and times, in words; see plan.h. */
#include "broker/services/restore/plan.h"

#include <stdio.h>
#include <time.h>

bool restore_store_failed(struct restore *restore, enum err err, struct buf *why)
{
    if (!why->size)
        buf_printf(why, "%s", err_text(err));
    findings_refuse(restore->findings, "cannot use %s: %.*s. Fix that, then run the command again",
                    restore->store->url, BUF_ARG(*why));
    why->size = 0;
    return false;
}

bool restore_check_write(struct restore *restore, enum err err, const char *path)
{
    if (err)
        findings_refuse(restore->findings, "cannot write %s: %s. Fix that, then run the restore again", path,
                        err_text(err));
    return !err;
}

const char *restore_gap_of(const char *note)
{
    static const char *const prefixes[] = {CUT_MISSING, CUT_INCOMPLETE};

    for (size_t i = 0; i < countof(prefixes); i++)
        if (strncmp(note, prefixes[i], strlen(prefixes[i])) == 0)
            return note + strlen(prefixes[i]);
    return NULL;
}

bool restore_accept_gap(struct restore *restore, struct str text)
{
    const finding_list *known = &restore->accepted.differences;
    verify(restore_gap_of(text.data));
    if (!restore->options.allow_incomplete) {
        findings_refuse(restore->findings, "%s", text.data);
        restore->is_incomplete = true;
        return false;
    }

    for (size_t i = 0; i < known->count; i++)
        if (str_is(text, known->items[i]))
            return true;
    findings_differ(&restore->accepted, "%s", text.data);
    return true;
}

void restore_note_damage(struct restore *restore, const struct tier_access *access)
{
    char key[STORE_KEY_MAX];
    if (!access->suspect.sequence)
        return;

    tier_key(&access->place, &access->suspect, access->suspect_chunk < 0 ? ".index" : ".log", key);
    restore->damaged_key = arena_str(&restore->arena, str_of(key)).data;
}

void restore_warn(struct restore *restore, struct str text)
{
    vec_push(&restore->warnings, (char *)arena_str(&restore->arena, text).data);
}

const char *restore_time_print(int64_t ms, char text[TIME_TEXT])
{
    struct tm utc;
    time_t seconds = ms / 1000;
    bool fits = gmtime_r(&seconds, &utc) &&
                snprintf(text, TIME_TEXT, "%lld-%02d-%02dT%02d:%02d:%02dZ", utc.tm_year + 1900LL,
                         utc.tm_mon + 1, utc.tm_mday, utc.tm_hour, utc.tm_min, utc.tm_sec) < TIME_TEXT;

    if (!fits)
        snprintf(text, TIME_TEXT, "%lld", (long long)ms);
    return text;
}
