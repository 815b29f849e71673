/* journal_replay.c - see journal_replay.h. */
#include "storage/journal_replay.h"

#include "common/bugs.h"
#include "common/marks.h"
#include "storage/plog_recent.h"

#include <stdio.h>
#include <stdlib.h>

struct found_round {
    struct journal_round header;
    int64_t pos;
};
typedef VEC(struct found_round) round_list;

struct found_entry {
    int64_t pos, end_offset;
    uint32_t size; /* With its header. */
};

struct found_run {
    uint64_t number;
    int64_t start_offset; /* Of its first entry. */
    VEC(struct found_entry) entries;
};

/* At the end of the file `out` is shorter. */
static enum err read_at(struct file *file, int64_t pos, int64_t size, struct buf *out)
{
    out->size = 0;
    buf_reserve(out, (size_t)size);
    return file->ops->read(file, pos, out->data, (size_t)size, &out->size);
}

/* ---- finding the entries ---- */

/* ERR_CORRUPT: no intact round begins at round->pos. */
static enum err read_round(struct file *file, uint64_t salt, struct found_round *round, struct buf *bytes)
{
    enum err err = read_at(file, round->pos, JOURNAL_ROUND_HEADER, bytes);
    if (err)
        return err;
    if (bytes->size < JOURNAL_ROUND_HEADER || !journal_round_read(bytes->data, &round->header) ||
        round->header.salt != salt)
        return ERR_CORRUPT;

    err = read_at(file, round->pos, round->header.size, bytes);
    if (err)
        return err;

    bool is_whole = (int64_t)bytes->size == round->header.size;
    return is_whole && journal_round_is_intact(bytes->data, bytes->size) ? OK : ERR_CORRUPT;
}

static int by_position(const void *a, const void *b)
{
    int64_t first = ((const struct found_round *)a)->header.position;
    int64_t second = ((const struct found_round *)b)->header.position;
    return (first > second) - (first < second);
}

/* Those of all laps, the oldest first. */
static enum err find_rounds(struct journal_contents *contents, round_list *rounds, struct buf *bytes)
{
    struct file *file = contents->file;
    uint64_t salt;
    enum err err = read_at(file, 0, JOURNAL_BLOCK, bytes);
    if (err)
        return err;
    if (!journal_header_read(bytes->data, bytes->size, &salt)) {
        contents->is_corrupt = true;
        return OK;
    }

    for (int64_t pos = JOURNAL_BLOCK, size = file->ops->size(file); pos < size;) {
        struct found_round round = {.pos = pos};
        err = read_round(file, salt, &round, bytes);
        if (err && err != ERR_CORRUPT)
            return err;

        if (!err)
            vec_push(rounds, round);
        pos += err ? JOURNAL_BLOCK : journal_pad(round.header.size);
    }

    if (rounds->count > 0)
        qsort(rounds->items, rounds->count, sizeof *rounds->items, by_position);
    return OK;
}

static void add_entry(struct map *runs, const struct journal_entry *entry, int64_t pos)
{
    struct found_run *run = map_get(runs, &entry->key, sizeof entry->key);
    if (!run) {
        run = mem_zalloc(sizeof *run);
        map_put(runs, &entry->key, sizeof entry->key, run);
    }
    if (entry->run < run->number || (has_bug(BUG_EARLIER_RUN) && run->number && entry->run > run->number))
        return;

    if (entry->run > run->number) {
        run->number = entry->run;
        run->start_offset = entry->start_offset;
        run->entries.count = 0;
    }
    vec_push(&run->entries,
             ((struct found_entry){
                 .pos = pos, .end_offset = entry->end_offset, .size = JOURNAL_ENTRY_HEADER + entry->size}));
}

static enum err find_entries(struct journal_contents *contents)
{
    round_list rounds = {0};
    struct buf bytes = {0};
    enum err err = find_rounds(contents, &rounds, &bytes);
    int64_t tail = rounds.count > 0 ? vec_last(&rounds).header.tail : 0, reached = tail;

    for (size_t i = 0; i < rounds.count && !err; i++) {
        const struct found_round *round = &rounds.items[i];
        if (round->header.position < tail)
            continue;

        contents->is_corrupt |=
            (has_bug(BUG_LAP_IS_GAP) ? round->header.position : round->header.previous_end) > reached;
        reached = round->header.position + journal_pad(round->header.size);
        err = read_at(contents->file, round->pos, round->header.size, &bytes);

        struct journal_entry entry;
        for (size_t at = JOURNAL_ROUND_HEADER, next = at; !err && journal_entry_next(&bytes, &next, &entry);
             at = next)
            add_entry(&contents->runs, &entry, round->pos + (int64_t)at);
    }

    vec_free(&rounds);
    buf_free(&bytes);
    return err;
}

static enum err read_note(struct disk *disk, const char *dir, bool *has_doubt)
{
    char path[SEGMENT_PATH_MAX];
    struct buf note = {0};
    (void)snprintf(path, sizeof path, "%s/" JOURNAL_NOTE_NAME, dir);

    enum err err = plog_read_file(disk, path, &note);
    *has_doubt = !err && note.size > 0 && memchr(note.data, 1, note.size);
    buf_free(&note);
    return err == ERR_MISSING ? OK : err;
}

static enum err note_if_missing(struct disk *disk, const char *dir, struct journal_contents *contents)
{
    char path[SEGMENT_PATH_MAX];
    struct file *marker = NULL;
    (void)snprintf(path, sizeof path, "%s/" JOURNAL_MARKER_NAME, dir);

