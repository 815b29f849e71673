// Records as CSV (RFC 4180) that a spreadsheet opens without running or changing anything in them.
import { base64Of } from "./exact.js";

/** Without the byte order mark, Excel reads the file in the system's code page. */
export const CSV_HEAD = "\ufeffpartition,offset,timestamp,key,value,headers,key_format,value_format\r\n";

/** Excel's cells hold 32,767 characters. It reads the rest of a longer one as new cells, in which a formula would run. */
export const CELL_LENGTH_MAX = 32767;

/** Some spreadsheets skip spaces before a formula, and some take the full-width signs too. */
const FORMULA = /^([\t\r\n]|\s*[=+\-@＝＋－＠])/;
/** Where the list separator is a semicolon, Excel ignores the quotes, and begins a cell after each of these. */
const INNER_FORMULA = /[;\r\n](?=(?:[^\S\r\n]|")*[=+\-@＝＋－＠])/g;
/** As a number, it would lose its leading zeros or its digits after the 15th. */
const LOSSY_NUMBER = /^(0\d+|\d{16,})$/;
const CONTROL = /[^\P{Cc}\t\r\n]/u;

/** @param {string} text An apostrophe goes before whatever a spreadsheet would not keep as text. */
function guarded(text) {
    const inner = text.replace(INNER_FORMULA, "$&'");
    return FORMULA.test(text) || LOSSY_NUMBER.test(text) ? `'${inner}` : inner;
}

/** @param {string} text */
function cellOf(text) {
    const whole = guarded(text.slice(0, CELL_LENGTH_MAX + 1));
    const isCut = whole.length > CELL_LENGTH_MAX;
    const kept = isCut ? whole.slice(0, CELL_LENGTH_MAX).replace(/[\ud800-\udbff]$/, "") : whole;
    return { text: kept && `"${kept.replaceAll('"', '""')}"`, isCut };
}

/**
 * @param {Record<string, string | null>} record It is the parsed line of `cairn consume -o json`.
 * @param {"key" | "value"} name
 * @param {Api.DecodedField | undefined} decoded
 * @returns {[string, string]} These are the cell's text and its format.
 */
function contentOf(record, name, decoded) {
    const text = record[name];
    if (decoded?.json !== undefined) {
        return [decoded.json, "decoded"];
    }
    if (text === null) {
        return ["", "null"];
    }
    if (text === undefined) {
        return [String(record[`${name}_base64`]), "base64"];
    }
    return CONTROL.test(text) ? [base64Of(text), "base64"] : [text, "text"];
}

/** @param {number} ms A record without a timestamp has -1. */
function timeOf(ms) {
    const date = new Date(ms);
    if (ms < 0) {
        return "";
    }
    return Number.isNaN(date.getTime()) ? String(ms) : date.toISOString();
}

/**
 * @param {string} line It is what `cairn consume -o json` prints.
 * @param {{decodedKey?: Api.DecodedField, decodedValue?: Api.DecodedField}} decoded
 * @returns {{text: string, isCut: boolean}}
 */
export function csvRow(line, { decodedKey, decodedValue }) {
    const record = JSON.parse(line);
    const [, offset] = /"offset":(\d+)/.exec(line) ?? []; // JSON.parse() rounds it above 2^53.
    const [key, keyFormat] = contentOf(record, "key", decodedKey);
    const [value, valueFormat] = contentOf(record, "value", decodedValue);
    const headers = record.headers.length ? JSON.stringify(record.headers) : "";

    const cells = [key, value, headers].map(cellOf);
    const formats = [keyFormat, valueFormat].map((format, index) => cells[index].isCut ? `${format} (cut)` : format);
    const row = [record.partition, offset, timeOf(record.timestamp), ...cells.map(cell => cell.text), ...formats];
    return { text: `${row.join(",")}\r\n`, isCut: cells.some(cell => cell.isCut) };
}
