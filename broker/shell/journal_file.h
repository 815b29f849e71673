/*
 * journal_file.h - a file that is opened with FILE_JOURNAL; see common/env.h.
 *
 * Its writes bypass the page cache where the file system allows that, and are durable when they return. It
 * keeps its descriptor, because syncfs(2) reports only the write errors since a descriptor was opened.
 */
#ifndef BROKER_SHELL_JOURNAL_FILE_H
#define BROKER_SHELL_JOURNAL_FILE_H

#include "common/env.h"

NODISCARD enum err journal_file_open(const char *path, struct file **file);

#endif
