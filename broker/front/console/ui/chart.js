// A line chart over time. Its legend shows the latest values, or those under the pointer.
import { h } from "../lib/dom.js";
import { clock, recentTime } from "../lib/format.js";
import { redraw } from "../lib/redraw.js";
import { viewState } from "../lib/watch.js";

/** @import { Maybe } from "../lib/format.js" */
/** @typedef {{label: string, values: Maybe[]}} Series */
/**
 * @typedef {object} Chart
 * @property {string} title
 * @property {number[]} times
 * @property {Series[]} series
 * @property {(value: Maybe) => string} format
 * @property {number} [base] 1024 for bytes.
 * @property {boolean[]} [incomplete] For each time: its values lack the share of some broker.
 * @property {number[]} [range] The times at its left and right edge. Default: the first and the last.
 */

/**
 * A round number at or above `most`, whose half is round too.
 * @param {number} most
 * @param {number} base 1024 for bytes.
 */
function axisTop(most, base) {
    const unit = base ** Math.max(0, Math.floor(Math.log(most) / Math.log(base)));
    const power = 10 ** Math.floor(Math.log10(most / unit));
    const top = ([1, 2, 3, 4, 6, 8].find(step => step * power * unit >= most) ?? 10) * power;
    return Math.min(top, base) * unit;
}

/**
 * The runs of known values, as points in a box of 100 by 100.
 * @param {Maybe[]} values
 * @param {number[]} xs
 * @param {number} top
 */
function runsOf(values, xs, top) {
    /** @type {[string, string][][]} */
    const runs = [[]];
    values.forEach((value, index) => {
        if (typeof value === "number") {
            runs[runs.length - 1].push([xs[index].toFixed(2), (100 - 100 * value / top).toFixed(2)]);
        } else {
            runs.push([]);
        }
    });
    return runs.filter(run => run.length);
}

/**
 * A path that shades the interval before each marked point.
 * @param {boolean[]} marks
 * @param {number[]} xs
 */
function shadeOf(marks, xs) {
    return xs.map((x, index) => marks[index] && index > 0 ? `M${xs[index - 1].toFixed(2)} 0H${x.toFixed(2)}V100H${xs[index - 1].toFixed(2)}Z` : "").join("");
}

/** @param {Chart} spec */
export function chart({ title, times, series, format, base = 1000, incomplete = [], range = [times[0], times[times.length - 1]] }) {
    const pointer = viewState(`chart ${title}`, () => ({ x: /** @type {number | null} */ (null) }));
    const last = times.length - 1;
    const xs = times.map(time => 100 * (time - range[0]) / Math.max(1, range[1] - range[0]));
    const top = axisTop(Math.max(0, ...series.flatMap(line => line.values.map(value => value ?? 0))) || 2, base);
    const at = pointer.x === null ? last : Math.max(0, xs.findLastIndex(x => x <= Number(pointer.x) + 50 / xs.length));
    const point = (/** @type {PointerEvent} */ event) => {
        const box = /** @type {Element} */ (event.currentTarget).getBoundingClientRect();
        pointer.x = event.type === "pointerleave" ? null : 100 * (event.clientX - box.left) / box.width;
        redraw();
    };
    const shade = shadeOf(incomplete, xs);
    const lines = series.map((line, index) => {
        const runs = runsOf(line.values, xs, top);
        const areas = runs.map(run => `M${run[0][0]},100L${run.join("L")}V100Z`);
        return [
            index === 0 && h("path.area", { d: areas.join("") }),
            h(`path.line.series-${index}`, { d: runs.map(run => `M${run.join("L")}h0`).join("") }),
        ];
    });
    return h("section.card.chart", null,
        h("div.chart-head", null, h("h2", null, title), pointer.x !== null && last >= 0 && h("span.muted", null, clock(times[at]))),
        h("div.legend", null, series.map((line, index) =>
            h(`span.series-${index}`, null, h("span.muted", null, line.label), h("b", null, format(line.values[at])))),
        shade && h("span.incomplete", { title: "A broker's figures end with its process" }, "Lacks a broker")),
        h("div.plot", null,
            h("div.y-axis", { "aria-hidden": true }, [top, top / 2, 0].map(value => h("span", null, value ? format(value) : "0"))),
            h("svg", {
                viewBox: "0 0 100 100", preserveAspectRatio: "none", role: "img", "aria-label": `${title} over time`,
                onpointermove: point, onpointerleave: point,
            }, h("path.grid", { d: "M0 0H100M0 50H100M0 100H100" }), shade && h("path.incomplete", { d: shade }), lines,
            pointer.x !== null && last >= 0 && h("path.cursor", { d: `M${xs[at]} 0V100` })),
            h("div.x-axis", { "aria-hidden": true }, range[1] > range[0] && range.map(time => h("span", null, recentTime(time))))));
}
