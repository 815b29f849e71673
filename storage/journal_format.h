/*
 * journal_format.h - the bytes of a log directory's journal; see journal.h.
 *
 * The file consists of blocks. The first is the header, and the others form a ring of rounds. A round begins
 * at a block, and has a header and entries. Numbers are big-endian.
 *
 *   header   magic (8), salt (8), CRC-32C of both (4)
 *   round    CRC-32C of the rest (4), size (4), salt (8), position (8), previous end (8), tail (8), entries
 *   entry    topic id (16), partition (4), run (8), start offset (8), end offset (8), previous epoch (4),
 *            size (4), record batches
 *
 * A position counts the bytes of the ring over all laps. The salt is random, so that no producer can write a
 * record that passes for a round when a later lap has overwritten what was in front of it.
 *
 * PURE.
 */
#ifndef STORAGE_JOURNAL_FORMAT_H
#define STORAGE_JOURNAL_FORMAT_H

#include "common/buf.h"
#include "common/uuid.h"

#define JOURNAL_NAME "journal"
#define JOURNAL_NOTE_NAME "journal.syncing"
#define JOURNAL_MARKER_NAME ".journal-in-use" /* It is empty, and shows when the journal is missing. */

enum {
    JOURNAL_BLOCK = 4096,
    JOURNAL_ROUND_HEADER = 40,
    JOURNAL_ENTRY_HEADER = 52,
    JOURNAL_ENTRIES_MAX = 32 << 20 /* The bytes of all entries of a round. */
};

struct journal_round {
    int64_t size; /* With its header, and without the padding to a block. */
    uint64_t salt;
    int64_t position;
    int64_t previous_end; /* Where the round before it ends, with its padding. */
    int64_t tail;         /* The rounds before this position are not needed any more. */
};

struct journal_key {
    struct uuid topic_id;
    int32_t index;
};

struct journal_entry { /* One append to a log. */
    struct journal_key key;
    uint64_t run;                     /* An entry makes those of its partition with a lower run void. */
    int64_t start_offset, end_offset; /* The log end offset before the append, and after it. */
    int32_t previous_epoch;           /* Of the record before the append; -1: it is not known. */
    uint32_t size;
    const uint8_t *batches;
};

static inline int64_t journal_pad(int64_t size)
{
    return (size + JOURNAL_BLOCK - 1) / JOURNAL_BLOCK * JOURNAL_BLOCK;
}

void journal_header_put(uint8_t block[JOURNAL_BLOCK], uint64_t salt);
NODISCARD bool journal_header_read(const uint8_t *data, size_t size, uint64_t *salt);

void journal_round_put(uint8_t *data, const struct journal_round *round); /* Its entries are in place. */
/* false: the numbers are impossible. The checksum is left to journal_round_is_intact(). */
NODISCARD bool journal_round_read(const uint8_t data[JOURNAL_ROUND_HEADER], struct journal_round *round);
bool journal_round_is_intact(const uint8_t *data, size_t size);

void journal_entry_put(struct buf *out, const struct journal_entry *entry);
/* Reads the entry at *at, and moves that past it. false: there is no whole one. */
NODISCARD bool journal_entry_next(const struct buf *entries, size_t *at, struct journal_entry *entry);

#endif
