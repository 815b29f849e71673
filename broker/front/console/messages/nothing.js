// Why a search shows no records, or not the one that a link names.
import { h } from "../lib/dom.js";
import { sum, whole } from "../lib/format.js";
import { param, setParams } from "../lib/router.js";
import { topicSubjects } from "../schemas/topic.js";
import { cairnCommand } from "../ui/kafka.js";
import { button, empty, notice } from "../ui/widgets.js";
import { recordId } from "./search.js";

/** @import { Search } from "./search.js" */

export function isFiltered() {
    return Boolean(param("contains") || param("key") || param("header"));
}

function showAllButton() {
    return !param("transactions") && button("Show uncommitted records", () => setParams({ transactions: "all" }), "small");
}

/** @param {Api.Topic | null} topic Returns how many offsets the search does not reach because a transaction is open. */
export function unstableCount(topic) {
    const searched = topic?.partitions.filter(({ partition }) => ["", String(partition)].includes(param("partition"))) ?? [];
    const unstable = sum(searched, ({ endOffset, lastStableOffset }) => (endOffset ?? 0) - (lastStableOffset ?? endOffset ?? 0));
    return param("transactions") ? 0 : unstable ?? 0;
}

/** @param {Search} search */
function noMatch({ params }) {
    const mayNeedDecoding = (params.contains || params.key) && !params.match && topicSubjects(params.topic).hasRegistry;
    return empty("No message matches", ["Filters are case-sensitive. ", mayNeedDecoding
        && ["The stored bytes were searched. ", button("Search decoded records", () => setParams({ match: "decoded" }), "small")]]);
}

/**
 * @param {Search} search
 * @param {Api.Topic | null} topic
 */
export function noRecords(search, topic) {
    if (search.live) {
        return !search.error && empty("Waiting for messages", "New messages appear here as they are produced.");
    }
    if (search.cursor !== null) {
        return false;
    }
    if (isFiltered() || param("offset") || param("time") || param("partition")) {
        return noMatch(search);
    }

    if (unstableCount(topic) > 0) {
        return empty("No committed messages yet", ["A transaction is open, and hides all records from its start on. ", showAllButton()]);
    }
    if (topic?.records && !param("transactions")) {
        return empty("No committed messages", ["The records of aborted transactions are hidden. ", showAllButton()]);
    }
    return empty("The topic has no messages", "Produce one with the button above, or from a shell:",
        `echo hello | ${cairnCommand("produce", search.params.topic)}`);
}

/** @param {Search} search */
export function missingRecordNotice({ records, cursor, params: { partition, from } }) {
    const id = `${partition}-${from}`;
    const isMissing = param("open") === id && !isFiltered() && (records.length ? recordId(records[0]) !== id : cursor === null);
    return isMissing && notice("warn", h("strong", null, `Offset ${whole(Number(from))} of partition ${partition} is not shown. `),
        param("transactions") ? "It has been deleted, or holds no record." : "It has been deleted, or is not committed. ", showAllButton());
}
