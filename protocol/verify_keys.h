/*
 * verify_keys.h - the field `keys` of a VerifyMirror response.
 *
 * WHY. Each side of a mirror compacts by itself, but neither removes the last value of a key. Whether a
 * record that only one side has is such a value shows in later chunks, and brokers keep nothing between
 * requests. So they list the keys of a chunk, and the command remembers those that no later record has
 * followed.
 *
 * An entry has a hash of the key (8 bytes), the record's offset (8 bytes) and an enum key_entry (1 byte).
 */
#ifndef PROTOCOL_VERIFY_KEYS_H
#define PROTOCOL_VERIFY_KEYS_H

enum { KEY_ENTRY_OFFSET_AT = 8, KEY_ENTRY_KIND_AT = 16, KEY_ENTRY_SIZE = 17 };
enum { KEY_ENTRIES_MAX = 1 << 20 }; /* A list of so many was cut short. */

enum key_entry {
    KEY_SETTLED, /* Both sides have the record, or compaction may remove it even if it is the last one. */
    KEY_ONLY_HERE,
    KEY_ONLY_SOURCE,
};

#endif
