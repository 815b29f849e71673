// The mirrors that copy topics from other clusters.
import { h } from "../lib/dom.js";
import { UNKNOWN, seconds, sentence, sum, whole } from "../lib/format.js";
import { watch } from "../lib/watch.js";
import { cairnCommand, topicLink, unreachableNotice } from "../ui/kafka.js";
import { pagedTable } from "../ui/table.js";
import { card, empty, facts, loaded, notice, pageHead, status } from "../ui/widgets.js";

/** @typedef {Api.Mirror["topics"][number]} MirroredTopic */

/** @param {MirroredTopic} topic */
function topicState({ state, partitions, notes }) {
    const problem = partitions.find(partition => partition.problem);
    return [
        status(sentence(state), problem ? "bad" : state.toLowerCase() === "paused" ? "warn" : "good"),
        problem && h("small", null, `Partition ${problem.partition}: ${problem.problem}`),
        notes.slice(0, 3).map(note => h("small", null, `Partition ${note.partition}: ${note.text}`)),
    ];
}

/** @param {MirroredTopic} topic */
function timeLag({ partitions }) {
    const known = partitions.map(partition => partition.lagSeconds).filter(lag => lag !== null);
    return known.length ? seconds(known.reduce((most, lag) => Math.max(most, lag))) : UNKNOWN;
}

/** @param {Api.Mirror} mirror */
function mirrorCard(mirror) {
    const troubled = mirror.problems.length > 0 || mirror.failedPartitions > 0;
    return h("div", { key: mirror.name }, card({ title: mirror.name, actions: status(sentence(mirror.state), troubled ? "bad" : mirror.state.toLowerCase() === "paused" ? "warn" : "good") },
        mirror.problems.map(problem => notice("warn", problem)),
        facts([
            ["Source", h("span.mono", null, mirror.configs.find(config => config.name === "bootstrap.servers")?.value ?? UNKNOWN)],
            ["Source cluster id", h("span.mono", null, mirror.sourceClusterId ?? UNKNOWN)],
            ["Partitions", [
                whole(mirror.partitions),
                mirror.failedPartitions > 0 && h("span.bad", null, `, ${whole(mirror.failedPartitions)} failed`),
                mirror.unknownPartitions > 0 && `, ${whole(mirror.unknownPartitions)} in an unknown state`,
            ]],
            ["Lag", `${whole(mirror.lagRecords)} records, ${seconds(mirror.lagSeconds)}`],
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
                { title: "Lag", kind: "number", cell: topic => whole(sum(topic.partitions, partition => partition.lagRecords)) },
                { title: "Time lag", kind: "number wide", cell: timeLag },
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
