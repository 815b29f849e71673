// The mirrors that copy topics from other clusters.
import { h } from "../lib/dom.js";
import { UNKNOWN, plural, seconds, sentence, sum, whole } from "../lib/format.js";
import { watch } from "../lib/watch.js";
import { cairnCommand, topicLink, unreachableNotice } from "../ui/kafka.js";
import { pagedTable } from "../ui/table.js";
import { card, empty, facts, loaded, notice, pageHead, status, withCode } from "../ui/widgets.js";

/** @typedef {Api.Mirror["topics"][number]} MirroredTopic */

/**
 * A node's state tells what was asked for, such as mirroring, and not whether that works.
 * @param {string} state
 * @param {MirroredTopic["partitions"]} partitions
 */
function stateOf(state, partitions, hasProblem = false) {
    const stuck = partitions.filter(partition => partition.problem).length;
    if (!stuck && !hasProblem) {
        return status(sentence(state), state.toLowerCase() === "paused" ? "warn" : "good");
    }
    if (state.toLowerCase() !== "mirroring") {
        return status(sentence(state), "bad");
    }
    return status(stuck === partitions.length ? "Failing" : "Partly failing", "bad");
}

/** @param {MirroredTopic["partitions"]} partitions One that cannot be copied may not know the source's end. */
function recordLag(partitions) {
    const isKnown = partitions.every(partition => !partition.problem);
    const lag = sum(partitions, partition => partition.lagRecords);
    if (lag === null || (!lag && !isKnown)) {
        return "Unknown";
    }
    return `${isKnown ? "" : "≥ "}${plural(lag, "record")}`;
}

/** @param {MirroredTopic} topic */
function topicState({ state, partitions, notes }) {
    const problem = partitions.find(partition => partition.problem);
    return [
        stateOf(state, partitions),
        problem && h("small", null, withCode(`Partition ${problem.partition}: ${problem.problem}`)),
        notes.slice(0, 3).map(note => h("small", null, `Partition ${note.partition}: ${note.text}`)),
    ];
}

/** @param {MirroredTopic["partitions"]} partitions */
function timeLag(partitions) {
    const known = partitions.map(partition => partition.lagSeconds).filter(lag => lag !== null);
    const most = known.reduce((one, other) => Math.max(one, other), 0);
    return most || (known.length && partitions.every(partition => !partition.problem)) ? seconds(most) : UNKNOWN;
}

/** @param {Api.Mirror} mirror */
function mirrorCard(mirror) {
    const partitions = mirror.topics.flatMap(topic => topic.partitions);
    return h("div", { key: mirror.name }, card({ title: mirror.name, actions: stateOf(mirror.state, partitions, mirror.problems.length > 0) },
        mirror.problems.map(problem => notice("warn", problem)),
        facts([
            ["Source", h("span.mono", null, mirror.configs.find(config => config.name === "bootstrap.servers")?.value ?? UNKNOWN)],
            ["Source cluster id", h("span.mono", null, mirror.sourceClusterId ?? UNKNOWN)],
            ["Partitions", [
                whole(mirror.partitions),
                mirror.failedPartitions > 0 && h("span.bad", null, `, ${whole(mirror.failedPartitions)} failed`),
                mirror.unknownPartitions > 0 && `, ${whole(mirror.unknownPartitions)} in an unknown state`,
            ]],
            ["Lag", recordLag(partitions)],
            ["Time lag", timeLag(partitions)],
        ]),
        pagedTable({
            label: `Topics of mirror ${mirror.name}`,
            rows: mirror.topics,
            key: topic => topic.name,
            none: empty("No topics are mirrored yet"),
            columns: [
                { title: "Topic", kind: "name", cell: topic => topicLink(topic.name) },
                { title: "State", kind: "text", cell: topicState },
                { title: "Partitions", kind: "number wide", cell: topic => whole(topic.partitions.length) },
                { title: "Lag", kind: "number", cell: topic => recordLag(topic.partitions) },
                { title: "Time lag", kind: "number wide", cell: topic => timeLag(topic.partitions) },
            ],
        }, `page-${mirror.name}`)));
}

export function mirrorsPage() {
    return [
        pageHead({ title: "Mirrors" }),
        loaded(watch("GET /v1/mirrors"), ({ mirrors, unreachable }) => [
            unreachableNotice(unreachable),
            mirrors.length ? mirrors.map(mirrorCard) : h("section.card", null, empty("No mirrors",
                "A mirror copies topics from another Kafka or Cairn cluster, with their offsets.", cairnCommand("mirror", "create", "NAME", "--source", "HOST:9092"))),
        ]),
    ];
}
