// The dialog that saves the records of a search as JSON lines, in the format of `cairn consume -o json`.
import { asApiError, call } from "../lib/api.js";
import { h } from "../lib/dom.js";
import { bytes, plural, whole } from "../lib/format.js";
import { redraw } from "../lib/redraw.js";
import { openDialog } from "../ui/dialog.js";
import { field, input } from "../ui/form.js";
import { muted } from "../ui/widgets.js";

/** @import { SearchParams } from "../messages/search.js" */

const RECORDS_MAX = 100000;
const BYTES_MAX = 64 * 1024 * 1024;
const PAGE_RECORDS = 5000;
const STEP_MS = 2000;
const URL_LIFETIME_MS = 60000;

class Download {
    /** @type {Uint8Array<ArrayBuffer>[]} */
    lines = [];
    size = 0;
    /** @type {string[]} These are the places of the records that the API cannot return whole. */
    skipped = [];
    /** It says why the search ended early, and is empty if it did not. */
    stopped = "";

    /** @param {number} limit */
    constructor(limit) {
        this.limit = limit;
    }

    /** @param {Api.ExportPage["records"][number]} record */
    add({ partition, offset, line }) {
        const data = new TextEncoder().encode(`${line}\n`);
        if (this.lines.length + this.skipped.length === this.limit) {
            this.stopped = `More than ${plural(this.limit, "record")} match.`;
        } else if (line === null) {
            this.skipped.push(`offset ${offset} of partition ${partition}`);
        } else if (this.size + data.length > BYTES_MAX) {
            this.stopped = `The matches take more than ${bytes(BYTES_MAX)}.`;
        } else {
            this.lines.push(data);
            this.size += data.length;
        }
    }

    /**
     * It asks for one record more than the limit, to know whether the file has all matches.
     * @param {SearchParams} search
     * @param {AbortSignal} signal
     */
    async collect(search, signal) {
        /** @type {string | null | undefined} */
        let cursor;
        while (cursor !== null && !this.stopped) {
            const limit = Math.min(PAGE_RECORDS, this.limit + 1 - this.lines.length - this.skipped.length);
            /** @type {Api.ExportPage} */
            const page = await call("GET /v1/topics/{topic}/records/export", { params: { ...search, cursor, limit, timeoutMs: STEP_MS }, signal });
            page.records.forEach(record => this.stopped || this.add(record));
            cursor = page.next;
            redraw();

            const { unavailablePartitions, scannedRecords } = page.progress;
            if (unavailablePartitions.length && !scannedRecords) {
                throw new Error(`Partition ${unavailablePartitions.join(", ")} could not be searched. Its leader may be down.`);
            }
        }
    }

    /** Returns the reasons why the file lacks matches. */
    gaps() {
        const tooLarge = this.skipped.length > 0
            && `Left out ${plural(this.skipped.length, "record")} with a field over 8 MiB or over 10,000 headers, the first at ${this.skipped[0]}.`;
        return [this.stopped, tooLarge].filter(Boolean);
    }
}

/**
 * @param {string} name
 * @param {BlobPart[]} parts
 */
function saveFile(name, parts) {
    const link = document.createElement("a");
    link.href = URL.createObjectURL(new Blob(parts, { type: "application/x-ndjson" }));
    link.download = name;
    link.click();
    setTimeout(() => URL.revokeObjectURL(link.href), URL_LIFETIME_MS);
}

/**
 * @param {SearchParams} search
 * @param {Download} download
 * @returns {string | import("../ui/dialog.js").Report}
 */
function finish(search, download) {
    const gaps = download.gaps();
    if (!download.lines.length) {
        throw new Error(`Nothing was saved. ${gaps.join(" ") || "No record matches."}`);
    }

    // A file that is produced again must have each partition's records in their order.
    const lines = search.from === "latest" ? download.lines.toReversed() : download.lines;
    const name = `${search.topic.replace(/^\.|[^\w.-]/g, "_").slice(0, 200)}${gaps.length ? "-partial" : ""}.jsonl`;
    saveFile(name, lines);

    const saved = `Saved ${plural(lines.length, "record")} (${bytes(download.size)}) as ${name}`;
    if (!gaps.length) {
        return saved;
    }
    return {
        tone: "warn",
        summary: `${saved}. The file does not have all matches.`,
        detail: h("p", null, gaps.join(" "), " Narrow the search, or use ", h("code", null, "cairn consume -o json"), ", which has no limit."),
    };
}

/** @param {SearchParams} search */
export function downloadRecords(search) {
    /** @type {Download | null} */
    let running = null;

    openDialog({
        title: `Download from ${search.topic}`,
        action: "Download",
        body: () => [
            h("p", null, "Runs this search again, and saves whole records as JSON lines, oldest first. ",
                h("code", null, "cairn produce --input json"), " reads the file."),
            field("Record limit", input("limit", { type: "number", required: true, min: 1, max: RECORDS_MAX, value: RECORDS_MAX }),
                `A file holds up to ${whole(RECORDS_MAX)} records and ${bytes(BYTES_MAX)}. If more match, it gets the ${search.from === "latest" ? "newest" : "oldest"}.`),
            running && h("p", { role: "status" }, muted(`Found ${plural(running.lines.length, "record")} (${bytes(running.size)})…`)),
        ],
        submit: async (values, closed) => {
            const download = running = new Download(Number(values.limit));
            try {
                await download.collect(search, closed);
            } catch (error) {
                if (closed.aborted || !download.lines.length) {
                    throw error;
                }
                download.stopped = `The search failed: ${asApiError(error).message.replace(/\.?$/, ".")}`;
            } finally {
                running = null;
            }
            return finish(search, download);
        },
    });
}
