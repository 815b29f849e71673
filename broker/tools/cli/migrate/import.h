/*
 * import.h - `cairn import`: one stopped node of Apache Kafka becomes a Cairn node in new directories.
 *
 *   import.c          the command: checks, then writes, then the report
 *   import_config.c   Kafka's server.properties, and Cairn's
 *   import_source.c   Kafka's directories: identity, locks, replicas
 *   import_formats.c  messages of format v0 and v1
 *   import_choice.c   the metadata that this node starts with; see import_plan.h
 *   import_target.c   the new directories: where they may be, and the order of writes
 *   import_walk.c     which files are carried
 *   import_copy.c     reflinks and copies, progress, repeating
 *   import_report.c   text and JSON
 *
 * INVARIANTS. Kafka's directories are only opened for reading. Nothing is written while there is a refusal.
 * NEW_DIR/server.properties exists only while everything else is complete and on disk.
 *
 * A function that checks adds to `findings`. One that writes returns false after adding a refusal.
 */
#ifndef BROKER_CLI_MIGRATE_IMPORT_H
#define BROKER_CLI_MIGRATE_IMPORT_H

#include "broker/tools/cli/args.h"
#include "broker/tools/cli/migrate/import_metadata.h"
#include "common/providers.h"

#include <stdio.h>
#include <sys/stat.h>

/* Longer ones would not leave room for the names of partitions and segments. */
enum { IMPORT_DIR_MAX = 600 };

#define CLEAN_SHUTDOWN_FILE ".kafka_cleanshutdown"
#define METADATA_PARTITION "__cluster_metadata-0"

struct import_dir {
    const char *source, *target; /* Absolute, without links. */
    struct uuid id;
    struct uuid quorum_id; /* Zero: the quorum knows it by `id`. See safety/moved_metadata.c. */
    bool has_data, has_metadata;
    int64_t needed_bytes; /* Of disk space, for a copy. */
    int64_t name_count;   /* Files and directories to create. */
    const char *sample;   /* A file that is not empty; NULL: there is none. */
    uint64_t fingerprint; /* Of the names, sizes and times of the files that are carried. */
    struct map old_ends;  /* TOPIC-N -> where its deleted messages of an old format end. */
};

struct import;

/* What differs between `cairn import` and `cairn export` (export.h), which share the rest. */
struct import_direction {
    const char *command, *source, *target; /* For messages: "import", "Kafka", "Cairn". */
    const char *start;                     /* The command that takes the new server.properties. */
    const char *plan_ending; /* Of plan files, so that those of one direction never count in the other. */
    void (*check_all)(struct import *import); /* Only reads. */
    /* Makes `own` of the metadata log in `dir`. What goes wrong goes to `findings`, and `own` stays empty. */
    void (*read_own)(struct import *import, const char *dir, struct findings *findings,
                     struct import_plan *own);
    /* Is this entry of a log directory, or of its `partition`, left out without a word? May be NULL. */
    bool (*skips)(struct import *import, const struct import_dir *dir, const char *partition,
                  const char *name);
    /* Examines the content of a file that is carried. May be NULL. */
    void (*check_file)(struct import *import, struct import_dir *dir, const char *name);
    bool (*was_started_on)(struct import *import, const char *dir); /* Has a node used this new directory? */
    bool (*complete)(struct import *import); /* After the copy: the metadata, and last meta.properties. */
};

struct import {
    const struct import_direction *direction;
    const struct args *args;
    const char *file;     /* Kafka's server.properties. */
    const char *new_dir;  /* Absolute; "NEW_DIR" without --to. */
    const char *plan_dir; /* NULL: not given. */
    bool dry_run, has_target;
    bool targets_are_valid;
    struct arena arena;
    struct findings findings;

    struct buf text;    /* Of `file`. */
    struct draft draft; /* Its lines, then the overrides. */
    struct config config;
    struct map changes; /* Key -> its value in the new file. */
    struct buf new_text;
    int32_t node_id;
    struct roles roles;

    VEC(struct import_dir) dirs;
    const char *cluster_id;
    bool lacks_replicas; /* That the metadata counts on, so the node must not claim a clean shutdown. */

