// Collects a topic's records from a search or a live tail, in steps that can be stopped and continued.
import { asApiError, call, stream } from "../lib/api.js";
import { redraw } from "../lib/redraw.js";

/** @typedef {Api.Routes["GET /v1/topics/{topic}/records"]["params"]} SearchParams */

const PAGE_RECORDS = 50;
const STEP_MS = 400;
const FIELD_BYTES = 16384;
export const TAIL_RECORDS = 200;
const TAIL_DRAW_MS = 200;
const RECONNECT_MS = 1000;

/** @param {Api.Record} record */
export function recordId({ partition, offset }) {
    return `${partition}-${offset}`;
}

export class Search {
    /** @type {Api.Record[]} */
    records = [];
    /** @type {string | null | undefined} undefined: not begun. null: all was searched. */
    cursor;
    scannedRecords = 0;
    scannedBytes = 0;
    remainingRecords = 0;
    /** @type {number[]} */
    unavailable = [];
    /** @type {import("../lib/api.js").ApiError | null} */
    error = null;
    /** @type {AbortController | null} */
    running = null;
    /** @type {Api.Record[]} These are the records as they were last drawn. */
    shown = [];
    isHeld = false;

    /**
     * @param {SearchParams} params
     * @param {boolean} live
     */
    constructor(params, live) {
        this.params = { ...params, maxFieldBytes: FIELD_BYTES, decode: true, schemas: true };
        this.live = live;
    }

    /** @param {string} open The id of the open record. A tail holds its list still for it, and goes on reading. */
    show(open) {
        this.isHeld = this.live && this.shown.some(record => recordId(record) === open);
        if (!this.isHeld) {
            this.shown = this.records;
        }
    }

    /** Starts, or continues where it stopped. */
    async run() {
        const running = this.running = new AbortController();
        this.error = null;
        redraw();
        try {
            await (this.live ? this.tail(running.signal) : this.fillPage(running.signal));
        } catch (error) {
            this.error = running.signal.aborted ? this.error : asApiError(error);
        }
        if (this.running === running) {
            this.stop();
        }
    }

    stop() {
        this.running?.abort();
        this.running = null;
        redraw();
    }

    nextParams() {
        return this.cursor ? { ...this.params, cursor: this.cursor, from: undefined, order: undefined, partition: undefined } : this.params;
    }

    /** @param {Api.RecordPage} page */
    advance({ next, progress }) {
        this.cursor = next;
        this.scannedRecords += progress.scannedRecords;
        this.scannedBytes += progress.scannedBytes;
        this.remainingRecords = progress.remainingRecords;
        this.unavailable = progress.unavailablePartitions;
    }

    /** @param {AbortSignal} signal */
    async fillPage(signal) {
        const wanted = this.records.length + PAGE_RECORDS;
        while (this.cursor !== null && this.records.length < wanted) {
            const params = { ...this.nextParams(), limit: wanted - this.records.length, timeoutMs: STEP_MS };
            const page = await call("GET /v1/topics/{topic}/records", { params, signal });
            signal.throwIfAborted();
            this.records.push(...page.records);
            this.advance(page);
            redraw();
            if (this.unavailable.length && !page.progress.scannedRecords) {
                return;
            }
        }
    }

    /**
     * A broken stream is resumed from its cursor, at another node if need be.
     * @param {AbortSignal} signal
     */
    async tail(signal) {
        while (!signal.aborted) {
            try {
                await this.readWhileVisible(signal);
            } catch (thrown) {
                signal.throwIfAborted();
                this.error = asApiError(thrown);
                if (this.error.status >= 400 && this.error.status < 429) {
                    return;
                }
                redraw();
            }
            await new Promise(resolve => setTimeout(resolve, RECONNECT_MS));
        }
    }

    /** A browser has six connections to a host for all its tabs. Without a cursor, the tail could not resume. */
    shouldDisconnect() {
        return document.hidden && Boolean(this.cursor);
    }

    /** @param {AbortSignal} signal */
    async readWhileVisible(signal) {
        if (this.shouldDisconnect()) {
            return;
        }

        const connection = new AbortController();
        document.addEventListener("visibilitychange", () => this.shouldDisconnect() && connection.abort(), { signal: connection.signal });
        try {
            await this.readStream(AbortSignal.any([signal, connection.signal]));
        } catch (thrown) {
            if (!connection.signal.aborted) {
                throw thrown;
            }
        } finally {
            connection.abort();
        }
    }

    /** @param {AbortSignal} signal */
    async readStream(signal) {
        let drawing = 0;
        for await (const events of stream("GET /v1/topics/{topic}/records/tail", { params: this.nextParams(), signal })) {
            signal.throwIfAborted();
            for (const { name, data } of events) {
                if (name === "error") {
                    throw new Error(data.error.message);
                }
                if (name === "records") {
                    this.records = [...data.records.reverse(), ...this.records].slice(0, TAIL_RECORDS);
                    this.error = null;
                    this.advance(data);
                }
            }
            drawing ||= window.setTimeout(() => {
                drawing = 0;
                redraw();
            }, TAIL_DRAW_MS);
            if (this.shouldDisconnect()) {
                return;
            }
        }
    }
}
