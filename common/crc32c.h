/*
 * crc32c.h - the checksum of record batches (Castagnoli), by isa-l.
 */
#ifndef COMMON_CRC32C_H
#define COMMON_CRC32C_H

#include <stddef.h>
#include <stdint.h>

uint32_t crc32c(uint32_t crc, const void *data, size_t size);       /* Start with 0. */
uint32_t crc32_legacy(uint32_t crc, const void *data, size_t size); /* Of Parquet, and Kafka before 0.11. */

/* ---- crc32c_append.c ---- */

/* The same as crc32c(crc, data, size), where `data_crc` is crc32c(0, data, size). */
uint32_t crc32c_append(uint32_t crc, uint32_t data_crc, size_t size);

#endif
