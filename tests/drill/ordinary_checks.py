"""What must hold after ordinary events. Each check raises Finding, or NotYet to be repeated. None changes the cluster."""
import functools
import http.client
import json
import pathlib
import re
import subprocess

import yaml
from operator_cluster import NotYet, expect
from operator_history import require
from support import metrics
from support.cluster import ADMIN_PORT, CAIRN, GUARD_S, ROOT

# A restart resets the counters, so the logs are searched too.
FALSE_ALARMS = re.compile("UNCLEAN leader election|set aside records that the partition has lost|lacks committed records")


def succeeds(cluster, line):
    done = cluster.run(line)
    require(done.returncode >= 0, "`cairn %s` has crashed with signal %d" % (line, -done.returncode))
    expect(done.returncode == 0, "`cairn %s` fails: %s%s" % (line, done.stdout, done.stderr))
    return done.stdout


@functools.cache
def critical_alerts():
    groups = yaml.safe_load(pathlib.Path(ROOT, "deploy/alerts.yml").read_text())["groups"]
    return [rule for group in groups for rule in group["rules"] if rule.get("labels", {}).get("severity") == "critical"]


def is_met(rule, samples):
    """Each critical alert compares its first metric with 0, or with a value that is 0 in a new cluster."""
    name, selector = re.search(r"(\w+)\{(.*?)\}", rule["expr"]).groups()
    labels = {label: value for label, value in metrics.LABEL.findall(selector) if label != "job"}
    value = metrics.total(samples, name, **labels)
    return value < 0 if "< 0" in rule["expr"] else value > 0


def scrape(node):
    connection = http.client.HTTPConnection(node.host, ADMIN_PORT, timeout=GUARD_S)
    try:
        connection.request("GET", "/metrics")
        response = connection.getresponse()
        expect(response.status == 200, "%s responds to /metrics with status %d" % (node, response.status))
        return metrics.parse(response.read().decode())
    except (OSError, http.client.HTTPException) as error:
        raise NotYet("%s serves no metrics: %s" % (node, error)) from None
    finally:
        connection.close()


def check_alerts(cluster):
    """The condition of an alert that fires at once may never be seen. Any other has to end."""
    for node in cluster.running():
        samples = scrape(node)
        for rule in critical_alerts():
            check = expect if "for" in rule else require
            check(not is_met(rule, samples), "%s meets the condition of %s" % (node, rule["alert"]))


def check_files(node):
    require(not node.stray_files(), "%s has written outside its directories: %s" % (node, node.stray_files()))
    check_nothing_lost(node)


def check_nothing_lost(node):
    alarms = [line for line in (node.directory / "log").read_text(errors="replace").splitlines() if FALSE_ALARMS.search(line)]
    require(not alarms, "%s has logged: %s" % (node, alarms[:3]))

    done = subprocess.run([CAIRN, "set-aside", "list", node.data, "-o", "json"], capture_output=True, text=True, check=False)
    require(done.returncode == 0, "`cairn set-aside list` fails on %s: %s" % (node, done.stderr))

    # A leader that is killed can have records that were never acknowledged.
    aside = [row for row in json.loads(done.stdout) if row["state"] != "uncommitted"]
    require(not aside, "%s has set records aside: %s" % (node, aside))


def tables(cluster, name):
    return [table for table in json.loads(succeeds(cluster, "table list -o json")) if table["table"] == name]


def check_table(cluster, name, rows_min):
    """The topic still has its first table, which has caught up. Returns the number of its rows."""
    found = tables(cluster, name)
    require(len(found) <= 1, "%s has got a new table: %s" % (name, found))
    expect(found, "%s has no table" % name)

    table = json.loads(succeeds(cluster, "table describe %s -o json" % name))[0]
    require(not table["gaps"], "the table has a gap: %s" % table)
    expect(table["status"] == "active" and not table["problem"], "the table is not written: %s" % table)
    expect(table["rows"] >= rows_min, "the table has fewer than %d rows: %s" % (rows_min, table))
    return table["rows"]


def check_dropped(cluster, name):
    """Its files may stay for remote.move.delete.delay.ms, which by default outlasts the drill."""
    left = [table for table in tables(cluster, name) if cluster.has_short_delay or table["status"] != "dropping"]
    expect(not left, "the table is not dropped: %s" % left)
