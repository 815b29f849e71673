"""Runs every command block of docs/applications/queues.md and tables.md as written, in the page's order, on `cairn dev`.

The tests add what the pages take for granted: the topic `orders`, and the workers of the share groups. A mock
stands for Kafka Connect; tests/interop/test_debezium.py runs the real one with the same configs.
"""
import contextlib
import http.server
import json
import re
import shlex
import threading
from types import SimpleNamespace

import pytest

from support.checkout_shell import READERS, checkout_shell, install_duckdb, pages
from support.cluster import wait_for
from support.share_client import ShareConsumer

QUEUES, TABLES = "docs/applications/queues.md", "docs/applications/tables.md"
CONNECT_PORT = 8083
CITIES = ["Oslo", "Ghent", "Oslo"]


class Page:
    """Hands out the blocks of a page in their order."""

    def __init__(self, path, shell):
        self.blocks, self.shell = pages.blocks(path), shell

    def take(self, heading, language):
        block = self.blocks.pop(0)
        assert block.heading.startswith(heading) and block.language == language, block
        return block.text

    def run(self, heading):
        """The status is that of the first command that fails."""
        return self.shell.run(f"(set -e\n{self.take(heading, 'sh')})")


@pytest.fixture
def shell(tmp_path, dev_loops):
    with checkout_shell(tmp_path, no_proxy="*") as shell:
        shell.run("PATH=$PWD/build:$PATH; mkdir ~/work; cd ~/work")
        shell.run("cairn dev --nodes 1 --detach")
        shell.run("export CAIRN_BOOTSTRAP=127.0.0.1:9092")
        yield shell


def wait_for_output(shell, command, pattern):
    wait_for(lambda: re.search(pattern, shell.attempt(command)[1], re.M), f"{pattern} from {command}")


def worker(shell, group, topic):
    node = SimpleNamespace(host=shell.host, port=9092, process=shell.process)
    return contextlib.closing(ShareConsumer(SimpleNamespace(nodes={1: node}), topic, group=group))


def test_queues(shell):
    page = Page(QUEUES, shell)
    shell.run("cairn topic create jobs --partitions 1 && cairn topic create orders --partitions 1")
    page.run("Queues")
    page.run("Slow jobs")
    page.run("Delays")
    shell.run("echo next-week | cairn produce jobs --timestamp +6d && echo now | cairn produce jobs")

    with worker(shell, "reminders", "jobs") as reminders:
        assert reminders.acquire(1) == [2]
        wait_for_output(shell, "cairn group describe reminders", "WAITING")
        assert "WAITING" in page.run("Watching a queue")

    page.run("Dead-letter topics")
    shell.run("cairn config set --group workers share.auto.offset.reset=earliest && echo A-1 | cairn produce orders")
    with worker(shell, "workers", "orders") as workers:
        workers.reject(1)
        wait_for_output(shell, "cairn consume dlq.orders --until-end", "^A-1$")

    page.run("Sending records back")
    assert shell.run("cairn consume orders --until-end") == "A-1\nA-1\n"

    for level in 1, 2:
        page.run("Going back")
        wait_for_output(shell, "cairn kafka-features describe", rf"share\.version\s.*FinalizedVersionLevel: {level}")
    assert not page.blocks


@contextlib.contextmanager
def connect_mock(host):
    """Yields the connectors' configs by their paths."""
    configs = {}

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_PUT(self):
            configs[self.path] = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
            self.send_response(201)
            self.end_headers()

    with http.server.HTTPServer((host, CONNECT_PORT), Handler) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield configs
        finally:
            server.shutdown()


def begin_table(shell):
    """Follows the page up to its query, which it returns too."""
    schema = json.dumps({"type": "record", "name": "Order", "fields": [{"name": "city", "type": "string"}]})
    records = shlex.join(json.dumps({"city": city}) for city in CITIES)
    shell.run("cairn topic create orders --config iceberg.commit.interval.ms=100")
    shell.run(f"echo '{schema}' > order.avsc && cairn schema register orders-value order.avsc")
    shell.run(f"printf '%s\\n' {records} | cairn produce orders --value-subject orders-value")

    page = Page(TABLES, shell)
    page.run("SQL on topics")
    wait_for_output(shell, "cairn table describe orders", r"^\s*city\s")
    return page, page.take("SQL on topics", "sql")


def test_tables(shell):
    page, query = begin_table(shell)
    assert query.splitlines()[0] in shell.run("cairn table describe orders")
    assert page.take("Setting up", "properties").startswith("iceberg.url=")
    page.run("Upserts")

    with connect_mock(shell.host) as configs:
        page.run("Debezium")
    captured = configs["/connectors/shop/config"]["topic.prefix"] + ".public.customers"

    wait_for_output(shell, "cairn table list", re.escape(captured))
    assert {"orders", "accounts", captured} <= set(page.run("Watching a table").split())

    deadline = re.search(r"# erasure: (.*)", page.blocks[0].text)[1]
    assert deadline in page.run("Erasure")

    page.run("Dropping a table")
    wait_for(lambda: shell.run("find cairn-dev/tables -path '*/orders/*' -type f") == "", "the files to go")
    assert not page.blocks


@pytest.mark.skipif(not (READERS / "done").exists(), reason="needs the downloads of `make interop`, which .ci/run has")
def test_the_query_of_the_tables_page(shell):
    install_duckdb(shell)
    _, query = begin_table(shell)

    program = "import duckdb, sys; print(sorted(duckdb.execute(sys.argv[1]).fetchall()))"
    wait_for_output(shell, shlex.join(["python3", "-c", program, query]), re.escape("[('Ghent', 1), ('Oslo', 2)]"))
