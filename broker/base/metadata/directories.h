/*
 * directories.h - which log directory holds each replica (KIP-858), and the directories that brokers had.
 *
 * WHY. A volume may be missing, swapped or rolled back, and a partition's directory may be removed. The
 * broker then has an empty or outdated log and cannot know it. So the metadata knows a replica by its
 * directory. A replica anywhere else is BLANK: it may follow, but it does not lead, and is neither in sync
 * nor eligible.
 *
 * NUMBERS. The controller numbers the directories of each broker id, and remembers all of them. A partition
 * names a directory by that number. While the exact one is not known, it names a range of numbers.
 *
 * STAMPS. A broker keeps raising a stamp in each directory (storage/dir_stamp.h), and reports it once it is
 * durable. A directory that shows a lower stamp than was recorded has gone back in time. It gets a new
 * number, so it is another directory, and the true one is still recognized when it returns.
 *
 * The states of a replica, as controller/directories.c changes them:
 *
 *   unrecorded --its log is durable--> recorded
 *   unrecorded --the broker lacks one of its directories--> presumed to be in any that it had
 *   presumed --all of those are back, and its log is found or begun, and is durable--> recorded
 *   recorded or presumed --the broker lacks it--> blank, recorded --it returns--> recorded
 *   recorded, blank or not --its files were moved (replica/arrivals.h)--> recorded in the new directory
 *   blank, recorded --there is a leader to copy from--> blank, unrecorded --its new log is durable--> filling
 *   filling --it joins the ISR--> recorded
 *   blank --an operator elects it--> unrecorded
 *
 * STORED as RESOURCE_DIRECTORIES: the name is the broker's id, a key is a number, its value "UUID STAMP".
 *
 * PURE. All of it needs CAIRN_NODE_CHECKS.
 */
#ifndef BROKER_METADATA_DIRECTORIES_H
#define BROKER_METADATA_DIRECTORIES_H

#include "broker/base/metadata/levels.h"

/* A broker's first stamp after a registration is at least its epoch, shifted by this. */
enum { STAMP_EPOCH_SHIFT = 24 };

struct known_directory {
    uint16_t number; /* 0: there is no such directory. */
    struct uuid id;
    int64_t stamp; /* 0: the broker has not confirmed that the directory has this number. */
};

extern const struct fields directory_fields;

struct known_directory image_directory(const struct image *image, int32_t broker_id, uint16_t number);
/* All that the broker has or had, in no order. `*at` is 0 at first. */
bool image_next_directory(const struct image *image, int32_t broker_id, size_t *at,
                          struct known_directory *directory);
/* 0: the broker is not registered with it. `broker` may be NULL. */
uint16_t broker_directory_number(const struct meta_broker *broker, struct uuid id);

struct replica_directory replica_directory_of(const struct meta_partition *partition, int32_t broker_id);
void replica_directory_set(struct meta_partition *partition, int32_t broker_id,
                           struct replica_directory directory);

static inline bool directory_is_recorded(struct replica_directory directory)
{
    return directory.first != 0;
}

static inline bool directory_may_be(struct replica_directory directory, uint16_t number)
{
    return number != 0 && directory.first <= number && number <= directory.last;
}

/* The smallest range with both. `range` may be unrecorded. */
struct replica_directory directory_widen(struct replica_directory range, uint16_t number);

/* Whether it may join the ISR once it has caught up. A blank replica has to have its directory recorded. */
bool replica_may_join(const struct image *image, const struct meta_partition *partition, int32_t broker_id);

#endif
