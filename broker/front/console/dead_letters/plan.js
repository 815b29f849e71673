// Finds out what sending dead letters back would write, and where. It only reads.
//
// The broker checks each dead letter against its original, as `cairn group send-back` does. This adds what
// only the browser knows: which originals it has sent before.
import { call } from "../lib/api.js";
import { dateTime } from "../lib/format.js";
import { lastAttempt } from "./history.js";

/** @import { Place } from "../messages/exact.js" */
/**
 * @typedef {object} Write
 * @property {string} id It names the original in the history.
 * @property {() => ReturnType<typeof sendBackOne>} send
 * @property {import("./history.js").Attempt | null} earlier
 */
/**
 * @typedef {object} Step
 * @property {Api.Record} letter
 * @property {Place | null} source
 * @property {Write | null} write It is null if the dead letter is skipped.
 * @property {string} note It says what is written, or why nothing is.
 */

/** @param {Api.Record} record */
export function isDeadLetter(record) {
    return record.headers.some(header => header.name.startsWith("__dlq.errors."));
}

/**
 * @param {string} topic
 * @param {Api.Record} letter
 * @param {{unverified: boolean, dryRun: boolean}} how
 */
function sendBackOne(topic, { partition, offset, timestamp }, how) {
    return call("POST /v1/topics/{topic}/send-back", { params: { topic }, body: { partition, offset, timestamp, ...how } });
}

/**
 * Orders steps as their originals were written, with those that name none at the end.
 * @param {Step} a
 * @param {Step} b
 */
function bySource({ source: a, letter: one }, { source: b, letter: other }) {
    const order = a && b ? a.topic.localeCompare(b.topic) || a.partition - b.partition || a.offset - b.offset : Number(!a) - Number(!b);
    return order || one.offset - other.offset;
}

export class Plan {
    /** @type {Step[]} */
    steps = [];
    /** @type {Set<string>} */
    planned = new Set();

    /**
     * @param {string} topic The dead-letter topic.
     * @param {{unverified: boolean, again: boolean}} options They allow what is otherwise skipped.
     */
    constructor(topic, options) {
        this.topic = topic;
        this.options = options;
    }

    /**
     * @param {Step} step
     * @param {string} id
     */
    addWrite(step, id) {
        const earlier = lastAttempt(id);
        const outcome = earlier?.offset === null ? "may have been sent" : `was sent as offset ${earlier?.offset}`;
        const warning = earlier ? `It ${outcome} on ${dateTime(earlier.time)}.` : "";

        if (this.planned.has(id)) {
            step.note = "Another dead letter in this list has the same original.";
        } else if (earlier && !this.options.again) {
            step.note = warning;
        } else {
            this.planned.add(id);
            step.write = { id, earlier, send: () => sendBackOne(this.topic, step.letter, { unverified: this.options.unverified, dryRun: false }) };
            step.note = `${step.note} ${warning}`.trim();
        }
    }

    /** @param {Api.Record} letter */
    async add(letter) {
        const { source, note, originalId } = await sendBackOne(this.topic, letter, { unverified: this.options.unverified, dryRun: true });
        /** @type {Step} */
        const step = { letter, source, write: null, note };
        if (originalId !== null) {
            this.addWrite(step, originalId);
        }
        this.steps.push(step);
    }

    inSourceOrder() {
        return [...this.steps].sort(bySource);
    }
}
