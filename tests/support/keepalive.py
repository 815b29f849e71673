"""Test helpers for the kernel's table of connections."""
import socket
import struct


def spell(host, port):
    return "%08X:%04X" % (struct.unpack("=I", socket.inet_aton(host))[0], port)
