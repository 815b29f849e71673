// What became of the transactions of listed records. A record that a committed read leaves out is aborted or open.
import { call } from "../lib/api.js";
import { UNKNOWN } from "../lib/format.js";
import { redraw } from "../lib/redraw.js";
import { viewState } from "../lib/watch.js";
import { badge, muted } from "../ui/widgets.js";

const READ_RECORDS = 500;
const PAUSE_MS = 1000;
const IDLE_MS = 100;

/** @type {WeakMap<Api.Record, "Committed" | "Aborted" | "Not stable">} */
const states = new WeakMap();

/**
 * @param {string} topic
 * @param {Api.TopicPartition} log It is from before the reads, so what is stable in it was decided before them.
 * @param {Api.Record[]} records Of that partition.
 * @param {AbortSignal} signal
 */
async function checkPartition(topic, { partition, startOffset, lastStableOffset }, records, signal) {
    if (startOffset === null || lastStableOffset === null) {
        return;
    }

    records.filter(({ offset }) => offset >= lastStableOffset).forEach(record => states.set(record, "Not stable"));
    let left = records.filter(({ offset }) => offset >= startOffset && offset < lastStableOffset).sort((a, b) => a.offset - b.offset);
    while (left.length) {
        const page = await call("GET /v1/topics/{topic}/records", {
            params: { topic, partition, from: String(left[0].offset), limit: READ_RECORDS, maxFieldBytes: 1 }, signal,
        });
        const last = page.next === null ? Infinity : page.records.at(-1)?.offset;
        if (last === undefined) {
            return;
        }

        const committed = new Set(page.records.map(({ offset }) => offset));
        left.filter(({ offset }) => offset <= last).forEach(record => states.set(record, committed.has(record.offset) ? "Committed" : "Aborted"));
        left = left.filter(({ offset }) => offset > last);
    }
}

/**
 * @param {string} topic
 * @param {Api.Record[]} records
 * @param {AbortSignal} signal
 */
async function check(topic, records, signal) {
    const offset = Math.min(...records.map(record => record.partition));
    const { partitions } = await call("GET /v1/topics/{topic}", { params: { topic, offset }, signal });
    for (const log of partitions) {
        await checkPartition(topic, log, records.filter(record => record.partition === log.partition), signal);
    }
    redraw();
}

/**
 * Keeps checking the records whose state is unknown or may change, while the view calls it.
 * @param {string} topic
 * @param {Api.Record[]} records
 */
export function watchTransactions(topic, records) {
    viewState(`transactions of ${topic}`, ended => {
        const watched = { records };
        void (async () => {
            while (!ended.aborted) {
                const undecided = watched.records.filter(record => (states.get(record) ?? "Not stable") === "Not stable");
                if (undecided.length) {
                    await check(topic, undecided, ended).catch(() => {}); // They are shown as unknown, and tried again.
                }
                await new Promise(resolve => setTimeout(resolve, undecided.length ? PAUSE_MS : IDLE_MS));
            }
        })();
        return watched;
    }).records = records;
}

/** @param {Api.Record} record A record is not stable in an open transaction, and also while it waits behind another producer's open transaction. */
export function transactionLabel(record) {
    switch (states.get(record)) {
    case "Aborted": return badge("Aborted", "bad");
    case "Not stable": return badge("Not stable", "warn");
    default: return muted(states.get(record) ?? UNKNOWN);
    }
}
