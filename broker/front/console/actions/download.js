// The dialog that saves the records of a search as CSV, or as the JSON lines of `cairn consume -o json`.
import { asApiError, call } from "../lib/api.js";
import { h } from "../lib/dom.js";
import { bytes, plural, whole } from "../lib/format.js";
import { redraw } from "../lib/redraw.js";
import { CELL_LENGTH_MAX, CSV_HEAD, csvRow } from "../messages/csv.js";
import { openDialog } from "../ui/dialog.js";
import { field, input, select } from "../ui/form.js";
import { muted } from "../ui/widgets.js";

/** @import { SearchParams } from "../messages/search.js" */
/** @typedef {{label: string, isCsv: boolean, decodes: boolean}} Format */
/** @typedef {Api.ExportPage["records"][number]} Exported */

const RECORDS_MAX = 100000;
const BYTES_MAX = 64 * 1024 * 1024;
const PAGE_RECORDS = 5000;
const STEP_MS = 2000;
const URL_LIFETIME_MS = 60000;

/** @type {Record<string, Format>} */
const FORMATS = {
    jsonl: { label: "JSON lines", isCsv: false, decodes: false },
    decodedJsonl: { label: "JSON lines, decoded", isCsv: false, decodes: true },
    csv: { label: "CSV", isCsv: true, decodes: false },
    decodedCsv: { label: "CSV, decoded", isCsv: true, decodes: true },
};

class Download {
    /** @type {Uint8Array<ArrayBuffer>[]} */
    lines = [];
    /** @type {string[]} These are the places of the records that the API cannot return whole. */
    skipped = [];
    /** @type {string[]} These are the places of the records with a CSV cell that was too long. */
    cut = [];
    undecodedCount = 0;
    /** It has the place of the first record that did not decode, and the reason. */
    firstUndecoded = "";
    /** It says why the search ended early, and is empty if it did not. */
    stopped = "";

    /**
     * @param {number} limit
     * @param {Format} format
     */
    constructor(limit, format) {
        this.limit = limit;
        this.format = format;
        this.head = new TextEncoder().encode(format.isCsv ? CSV_HEAD : "");
        this.size = this.head.length;
    }

    /** @param {Exported} record */
    add(record) {
        const place = `offset ${record.offset} of partition ${record.partition}`;
        if (this.lines.length + this.skipped.length === this.limit) {
            this.stopped = `More than ${plural(this.limit, "record")} match.`;
            return;
        }
        if (record.line === null) {
            this.skipped.push(place);
            return;
        }

        // A search that matches decoded text gets the decoded fields in every format.
        const decoded = this.format.decodes ? record : /** @type {Partial<Exported>} */ ({});
        const { text, isCut } = this.format.isCsv ? csvRow(record.line, decoded) : { text: `${record.line}\n`, isCut: false };
        const data = new TextEncoder().encode(text);
        if (this.size + data.length > BYTES_MAX) {
            this.stopped = `The matches take more than ${bytes(BYTES_MAX)}.`;
            return;
        }

        this.lines.push(data);
        this.size += data.length;
        if (isCut) {
            this.cut.push(place);
        }

        const error = decoded.decodedValue?.error ?? decoded.decodedKey?.error;
        if (error) {
            this.undecodedCount++;
            this.firstUndecoded ||= `${place}: ${error.replace(/\.?$/, ".")}`;
        }
    }

    /**
     * It asks for one record more than the limit, to know whether the file has all matches.
     * @param {SearchParams} search
     * @param {AbortSignal} signal
     */
    async collect(search, signal) {
        const { isCsv, decodes } = this.format;
        const params = { ...search, schemas: search.schemas || decodes, decodeLine: decodes && !isCsv, timeoutMs: STEP_MS };

        /** @type {string | null | undefined} */
        let cursor;
        while (cursor !== null && !this.stopped) {
            const limit = Math.min(PAGE_RECORDS, this.limit + 1 - this.lines.length - this.skipped.length);
            /** @type {Api.ExportPage} */
            const page = await call("GET /v1/topics/{topic}/records/export", { params: { ...params, cursor, limit }, signal });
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

    /** Returns a sentence for each way in which saved records differ from what was asked for. */
    flaws() {
        return [
            this.cut.length > 0 && `Cut ${plural(this.cut.length, "record")} at the ${whole(CELL_LENGTH_MAX)} characters that a spreadsheet's cell holds, `
                + `the first at ${this.cut[0]}. JSON lines keep them whole.`,
            this.undecodedCount > 0 && `Could not decode ${plural(this.undecodedCount, "record")}, and saved the stored bytes. The first is at ${this.firstUndecoded}`,
        ].filter(Boolean);
    }
}

/**
 * @param {string} name
 * @param {Blob} content
 */
function saveFile(name, content) {
    const link = document.createElement("a");
    link.href = URL.createObjectURL(content);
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
    const [extension, type] = download.format.isCsv ? ["csv", "text/csv;charset=utf-8"] : ["jsonl", "application/x-ndjson"];
    const isPartial = gaps.length > 0 || download.cut.length > 0;
    const name = `${search.topic.replace(/^\.|[^\w.-]/g, "_").slice(0, 200)}${isPartial ? "-partial" : ""}.${extension}`;
    saveFile(name, new Blob([download.head, ...lines], { type }));

    const saved = `Saved ${plural(lines.length, "record")} (${bytes(download.size)}) as ${name}`;
    const flaws = download.flaws().map(flaw => h("p", null, flaw));
    if (!gaps.length) {
        return flaws.length ? { tone: "warn", summary: `${saved}.`, detail: flaws } : saved;
    }
    return {
        tone: "warn",
        summary: `${saved}. The file does not have all matches.`,
        detail: [h("p", null, gaps.join(" "), " Narrow the search, or use ", h("code", null, "cairn consume -o json"), ", which has no limit."), flaws],
    };
}

/** @param {Format} format */
function formatHint({ isCsv, decodes }) {
    if (isCsv) {
        return ["For spreadsheets. ", decodes && "What has a schema becomes JSON. ", "Binary data becomes base64, and an apostrophe keeps a formula as text."];
    }
    return decodes
        ? ["Adds the JSON of what has a schema to the stored bytes, like ", h("code", null, "cairn consume --decode -o json"), "."]
        : ["Keeps every byte. ", h("code", null, "cairn produce --input json"), " reads the file."];
}

/**
 * @param {SearchParams} search
 * @param {boolean} hasSchemas
 */
export function downloadRecords(search, hasSchemas) {
    /** @type {[string, string][]} */
    const choices = Object.entries(FORMATS).filter(([, format]) => hasSchemas || !format.decodes).map(([name, format]) => [name, format.label]);
    /** @type {Download | null} */
    let running = null;

    openDialog({
        title: `Download from ${search.topic}`,
        action: "Download",
        body: ({ format = "jsonl" }) => [
            h("p", null, "Runs this search again, and saves the records, oldest first."),
            field("Format", select("format", choices), formatHint(FORMATS[format])),
            field("Record limit", input("limit", { type: "number", required: true, min: 1, max: RECORDS_MAX, value: RECORDS_MAX }),
                `A file holds up to ${whole(RECORDS_MAX)} records and ${bytes(BYTES_MAX)}. If more match, it gets the ${search.from === "latest" ? "newest" : "oldest"}.`),
            running && h("p", { role: "status" }, muted(`Found ${plural(running.lines.length, "record")} (${bytes(running.size)})…`)),
        ],
        submit: async (values, closed) => {
            const download = running = new Download(Number(values.limit), FORMATS[values.format]);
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
