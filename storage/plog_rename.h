/*
 * plog_rename.h - the directory of an open log gets another name.
 *
 * The log uses the new path at once. The rename is the first task of that path (plog_changes.h), so whatever
 * names a file in it waits for the rename. Files that are open stay so.
 *
 * THREAD: the log's.
 */
#ifndef STORAGE_PLOG_RENAME_H
#define STORAGE_PLOG_RENAME_H

#include "storage/plog.h"

/* The log has no pending change, and no flush or other job has its old path. Both are in one directory. */
void plog_rename(struct plog *log, const char *path);

/* If the allocated `*path` is a file in `from`, it becomes the same file in `to`. */
void path_follow_rename(char **path, const char *from, const char *to);

#endif
