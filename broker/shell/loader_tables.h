/*
 * loader_tables.h - takes what only the start has needed of the shared libraries out of the resident memory.
 *
 * WHY. The dynamic loader reads their symbol and relocation tables once, and runs their constructors. Those
 * pages stay mapped: 2 MB, most of it OpenSSL's. They are unchanged pages of files, so whatever is used later
 * is mapped again.
 */
#ifndef BROKER_SHELL_LOADER_TABLES_H
#define BROKER_SHELL_LOADER_TABLES_H

void loader_tables_release(void);

#endif
