"""The varints and the checksum of Kafka's formats."""
from kafka.record.util import calc_crc32c


def uvarint(number):
    return bytes([number]) if number < 128 else bytes([number & 127 | 128]) + uvarint(number >> 7)


def varint(number):
    """A signed one, as in records."""
    return uvarint(number << 1 ^ number >> 63)


def crc32c(data):
    return calc_crc32c(bytes(data))
