/*
 * openssl_memory.h - OpenSSL allocates through common/mem.h.
 *
 * WHY. Most of its functions do not tell a lack of memory from any other failure. The process then ends with
 * the usual message, instead of failing an assertion or calling a good signature invalid.
 */
#ifndef BROKER_MAIN_OPENSSL_MEMORY_H
#define BROKER_MAIN_OPENSSL_MEMORY_H

void openssl_memory_install(void); /* Before OpenSSL's first allocation. */

#endif
