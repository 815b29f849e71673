// The continuous backup: its newest restorable point, what holds that back, and the topics that it leaves out.
import { h } from "../lib/dom.js";
import { UNKNOWN, bytes, dateTime, duration, plural, whole } from "../lib/format.js";
import { watch } from "../lib/watch.js";
import { advice, topicLink, unreachableNotice } from "../ui/kafka.js";
import { pagedTable } from "../ui/table.js";
import { card, empty, loaded, notice, pageHead, stats } from "../ui/widgets.js";

/** @type {Record<Exclude<Api.Backup["state"], "off">, [string, import("../ui/widgets.js").Tone]>} */
const STATES = {
    not_in_force: ["Not in force", "bad"],
    no_point: ["No restorable point yet", "warn"],
    current: ["Current", "good"],
    behind: ["Behind", "bad"],
    not_examined: ["Not examined", "bad"],
    store_error: ["Store error", "bad"],
    starting: ["Starting", "warn"],
};

const EXCLUSIONS = {
    not_enabled: "Neither backed up nor tiered",
    copy_disabled: "Tiered, with remote.log.copy.disable=true",
    copy_lag: "Tiered, but remote.copy.lag.ms and remote.copy.lag.bytes delay its uploads",
    other: "Unknown",
};

/** @param {Api.Backup} backup */
function excludedCard({ excluded, excludedCount }) {
    const note = excludedCount > excluded.length && `${whole(excluded.length)} of ${plural(excludedCount, "topic")} are listed`;
    return card({ title: "Topics that are not backed up", note }, pagedTable({
        label: "Topics that are not backed up",
        rows: excluded,
        key: topic => topic.name,
        none: !excludedCount && empty("Every topic is backed up or tiered"),
        columns: [
            { title: "Topic", kind: "name", cell: topic => topicLink(topic.name) },
            { title: "Why", kind: "text", cell: topic => EXCLUSIONS[topic.reason] },
        ],
    }));
}

/**
 * Some partition or checkpoint always holds the point back, so the reason is shown only if something is wrong.
 * @param {Api.Backup} backup
 * @param {[string, import("../ui/widgets.js").Tone]} state
 */
function stateNotice({ reason, remedy, problem, unreachable }, [title, tone]) {
    const heading = h("strong", null, `${title}: `);
    if (tone !== "good") {
        return notice(tone, heading, `${reason}.`, remedy && advice(remedy, "What to do: "));
    }
    return problem || unreachable.length ? notice("info", heading, `${reason}.`) : notice("good", heading, "the backup is up to date.");
}

/** @param {Api.Backup} backup */
function windowStat({ windowMs, windowStartMs, windowEndMs }) {
    const label = "Undo window";
    if (windowMs === null) {
        return { label, value: UNKNOWN };
    }

    const limit = `deleted records stay for ${duration(windowMs)}`;
    return windowStartMs === null || windowEndMs === null ? { label, value: "Empty", note: limit }
        : { label, value: duration(windowEndMs - windowStartMs), note: `${dateTime(windowStartMs)} to ${dateTime(windowEndMs)}; ${limit}` };
}

/** @param {Api.Backup} backup */
function backupView(backup) {
    if (backup.state === "off") {
        return h("section.card", null, empty("The backup is off", "To back up every topic to an object store, add this to the server.properties of every node:",
            "remote.log.storage.system.enable=true\nremote.log.storage.url=s3://BUCKET/PREFIX\nremote.backup.enable=true"));
    }

    return [
        stateNotice(backup, STATES[backup.state]),
        backup.problem && notice("warn", h("strong", null, "Error: "), backup.problem),
        stats(
            { label: "Age of the restorable point", value: duration(backup.ageMs), note: backup.pointMs !== null && dateTime(backup.pointMs) },
            windowStat(backup),
            { label: "In the store", value: bytes(backup.bytes) },
            { label: "Topics backed up or tiered", value: whole(backup.includedCount) },
            { label: "Partitions in their first upload", value: whole(backup.uncoveredPartitions) }),
        excludedCard(backup),
    ];
}

export function backupPage() {
    return [
        pageHead({ title: "Backup" }),
        loaded(watch("GET /v1/backup"), backup => [unreachableNotice(backup.unreachable), backupView(backup)]),
    ];
}
