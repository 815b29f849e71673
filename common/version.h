/*
 * version.h - Cairn's own version and Kafka's. Everything that shows one takes it from here.
 */
#ifndef COMMON_VERSION_H
#define COMMON_VERSION_H

#include <stddef.h> /* ISO C wants a declaration in a header that is compiled alone. */

#define CAIRN_VERSION "0.9.0"
#define KAFKA_RELEASE "4.3.0" /* Whose behavior Cairn follows. */

#endif
