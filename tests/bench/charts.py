"""The bar charts of a run, as SVG files in build/bench/."""
import html
import pathlib

from support.cluster import ROOT

WIDTH, LEFT, RIGHT, TOP, BAR, GAP, LEGEND_STEP = 720, 150, 70, 64, 15, 12, 130
KAFKA_COLOR, CAIRN_COLORS = "#a9a59a", ("#2f7d6b", "#7cbcab")


def label(x, y, words, anchor="start", size=12):
    return f'<text x="{x:.0f}" y="{y}" text-anchor="{anchor}" font-size="{size}">{html.escape(words)}</text>'


def bar(x, y, width, color):
    return f'<rect x="{x}" y="{y}" width="{max(width, 1):.1f}" height="{BAR - 2}" fill="{color}"/>'


def write_chart(name, title, groups):
    """`groups` has each row's values by system. All bars have one linear scale."""
    systems = dict.fromkeys(system for values in groups.values() for system in values)
    colors = {system: KAFKA_COLOR if system == "Kafka" else CAIRN_COLORS[at % 2] for at, system in enumerate(systems)}
    scale = (WIDTH - LEFT - RIGHT) / max(value for values in groups.values() for value in values.values())

    parts, y = [label(LEFT, 24, title, size=15)], TOP
    for at, (system, color) in enumerate(colors.items()):
        parts += [bar(LEFT + at * LEGEND_STEP, 36, BAR, color), label(LEFT + at * LEGEND_STEP + BAR + 5, 47, system)]

    for row, values in groups.items():
        parts.append(label(LEFT - 10, y + len(values) * BAR // 2 + 3, row, "end"))
        for system, value in values.items():
            parts += [bar(LEFT, y, value * scale, colors[system]), label(LEFT + value * scale + 5, y + 11, f"{value:,.1f}")]
            y += BAR
        y += GAP

    head = (f'<svg xmlns="http://www.w3.org/2000/svg" width="{WIDTH}" height="{y}" font-family="sans-serif" fill="#1c2430">'
            f'<rect width="100%" height="100%" fill="#fbfbf9"/>')
    pathlib.Path(ROOT, "build", "bench", name + ".svg").write_text("\n".join([head, *parts, "</svg>\n"]))


def write_throughput(rows):
    groups = {row["workload"]: {system.capitalize(): row[system] for system in ("cairn", "kafka") if system in row}
              for row in rows if row["figure"] == "MB/s"}
    if groups:
        write_chart("throughput", "Throughput in MB/s", groups)
