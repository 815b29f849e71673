"""Test helpers for the encryption keys of the backup."""
import base64

FIRST, SECOND = (base64.b64encode(bytes([number]) * 32).decode() for number in (1, 2))
KEY, OLD_KEYS = "remote.backup.encryption.key", "remote.backup.encryption.old.keys"
