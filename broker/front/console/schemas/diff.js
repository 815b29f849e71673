// The lines that two texts have in common, and those that only one of them has.
import { h } from "../lib/dom.js";
import { plural } from "../lib/format.js";

/** @typedef {{mark: " " | "-" | "+", text: string}} DiffLine */

/** With more pairs of lines between the first and the last change, all of those lines count as changed. */
const PAIRS_MAX = 4000000;
const CONTEXT_LINES = 8;
const SHOWN_MAX = 5000;

/**
 * Returns the length of the longest common subsequence of the lines from `i` and from `j` on.
 * @param {string[]} before
 * @param {string[]} after
 * @returns {(i: number, j: number) => number}
 */
function commonLengths(before, after) {
    const width = after.length + 1;
    if (before.length * after.length > PAIRS_MAX) {
        return () => 0;
    }

    const lengths = new Uint16Array((before.length + 1) * width);
    for (let i = before.length - 1; i >= 0; i--) {
        for (let j = after.length - 1; j >= 0; j--) {
            const at = i * width + j;
            lengths[at] = before[i] === after[j] ? lengths[at + width + 1] + 1 : Math.max(lengths[at + width], lengths[at + 1]);
        }
    }
    return (i, j) => lengths[i * width + j];
}

/**
 * A comma at the end does not count, because a line gains one when another is added after it.
 * @param {string[]} oldLines
 * @param {string[]} newLines
 */
export function diffLines(oldLines, newLines) {
    const [before, after] = [oldLines, newLines].map(lines => lines.map(line => line.replace(/,$/, "")));
    const shorter = Math.min(before.length, after.length);
    let head = 0;
    let tail = 0;
    while (head < shorter && before[head] === after[head]) {
        head++;
    }
    while (head + tail < shorter && before.at(-1 - tail) === after.at(-1 - tail)) {
        tail++;
    }

    const [oldEnd, newEnd] = [before.length - tail, after.length - tail];
    const common = commonLengths(before.slice(head, oldEnd), after.slice(head, newEnd));
    /** @type {DiffLine[]} */
    const lines = [];
    for (let i = 0, j = 0; i < before.length || j < after.length;) {
        const isInTail = i >= oldEnd && j >= newEnd;
        if (isInTail || (i < oldEnd && j < newEnd && before[i] === after[j])) {
            lines.push({ mark: " ", text: newLines[j++] });
            i++;
        } else if (j >= newEnd || (i < oldEnd && common(i + 1 - head, j - head) >= common(i - head, j + 1 - head))) {
            lines.push({ mark: "-", text: oldLines[i++] });
        } else {
            lines.push({ mark: "+", text: newLines[j++] });
        }
    }
    return lines;
}

/** @param {DiffLine[]} lines Long runs of unchanged lines are left out. */
export function diffView(lines) {
    const tags = { " ": "span", "-": "del", "+": "ins" };
    const rows = [];
    let skipped = 0;
    for (const [index, { mark, text }] of lines.entries()) {
        const near = lines.slice(Math.max(0, index - CONTEXT_LINES), index + CONTEXT_LINES + 1);
        if (rows.length >= SHOWN_MAX || near.every(line => line.mark === " ")) {
            skipped++;
            continue;
        }

        if (skipped) {
            rows.push(h("span.muted", null, `  … ${plural(skipped, "unchanged line")}`));
        }
        skipped = 0;
        rows.push(h(tags[mark], null, `${mark} ${text}`));
    }
    return h("div.schema.diff.mono", { tabindex: 0, role: "group", "aria-label": "Changes" },
        rows, skipped > 0 && h("span.muted", null, `  … ${plural(skipped, "more line")}`));
}
