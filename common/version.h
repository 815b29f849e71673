/*
 * version.h - Cairn's own version and Kafka's. Everything that shows one takes it from here.
 */
#ifndef COMMON_VERSION_H
#define COMMON_VERSION_H

#include <stddef.h> /* ISO C wants a declaration in a header that is compiled alone. */

#define CAIRN_VERSION "1.3.0"
#define KAFKA_RELEASE "4.4.0" /* Whose behavior Cairn follows. */
#define CAIRN_DATA_FORMAT 1   /* The version of the files in log.dirs that this release reads and writes. */

/*
 * The commit that this binary was built from, or "unknown": letters, digits and ".+_-" only. It differs
 * between builds of the same sources, so keep it out of everything that the simulator hashes.
 */
const char *cairn_commit(void);

#endif
