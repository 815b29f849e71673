/* disk_cache.h - how changes get from the page cache to the platter, or are lost; for disk.c. */
#ifndef TESTS_SIM_DISK_CACHE_H
#define TESTS_SIM_DISK_CACHE_H

#include "tests/sim/disk.h"

struct world;

void inode_write(struct inode *inode, int64_t pos, const void *data, size_t size);
void inode_truncate(struct inode *inode, int64_t size);
void names_change(struct map *names, struct str from, struct str to, struct inode *inode);

void inode_sync(struct inode *inode);
void inode_fail_sync(struct inode *inode);
void inode_settle_names(struct inode *dir, size_t count); /* So many changes stay, and the others are lost. */

/* For a directory and all below it. A failure hits any of the files that have changes. */
void inode_sync_all(struct inode *inode);
void inode_fail_sync_all(struct inode *inode, struct world *world);

#endif
