/*
 * crc32c_append.c - the CRC-32C of bytes from the CRCs of their parts, which isa-l does not offer.
 */
#include "common/crc32c.h"

/* The product of two polynomials modulo Castagnoli's. The highest bit is the coefficient of x^0. */
static uint32_t multiply(uint32_t a, uint32_t b)
{
    uint32_t product = 0;
    for (; a; a <<= 1) {
        product ^= b & (0 - (a >> 31));
        b = b >> 1 ^ (0x82f63b78 & (0 - (b & 1)));
    }
    return product;
}

/* The checksum is linear, and each byte that follows multiplies it by x^8. */
uint32_t crc32c_append(uint32_t crc, uint32_t data_crc, size_t size)
{
    for (uint32_t power = 1U << (31 - 8); size > 0; size >>= 1) {
        if (size & 1)
            crc = multiply(power, crc);
        power = multiply(power, power);
    }
    return crc ^ data_crc;
}
