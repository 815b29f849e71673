// Decides what sending dead letters back would write, and where. It only reads.
//
// Everyone who may write to a dead-letter topic can forge its headers, so they are checked against the original
// record. The original is also what is sent, because a dead letter lacks its headers, and often its key and value.
import { ApiError, asApiError, call } from "../lib/api.js";
import { dateTime } from "../lib/format.js";
import { TOO_LARGE, readExact, readShown, requestSize } from "../messages/exact.js";
import { lastAttempt } from "./history.js";

/** @import { Content, ExactRecord, Place } from "../messages/exact.js" */
/**
 * @typedef {object} Write
 * @property {string} id It names the original in the history.
 * @property {Content} content
 * @property {import("./history.js").Attempt | null} earlier
 */
/**
 * @typedef {object} Step
 * @property {Api.Record} letter
 * @property {Place | null} source
 * @property {Write | null} write It is null if the dead letter is skipped.
 * @property {string} note It says what is written, or why nothing is.
 */
/** @typedef {{content: Content, note: string, doubt?: string}} Choice */

const PREFIX = "__dlq.errors.";
const LETTERS_MAX = 1000;
const BYTES_MAX = 64 * 1024 * 1024;

/** The reason why one dead letter is not sent. Any other error ends the whole plan. */
class Skip extends Error {}

/** @param {Api.Record} record */
export function isDeadLetter(record) {
    return record.headers.some(header => header.name.startsWith(PREFIX));
}

/**
 * @param {Api.Record} letter
 * @param {string} name
 * @param {RegExp} form
 */
function headerOf(letter, name, form) {
    const found = letter.headers.filter(header => header.name === PREFIX + name);
    if (found.length !== 1) {
        throw new Skip(`The header ${PREFIX}${name} is ${found.length ? "repeated" : "missing"}.`);
    }

    const { value } = found[0];
    if (typeof value !== "string" || !form.test(value)) {
        throw new Skip(`The header ${PREFIX}${name} is not valid.`);
    }
    return value;
}

/**
 * @param {Api.Record} letter
 * @returns {Place}
 */
function sourceOf(letter) {
    if (letter.headerCount) {
        throw new Skip("It has too many headers for a dead letter.");
    }
    return {
        topic: headerOf(letter, "topic", /^(?!\.\.?$)[\w.-]{1,249}$/),
        partition: Number(headerOf(letter, "partition", /^\d{1,9}$/)),
        offset: Number(headerOf(letter, "offset", /^\d{1,15}$/)),
    };
}

/**
 * @param {Place} source
 * @returns {Promise<ExactRecord | string>} A string says why the original is not available.
 */
async function readOriginal(source) {
    try {
        const original = await readExact(source, "read_committed");
        if (!original && await readExact(source, "read_uncommitted")) {
            throw new Skip("The original is not committed: its transaction was aborted, or one is still open.");
        }
        return original ?? "The original has been deleted";
    } catch (error) {
        if (error instanceof ApiError && error.status === 403) {
            return "You may not read the original";
        }
        throw error;
    }
}

/**
 * A null key with a null value means that nothing was copied, so it is never sent as a tombstone.
 * @param {ExactRecord} letter
 * @param {ExactRecord | string} original
 * @returns {Choice}
 */
function choose(letter, original) {
    const { key, value } = letter.content;
    const hasCopy = key !== null || value !== null;
    if (typeof original === "string") {
        if (!hasCopy) {
            throw new Skip(`${original}, and the dead letter holds no copy.`);
        }
        return { content: { key, value, headers: [] }, note: "The copy, without headers.", doubt: `${original}, so the copy is unverified.` };
    }

    const { content, timestamp } = original;
    if (hasCopy && (key?.base64 !== content.key?.base64 || value?.base64 !== content.value?.base64)) {
        throw new Skip("The copy differs from the original. The headers are forged, or the topic was created again.");
    }

    const note = content.value === null ? "The original, which is a tombstone." : "The original, with its headers.";
    if (!hasCopy && timestamp > letter.timestamp) {
        return { content, note, doubt: "The record at that offset is newer than the dead letter, so it is unverified." };
    }
    return { content, note };
}

