/*
 * crc32c_append.h - the CRC-32C of bytes from the CRCs of their parts, which isa-l does not offer.
 */
#ifndef COMMON_CRC32C_APPEND_H
#define COMMON_CRC32C_APPEND_H

#include <stddef.h>
#include <stdint.h>

/* The same as crc32c(crc, data, size), where `data_crc` is crc32c(0, data, size). */
uint32_t crc32c_append(uint32_t crc, uint32_t data_crc, size_t size);

#endif
