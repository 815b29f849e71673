/*
 * loader_tables.h - takes the shared libraries' symbol and relocation tables out of the resident memory.
 *
 * WHY. The dynamic loader reads them once, and they stay mapped: 1 MB, most of it OpenSSL's. They are
 * unchanged pages of files, so a later dlopen() or dlsym() maps what it needs again.
 */
#ifndef BROKER_SHELL_LOADER_TABLES_H
#define BROKER_SHELL_LOADER_TABLES_H

void loader_tables_release(void);

#endif