    enum err err = disk->ops->open(disk, path, FILE_READ_ONLY, &marker);
    file_unref(marker);
    contents->is_corrupt = !err;
    return err == ERR_MISSING ? OK : err;
}

enum err journal_read(struct disk *disk, const char *dir, struct journal_contents *contents)
{
    char path[SEGMENT_PATH_MAX];
    struct file *file;
    *contents = (struct journal_contents){0};
    (void)snprintf(path, sizeof path, "%s/" JOURNAL_NAME, dir);

    enum err err = disk->ops->open(disk, path, FILE_READ_ONLY, &file);
    if (err)
        return err == ERR_MISSING ? note_if_missing(disk, dir, contents) : err;

    contents->file = file;
    err = read_note(disk, dir, &contents->has_doubt);
    if (!err)
        err = find_entries(contents);
    if (err)
        journal_contents_free(contents);
    return err;
}

void journal_contents_free(struct journal_contents *contents)
{
    struct found_run *run;
    for (size_t at = 0; map_next(&contents->runs, &at, &run);) {
        vec_free(&run->entries);
        mem_free(run);
    }

    map_free(&contents->runs);
    file_unref(contents->file);
    *contents = (struct journal_contents){0};
}

int64_t journal_durable_end(const struct journal_contents *contents, struct journal_key key, int64_t end)
{
    if (contents->is_corrupt)
        return 0;

    const struct found_run *run = map_get(&contents->runs, &key, sizeof key);
    return run && run->start_offset < end ? run->start_offset : end;
}

uint64_t journal_latest_run(const struct journal_contents *contents, struct journal_key key)
{
    const struct found_run *run = map_get(&contents->runs, &key, sizeof key);
    return run ? run->number : 0;
}

/* ---- replaying them ---- */

/* The next sync then has to bring these records to the disk: see plog_doubt.c. */
static enum err write_again_from(struct plog *log, int64_t offset)
{
    enum err err = OK;
    for (size_t i = plog_segment_at(log, offset); i < log->segments.count && !err; i++) {
        struct segment *segment = log->segments.items[i];
        struct file *file;
        int64_t pos = 0;
        int32_t size;

        err = offset > segment->base ? plog_locate(log, segment, offset, &pos, &size) : OK;
        if (!err)
            err = segment_file(segment, false, &file);
        if (!err)
            err = plog_write_again(file, pos, segment->size);
        if (err == ERR_RANGE)
            err = OK;
    }
    return err;
}

/* The records before the log start offset were deleted, and never reached the segment. */
static enum err begin_inside(struct plog *log, int64_t base_offset, const uint8_t *batches, size_t size)
{
    int64_t start = log->start_offset;
    enum err err = plog_restart(log, base_offset);
    if (!err)
        err = plog_append(log, batches, size, 0);
    if (!err)
        plog_cut_start(log, start);
    return err;
}

/* Appends those of the entry's batches that the log lacks, if they follow its last record. */
static enum err replay_entry(struct plog *log, const struct journal_entry *entry)
{
    struct record_batch batch = {0};
    int64_t offset = entry->start_offset;
    int32_t epoch = entry->previous_epoch;
    size_t at = 0;
    for (; at < entry->size; at += (size_t)batch.size) {
        if (batch_view(entry->batches + at, entry->size - at, &batch))
            return ERR_CORRUPT;
        if (batch_next_offset(&batch) > log->end_offset)
            break;

        offset = batch_next_offset(&batch);
        epoch = batch.leader_epoch;
    }
    if (at == entry->size || offset > log->end_offset)
        return OK;

    bool is_empty = log->start_offset == log->end_offset;
    int32_t last_epoch = epochs_at(&log->epochs, log->end_offset - 1);
    bool is_same_history = is_empty || last_epoch < 0 || epoch < 0 || last_epoch == epoch;
    bool follows = (offset == log->end_offset || is_empty) && is_same_history &&
                   !epoch_falls(epochs_last(&log->epochs), batch.leader_epoch);
    if (!follows)
        return OK;

    mark_reached("", "the journal gives a log records back");
    if (batch.base_offset < log->end_offset)
        return is_empty ? begin_inside(log, batch.base_offset, entry->batches + at, entry->size - at) : OK;
    return plog_append(log, entry->batches + at, entry->size - at, 0);
}

enum err journal_replay(const struct journal_contents *contents, struct journal_key key, struct plog *log)
{
    const struct found_run *run = map_get(&contents->runs, &key, sizeof key);
    if (!run || has_bug(BUG_NO_REPLAY))
        return OK;

    struct buf bytes = {0};
    enum err err = contents->has_doubt ? write_again_from(log, run->start_offset) : OK;
    for (size_t i = 0; i < run->entries.count && !err; i++) {
        const struct found_entry *found = &run->entries.items[i];
        struct journal_entry entry;
        size_t at = 0;
        if (found->end_offset <= log->end_offset)
            continue;

        err = read_at(contents->file, found->pos, found->size, &bytes);
        if (!err)
            err = journal_entry_next(&bytes, &at, &entry) ? replay_entry(log, &entry) : ERR_CORRUPT;
    }

    plog_recent_free(log); /* Its producers are provisional: see plog_promotion.c. */
    buf_free(&bytes);
    return err;
}
