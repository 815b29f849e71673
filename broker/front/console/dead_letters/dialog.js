// The dialog that sends dead letters back: what would be written where, and then what became of each.
import { h } from "../lib/dom.js";
import { plural, whole } from "../lib/format.js";
import { redraw } from "../lib/redraw.js";
import { recordId } from "../messages/search.js";
import { openDialog } from "../ui/dialog.js";
import { checkbox } from "../ui/form.js";
import { table } from "../ui/table.js";
import { muted, status } from "../ui/widgets.js";
import { Plan } from "./plan.js";
import { sendAll } from "./send.js";

/** @import { Step } from "./plan.js" */
/** @import { Outcome } from "./send.js" */

/** @type {Record<string, import("../ui/widgets.js").Tone | undefined>} */
const TONES = { Send: "info", Sent: "good", Unknown: "warn", Failed: "bad" };

/**
 * @param {Step[]} steps
 * @param {(step: Step) => {state: string, note: string}} describe
 */
function stepTable(steps, describe) {
    /** @type {(step: Step) => import("../lib/dom.js").View} */
    const result = step => {
        const { state, note } = describe(step);
        return [status(state, TONES[state] ?? ""), h("small", null, note)];
    };

    return table({
        label: "Dead letters",
        rows: steps,
        key: step => recordId(step.letter),
        stacked: true,
        columns: [
            { title: "Dead letter", cell: ({ letter }) => [`Offset ${whole(letter.offset)}`, h("small", null, `partition ${letter.partition}`)] },
            {
                title: "Source",
                kind: "name",
                cell: ({ source }) => source && [source.topic, h("small", null, `partition ${source.partition}, offset ${whole(source.offset)}`)],
            },
            { title: "Result", kind: "text", cell: result },
        ],
    });
}

/** @param {Step[]} steps */
function planView(steps) {
    const topics = steps.flatMap(({ source, write }) => source && write ? [source.topic] : []);
    const targets = [...new Set(topics)].map(topic => `${plural(topics.filter(other => other === topic).length, "record")} to ${topic}`);
    const skipped = steps.length - topics.length;
    return [
        h("strong", null, targets.length ? `Writes ${targets.join(", ")}.` : "Writes nothing.", skipped > 0 && ` Skips ${whole(skipped)}.`),
        stepTable(steps, ({ write, note }) => ({ state: write ? "Send" : "Skip", note })),
    ];
}

/**
 * @param {Step[]} steps
 * @param {Map<Step, Outcome>} outcomes
 * @returns {import("../ui/dialog.js").Report}
 */
function reportOf(steps, outcomes) {
    const states = [...outcomes.values()].map(({ state }) => state);
    const sent = states.filter(state => state === "Sent").length;
    const summary = [
        `Sent ${whole(sent)} of ${plural(steps.length, "dead letter")} back.`,
        states.includes("Failed") && "Sending stopped at a failure. Once its cause is fixed, send them again: those that were sent are skipped.",
        states.includes("Unknown") && "Sending stopped at a record that may have been written. Look for it in its topic before you send it again.",
    ];

    /** @type {(step: Step) => {state: string, note: string}} */
    const untried = ({ write, note }) => write ? { state: "Not sent", note: "Sending stopped before it." } : { state: "Skipped", note };
    return {
        tone: sent === steps.length ? "good" : "warn",
        summary: summary.filter(Boolean).join(" "),
        detail: stepTable(steps, step => outcomes.get(step) ?? untried(step)),
    };
}

/**
 * @param {string} topic The dead-letter topic.
 * @param {Api.Record[]} shown
 */
export function sendBack(topic, shown) {
    const letters = [...shown].sort((a, b) => a.offset - b.offset);
    /** @type {Step[]} */
    let steps = [];
    /** @type {(() => string) | null} */
    let progress = null;

    openDialog({
        title: `Send ${plural(letters.length, "dead letter")} back`,
        action: "Send back",
        body: () => [
            h("p", null, "Each record is written again to its source partition, with a new timestamp. ",
                `Every group that reads that topic gets it, and it replaces a newer value of its key in a compacted topic. `,
                `The dead letters stay in ${topic}, and only this browser remembers which were sent.`),
            h("div", null,
                h("div", null, checkbox("unverified", "Also send unverified records")),
                h("div", null, checkbox("again", "Also send records that this browser has sent before"))),
            progress && h("p", { role: "status" }, muted(progress())),
        ],
        preview: async (values, closed) => {
            const plan = new Plan(topic, { unverified: Boolean(values.unverified), again: Boolean(values.again) });
            progress = () => `Checked ${whole(plan.steps.length)} of ${whole(letters.length)}…`;
            try {
                for (const letter of letters) {
                    closed.throwIfAborted();
                    await plan.add(letter);
                    redraw();
                }
            } finally {
                progress = null;
            }
            steps = plan.inSourceOrder();
            return planView(steps);
        },
        submit: async (_, closed) => {
            /** @type {Map<Step, Outcome>} */
            const outcomes = new Map();
            progress = () => `Sent ${whole(outcomes.size)}…`;
            await sendAll(steps, outcomes, closed);
            return reportOf(steps, outcomes);
        },
    });
}
