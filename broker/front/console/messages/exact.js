// Reads one record with all of its bytes, and writes such a record again.
import { ApiError, asApiError, call } from "../lib/api.js";

/** @typedef {{base64: string} | null} Bytes */
/** @typedef {{key: Bytes, value: Bytes, headers: {name: string | {base64: string}, value: Bytes}[]}} Content */
/** @typedef {{topic: string, partition: number, offset: number}} Place */
/** @typedef {{content: Content, timestamp: number}} ExactRecord */

const BODY_BYTES_MAX = 4 * 1024 * 1024 - 100;
const HEADERS_MAX = 1000;
const CHUNK_BYTES = 8192;
const TOO_LARGE = "RECORD_TOO_LARGE";

/** @param {string} text */
export function base64Of(text) {
    const data = new TextEncoder().encode(text);
    let binary = "";
    for (let at = 0; at < data.length; at += CHUNK_BYTES) {
        binary += String.fromCharCode(...data.subarray(at, at + CHUNK_BYTES));
    }
    return btoa(binary);
}

/**
 * Text becomes base64 too, so that equal bytes compare equal and no escape can enlarge the request.
 * @param {Record<string, string | null>} object A record or a header, as `cairn consume -o json` prints it.
 * @param {string} name
 * @returns {Bytes}
 */
function bytesOf(object, name) {
    const text = object[name];
    return text === null ? null : { base64: object[`${name}_base64`] ?? base64Of(text) };
}

/** @param {string} line */
function parseLine(line) {
    const record = JSON.parse(line);
    /** @type {Record<string, string | null>[]} */
    const given = record.headers;
    const headers = given.map(header => ({ name: header.name ?? { base64: String(header.name_base64) }, value: bytesOf(header, "value") }));
    return { content: { key: bytesOf(record, "key"), value: bytesOf(record, "value"), headers }, timestamp: Number(record.timestamp) };
}

/** @param {Place} place */
export function placeText({ topic, partition, offset }) {
    return `offset ${offset} of ${topic}-${partition}`;
}

/** @param {Content} content The result is the size of the request that writes it. */
function requestSize(content) {
    return JSON.stringify(content).length;
}

/**
 * @param {Place} place
 * @returns {Promise<ExactRecord | null>} It is null if there is no such record.
 */
async function readExact(place) {
    const { topic, partition, offset } = place;
    if (!Number.isSafeInteger(offset)) {
        throw new ApiError(0, TOO_LARGE, "The console cannot address an offset above 2^53. Use cairn consume and cairn produce.");
    }

    const { records: [found], next, progress } = await call("GET /v1/topics/{topic}/records/export", {
        params: { topic, partition, from: String(offset), limit: 1, isolation: "read_uncommitted" },
    });
    if (!found && next !== null && !progress.scannedRecords) {
        throw new Error(`The leader did not read ${placeText(place)} in time. Try again.`);
    }
    if (found?.offset !== offset) {
        return null;
    }

    const record = found.line === null ? null : parseLine(found.line);
    if (!record || requestSize(record.content) > BODY_BYTES_MAX || record.content.headers.length > HEADERS_MAX) {
        throw new ApiError(0, TOO_LARGE, `The record at ${placeText(place)} has more than 3 MiB or 1,000 headers. `
            + "Copy it with cairn consume -o json and cairn produce --input json.");
    }
    return record;
}

/**
 * Reads a record that a search has shown.
 * @param {string} topic
 * @param {Api.Record} shown
 * @returns {Promise<ExactRecord | null>} It is null if the record is gone, also if a new topic of that name has another.
 */
export async function readShown(topic, { partition, offset, timestamp }) {
    const record = await readExact({ topic, partition, offset });
    return record && Math.max(record.timestamp, -1) === (timestamp ?? -1) ? record : null;
}

/**
 * Sends the request once. The record gets the broker's time.
 * @param {string} topic
 * @param {number | undefined} partition By default the key decides.
 * @param {Content} content
 */
export function writeExact(topic, partition, content) {
    return call("POST /v1/topics/{topic}/records", { params: { topic }, body: { ...content, partition } });
}

/** @param {unknown} error What writeExact() threw. Only a status of 400 to 499 proves that nothing was written. */
export function mayBeWritten(error) {
    const { status } = asApiError(error);
    return status < 400 || status >= 500;
}
