#!/usr/bin/python3
"""Takes the README's picture of the console from a running cluster: tests/docs/screenshot.py build/cairn

Needs Debian's chromium and pngquant. The cluster uses the ports of `make cluster`, unless PORT names another.
"""
import contextlib
import json
import os
import pathlib
import subprocess
import sys
import tempfile
import time

PICTURE = pathlib.Path(__file__).resolve().parents[2] / "docs/console.png"
PORT = os.environ.get("PORT", "9092")
TOPICS = {"orders": (6, 48000), "payments": (3, 12500), "shipments": (3, 3100)}  # Partitions, records.
WINDOW = "1280,790"
SETTLE_S = 3  # For the group to get its assignment and commit.


def main():
    if len(sys.argv) != 2:
        sys.exit("usage: tests/docs/screenshot.py BINARY")
    binary = os.path.abspath(sys.argv[1])
    os.environ["CAIRN_BOOTSTRAP"] = "127.0.0.1:" + PORT

    def cairn(*arguments, text=None):
        return subprocess.run([binary, *map(str, arguments)], input=text, text=True, stdout=subprocess.PIPE, check=True).stdout

    with tempfile.TemporaryDirectory() as directory, contextlib.ExitStack() as cleanup:
        nodes = json.loads(cairn("dev", "--detach", "--dir", directory + "/cluster", "--port", PORT, "-o", "json"))
        cleanup.callback(cairn, "dev", "--stop", "--dir", directory + "/cluster")
        for topic, (partitions, records) in TOPICS.items():
            cairn("topic", "create", topic, "--partitions", partitions)
            cairn("produce", topic, "--key-separator", ":", text="".join("%d:%0200d\n" % (n, n) for n in range(records)))
        cairn("consume", "orders", "--group", "analytics", "--count", 40000)
        consumer = subprocess.Popen([binary, "consume", "payments", "--group", "billing"], stdout=subprocess.DEVNULL)
        cleanup.callback(consumer.wait)
        cleanup.callback(consumer.terminate)
        time.sleep(SETTLE_S)
        raw = directory + "/raw.png"
        sandbox = ["--no-sandbox"] if os.getuid() == 0 else []  # Chromium has none for root.
        subprocess.run(["chromium", "--headless", *sandbox, "--disable-gpu", "--disable-background-networking",
                        "--disable-component-update", "--hide-scrollbars", "--user-data-dir=" + directory + "/browser",
                        "--window-size=" + WINDOW, "--virtual-time-budget=5000", "--screenshot=" + raw, nodes[0]["console"]],
                       check=True, timeout=300)
        subprocess.run(["pngquant", "--force", "--strip", "--output", PICTURE, "64", raw], check=True)


if __name__ == "__main__":
    main()
