"""Test helpers for waiting for a status of the backup."""
import time

from support.backup_status import status_of
from support.cluster import wait_for


def wait_for_status(cluster, key="point_ms"):
    """Until that time of the status is after the present. Returns the restore point."""
    now_ms = time.time() * 1000
    return wait_for(lambda: ((status := status_of(cluster))[key] or 0) > now_ms and status, "a later status")["point_ms"]
