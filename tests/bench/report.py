"""The figures of a run as one page that needs nothing else."""
import html
import os
import time

import machine
from targets import TRIED

DEFAULT_MODE = "Cairn runs in its default mode, and syncs before it acknowledges acks=all. Kafka at its defaults does not sync."
CACHING_MODE = "Cairn runs with log.write.caching=true, and does not sync before it acknowledges."
MODE = CACHING_MODE if os.environ.get("KAFKA_LOG_WRITE_CACHING") == "true" else DEFAULT_MODE
STYLE = """
body { font: 16px/1.5 system-ui, sans-serif; max-width: 52rem; margin: 3rem auto; padding: 0 1rem; color: #1c2430; background: #fbfbf9 }
h1 { font-size: 1.8rem; margin-bottom: 0 } h2 { font-size: 1rem; margin: 2rem 0 .3rem; font-weight: 600 }
p { color: #5a6472; margin-top: .3rem } .row { display: grid; grid-template-columns: 11rem 1fr 7rem; gap: .8rem; align-items: center }
.bar { height: .7rem; border-radius: .35rem; margin: .15rem 0 } .cairn { background: #2f7d6b } .kafka { background: #c9c6bd }
.ratio { text-align: right; font-variant-numeric: tabular-nums; font-weight: 600 } .worse { color: #b4532a }
.aim { grid-column: 2 / 4; color: #2f7d6b; margin: 0 0 .6rem } .aim.missed { color: #b4532a }
small { color: #5a6472; font-variant-numeric: tabular-nums } @media (max-width: 40rem) { .row { grid-template-columns: 1fr } .ratio { text-align: left } }
"""


def number(value):
    return "{:,.0f}".format(value) if value >= 100 else "{:,.1f}".format(value) if value >= 1 else "{:.3f}".format(value)


def bars(row):
    most = max(row["cairn"], row.get("kafka", 0)) or 1
    text = ""
    for name in ("cairn", "kafka"):
        if name in row:
            text += '<div class="bar %s" style="width:%.1f%%"></div><small>%s %s</small>' % (
                name, max(0.5, 100 * row[name] / most), name.capitalize(), number(row[name]))
    return text


def ratio(row):
    if "ratio" not in row:
        return ""
    good = row["ratio"] >= 1 if row["high"] else row["ratio"] <= 1
    times = row["ratio"] if row["high"] else 1 / row["ratio"] if row["ratio"] else 0
    return '<div class="ratio%s">%s times<br><small>%.3g to %.3g</small></div>' % ("" if good else " worse", number(times), row["least"], row["most"])


def aim(row):
    if row["reached"] is None:
        return ""
    return '<small class="aim%s">%s: %s</small>' % (*(("", "reached") if row["reached"] else (" missed", "missed")), html.escape(row["aim"]))


def write_report(path, rows, pairs):
    parts = ["<!doctype html><html lang=en><meta charset=utf-8><meta name=viewport content='width=device-width'><title>Cairn, measured</title>",
             "<style>%s</style><h1>Cairn, measured</h1>" % STYLE,
             "<p>%s, %s. Each figure is the median of %d run%s; a ratio is that of runs side by side.</p>" % (
                 time.strftime("%Y-%m-%d"), html.escape(machine.describe()), pairs, "s" if pairs > 1 else ""),
             "<p>%s</p>" % MODE]
    last = None
    missed = {row["workload"] for row in rows if row["reached"] is False}
    for row in rows:
        if row["workload"] != last:
            parts.append("<h2>%s: %s</h2>" % (row["workload"], html.escape(row["about"])))
            if row["stolen %"] > 3:
                parts.append("<p class=worse>The host took %g %% of the time: measure it again.</p>" % row["stolen %"])
            if "profile" in row:
                parts.append("<p><b>What limits it.</b> %s</p>" % html.escape(row["profile"]))
            if row["workload"] in missed and row["workload"] in TRIED:
                parts.append("<p><b>What was tried.</b> %s</p>" % html.escape(TRIED[row["workload"]]))
            last = row["workload"]
        parts.append('<div class="row"><div>%s</div><div>%s</div>%s%s</div>' % (html.escape(row["figure"]), bars(row), ratio(row), aim(row)))
    with open(path, "w") as file:
        file.write("\n".join(parts) + "\n")
