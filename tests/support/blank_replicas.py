"""Test helpers for missing log directories."""
import pathlib
import shutil

from support.cluster import wait_for

SERVING = "The broker has been unfenced"


def start(*nodes):
    for node in nodes:
        served = node.log().count(SERVING)
        node.start()
        wait_for(lambda node=node, served=served: node.log().count(SERVING) > served, "the broker to serve")


def hide(path):
    pathlib.Path(path).rename(f"{path}.true")


def put_back(path):
    shutil.rmtree(path, ignore_errors=True)
    pathlib.Path(f"{path}.true").rename(path)
