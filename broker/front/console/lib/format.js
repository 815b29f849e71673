// Numbers, sizes, times and untrusted text as people read them.

/** @typedef {number | null | undefined} Maybe A number that may be unknown. */

export const UNKNOWN = "–";
const INVISIBLE = /[^\P{Cc}\n\t]|[\p{Bidi_Control}\u2028\u2029\u200b\ufeff]/gu;
const WHOLE = new Intl.NumberFormat("en", { maximumFractionDigits: 0 });

/**
 * Spells out the characters that would hide or reorder the text around them.
 * @param {string} text
 */
export function printable(text) {
    return text.replace(INVISIBLE, character => `\\u${character.charCodeAt(0).toString(16).padStart(4, "0")}`);
}

/** @param {Maybe} value */
export function whole(value) {
    return typeof value === "number" ? WHOLE.format(value) : UNKNOWN;
}

/**
 * @param {number} count
 * @param {string} noun
 */
export function plural(count, noun) {
    return `${whole(count)} ${noun}${count === 1 ? "" : "s"}`;
}

/** @param {number} value */
function rounded(value) {
    return String(Number(value.toFixed(value < 1 ? 2 : value < 100 ? 1 : 0)));
}

/**
 * @param {Maybe} value
 * @param {number} base
 * @param {string[]} units
 */
function scaled(value, base, units) {
    if (typeof value !== "number") {
        return UNKNOWN;
    }
    let power = 0;
    while (power < units.length - 1 && Number(rounded(value / base ** power)) >= base) {
        power++;
    }
    return rounded(value / base ** power) + units[power];
}

/** @param {Maybe} value */
export function compact(value) {
    return scaled(value, 1000, ["", "k", "M", "G", "T"]);
}

/** @param {Maybe} value */
export function bytes(value) {
    return scaled(value && Math.round(value), 1024, [" B", " KiB", " MiB", " GiB", " TiB", " PiB"]);
}

/** @param {Maybe} value */
export function byteRate(value) {
    return typeof value === "number" ? `${bytes(value)}/s` : UNKNOWN;
}

/** @param {Maybe} value */
export function rate(value) {
    return typeof value === "number" ? `${compact(value)}/s` : UNKNOWN;
}

/** @param {Maybe} ms */
export function duration(ms) {
    if (typeof ms !== "number") {
        return UNKNOWN;
    }
    /** @type {[number, string, number][]} Each with its size, and how many of it make the next one. */
    const units = [[1, "ms", 1000], [1000, "s", 60], [60000, "min", 60], [3600000, "h", 24]];
    const [size, unit] = units.find(([each, , limit]) => Number(rounded(ms / each)) < limit) ?? [86400000, "d"];
    return `${rounded(Math.max(0, ms) / size)} ${unit}`;
}

/** @param {Maybe} value */
export function seconds(value) {
    return value === 0 ? "0 s" : duration(value && value * 1000);
}

/**
 * @param {number} value
 * @param {number} width
 */
function padded(value, width = 2) {
    return String(value).padStart(width, "0");
}

/** @param {number} ms Since 1970. */
export function clock(ms) {
    const date = new Date(ms);
    return [date.getHours(), date.getMinutes(), date.getSeconds()].map(part => padded(part)).join(":");
}

/** @param {Maybe} ms Since 1970; shown in the browser's time zone. */
export function dateTime(ms) {
    if (typeof ms !== "number" || ms < 0) {
        return UNKNOWN;
    }
    const date = new Date(ms);
    if (Number.isNaN(date.getTime())) {
        return String(ms);
    }
    return `${date.getFullYear()}-${padded(date.getMonth() + 1)}-${padded(date.getDate())} ${clock(ms)}`;
}

/** @param {Maybe} ms */
export function exactTime(ms) {
    const text = dateTime(ms);
    return ms && text.includes(":") ? `${text}.${padded(ms % 1000, 3)}` : text;
}

/**
 * The time of day, or the date too if it is not today's.
 * @param {number} ms
 */
export function recentTime(ms) {
    return new Date(ms).toDateString() === new Date().toDateString() ? clock(ms) : dateTime(ms);
}

/**
 * "DYNAMIC_TOPIC_CONFIG" becomes "Dynamic topic config".
 * @param {string} name
 */
export function sentence(name) {
    const words = name.toLowerCase().replace(/[_-]/g, " ");
    return words.charAt(0).toUpperCase() + words.slice(1);
}

/**
 * @template T
 * @param {T[]} items
 * @param {(item: T) => Maybe} valueOf
 * @returns {number | null} null if there are items and none has a value.
 */
export function sum(items, valueOf) {
    const known = items.map(valueOf).filter(value => typeof value === "number");
    return known.length || !items.length ? known.reduce((total, value) => total + value, 0) : null;
}

/** @param {string} word For a POSIX shell. */
export function shellQuoted(word) {
    return /^[\w.:,/=@-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`;
}