export class Plan {
    /** @type {Step[]} */
    steps = [];
    /** @type {Map<string, Promise<Api.Topic>>} */
    partitions = new Map();
    /** @type {Set<string>} */
    planned = new Set();
    size = 0;

    /**
     * @param {string} topic The dead-letter topic.
     * @param {{unverified: boolean, again: boolean}} options They allow what is otherwise skipped.
     */
    constructor(topic, options) {
        this.topic = topic;
        this.options = options;
    }

    /**
     * Returns the original's name in the history.
     * @param {Place} source
     */
    async checkSource({ topic, partition, offset }) {
        const key = `${topic} ${partition}`;
        const describing = this.partitions.get(key) ?? call("GET /v1/topics/{topic}", { params: { topic, offset: partition, limit: 1 } });
        this.partitions.set(key, describing);
        const { id, internal, partitions: [state] } = await describing;

        if (internal || topic === this.topic) {
            throw new Skip(`The headers name ${internal ? "an internal topic" : "the dead-letter topic itself"}.`);
        }
        if (!state) {
            throw new Skip(`Topic ${topic} has no partition ${partition}.`);
        }
        if (state.endOffset !== null && offset >= state.endOffset) {
            throw new Skip("The partition ends before that offset. The headers are forged, or the topic was created again.");
        }
        return `${id} ${partition} ${offset}`;
    }

    /**
     * Returns the last attempt to send this original, and the warning that it calls for.
     * @param {string} id
     */
    checkRepetition(id) {
        if (this.planned.has(id)) {
            throw new Skip("Another dead letter in this list has the same original.");
        }

        const earlier = lastAttempt(id);
        const outcome = earlier?.offset === null ? "may have been sent" : `was sent as offset ${earlier?.offset}`;
        const warning = earlier ? `It ${outcome} on ${dateTime(earlier.time)}.` : "";
        if (earlier && !this.options.again) {
            throw new Skip(warning);
        }
        return { earlier, warning };
    }

    /** @param {Step} step */
    async prepare(step) {
        const source = step.source = sourceOf(step.letter);
        if (this.planned.size >= LETTERS_MAX || this.size >= BYTES_MAX) {
            throw new Skip("One run sends up to 1,000 records or 64 MiB. Send the rest afterwards.");
        }

        const id = await this.checkSource(source);
        const { earlier, warning } = this.checkRepetition(id);
        const letter = await readShown(this.topic, step.letter);
        if (!letter) {
            throw new Skip("The dead letter has been deleted.");
        }

        const { content, note, doubt } = choose(letter, await readOriginal(source));
        if (doubt && !this.options.unverified) {
            throw new Skip(doubt);
        }

        this.planned.add(id);
        this.size += requestSize(content);
        step.write = { id, content, earlier };
        step.note = [note, doubt, warning].filter(Boolean).join(" ");
    }

    /** @param {Api.Record} letter */
    async add(letter) {
        /** @type {Step} */
        const step = { letter, source: null, write: null, note: "" };
        try {
            await this.prepare(step);
        } catch (thrown) {
            const { status, code, message } = asApiError(thrown);
            if (!(thrown instanceof Skip) && status !== 403 && status !== 404 && code !== TOO_LARGE) {
                throw thrown;
            }
            step.note = message.replace(/^topic/, "Topic").replace(/\.?$/, ".");
        }
        this.steps.push(step);
    }
}

/**
 * Orders dead letters as their originals were written, with those that name none at the end.
 * @param {Api.Record[]} letters
 */
export function inSourceOrder(letters) {
    const placed = letters.map(letter => {
        try {
            const { topic, partition, offset } = sourceOf(letter);
            return { letter, name: `a ${topic}`, partition, offset };
        } catch {
            return { letter, name: "b", partition: 0, offset: 0 };
        }
    });
    placed.sort((a, b) => a.name.localeCompare(b.name) || a.partition - b.partition || a.offset - b.offset || a.letter.offset - b.letter.offset);
    return placed.map(({ letter }) => letter);
}
