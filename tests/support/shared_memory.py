"""The files in /dev/shm that killed brokers leave until the machine reboots."""
import os
import pathlib
import re


def log_end_table(log_dir):
    properties = pathlib.Path(log_dir, "meta.properties").read_text(errors="replace")
    found = re.search(r"^directory.id=([\w-]+)", properties, re.MULTILINE)
    return found and pathlib.Path(f"/dev/shm/cairn-{os.geteuid()}-{found[1]}")


def remove_log_end_tables(cluster_dir):
    for properties in pathlib.Path(cluster_dir).glob("*/*/meta.properties"):
        table = properties.is_file() and log_end_table(properties.parent)
        if table:
            table.unlink(missing_ok=True)