    struct import_plan plan; /* plan.image NULL: there is none. */
    const char *plan_file;   /* That was written. */

    int64_t replica_count, bytes; /* To carry. */
    int64_t cloned_bytes, copied_bytes, kept_bytes;
    int64_t progress_ms;
};

/* ---- import.c ---- */

int import_run(struct import *import); /* `direction` and `args` are set. Returns the exit status. */
void import_free(struct import *import);

/* ---- import_config.c ---- */

bool import_config_read(struct import *import); /* false: nothing else can be checked. */
/* A path of Kafka's configs as an absolute one. NULL, and a refusal: it is not found. */
const char *import_config_find(struct import *import, const char *key, struct str path);
void import_config_change_directories(struct import *import); /* In `changes`. */
void import_config_convert(struct import *import);            /* Makes and checks `new_text`. */

/* ---- import_source.c ---- */

bool import_source_open(struct import *import); /* false: nothing else can be checked. */
bool import_source_check_lock(struct import *import, const struct import_dir *dir); /* No process has it. */
void import_source_survey(struct import *import);
bool import_source_is_unchanged(struct import *import); /* Since the survey. */

/* ---- import_formats.c ---- */

/* What is carried of a file. */
struct import_part {
    const char *name; /* Of the copy; NULL: there is none. */
    int64_t from;     /* The copy begins with this byte. */
};

/* `name` is relative to dir->source. All files are checked before the first is copied. */
void import_formats_check(struct import *import, struct import_dir *dir, const char *name);
struct import_part import_formats_part(struct import *import, const struct import_dir *dir, const char *name);

/* ---- import_choice.c ---- */

void import_choice_read_kafka(struct import *import, const char *dir, struct findings *findings,
                              struct import_plan *own);
struct voters_record *import_choice_static_voters(struct import *import); /* controller.quorum.voters */
void import_choice_make(struct import *import); /* Sets `plan`. Without --to it is this node's own. */
bool import_choice_save(struct import *import); /* Writes the plan file. */

/* ---- import_target.c ---- */

/* The absolute path without links that `path` has, or would have once it is created. */
const char *import_resolve(struct arena *arena, const char *path);
/* Adds a refusal if writing to `path` would change Kafka's directories. */
bool import_target_is_outside(struct import *import, const char *path);
void import_target_place(struct import *import); /* Sets and checks each `target`. */
void import_target_check_space(struct import *import);
bool import_target_write(struct import *import);
bool import_target_was_started_on(struct import *import, const char *dir);
bool import_target_complete(struct import *import);
/* Adds "cannot VERB PATH: errno" and returns false. */
bool import_failed(struct import *import, const char *verb, const char *path);

/* ---- import_walk.c ---- */

enum import_entry {
    ENTRY_PARTITION, /* Its files follow. */
    ENTRY_FILE,
    ENTRY_LEFT, /* Not carried, though it may be of value. */
};

/* `name` is relative to dir->source. false ends the walk. */
typedef bool import_visitor(struct import *import, struct import_dir *dir, enum import_entry kind,
                            const char *name, const struct stat *found);
bool import_walk(struct import *import, struct import_dir *dir, import_visitor *visit);
bool import_is_partition(const char *name);
bool import_is_checkpoint(const char *name);

/* ---- import_copy.c ---- */

/* An earlier run has copied the file, and it has not changed since. */
bool import_copy_is_done(const char *target, const struct stat *source);
/* Can `file` be cloned into the existing directory `dir`? Leaves no trace. */
bool import_copy_can_clone(const char *file, const char *dir);
bool import_progress_is_due(struct import *import); /* It erases the last progress line then. */
bool import_copy_dir(struct import *import, struct import_dir *dir);
/* Removes the directory's entries for which `goes` is true. It may be missing. */
bool import_remove_entries(struct import *import, const char *dir,
                           bool (*goes)(const void *context, const char *name), const void *context);

/* ---- import_report.c ---- */

void import_report(const struct import *import);
struct table;
void import_report_put_list(struct table *table, const finding_list *list);
void import_report_print_list(FILE *to, const char *prefix, const finding_list *list);

#endif
