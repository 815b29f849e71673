// Carries out a plan. It writes one record at a time and stops at the first failure, so the records keep their
// order, and the outcome of at most one is unknown.
import { asApiError } from "../lib/api.js";
import { redraw } from "../lib/redraw.js";
import { mayBeWritten, writeExact } from "../messages/exact.js";
import { forgetOldAttempts, lastAttempt, setAttempt } from "./history.js";

/** @import { Step, Write } from "./plan.js" */
/** @typedef {{state: "Sent" | "Unknown" | "Failed" | "Skipped", note: string}} Outcome */

/**
 * @param {import("../messages/exact.js").Place} source
 * @param {Write} write
 * @returns {Promise<Outcome>}
 */
async function sendOne({ topic, partition }, { id, content, earlier }) {
    if (lastAttempt(id)?.time !== earlier?.time) {
        return { state: "Skipped", note: "This browser has sent it since the preview." };
    }

    const time = Date.now();
    try {
        setAttempt(id, { time, offset: null }); // The tab may be closed before the response comes.
    } catch {
        return { state: "Failed", note: "The browser cannot record what it sends. Free some of this site's storage." };
    }

    try {
        const { offset } = await writeExact(topic, partition, content);
        setAttempt(id, { time, offset });
        return { state: "Sent", note: `It is now at offset ${offset}.` };
    } catch (error) {
        const { code, message } = asApiError(error);
        const note = code ? `${message} (${code})` : message;
        if (mayBeWritten(error)) {
            return { state: "Unknown", note };
        }
        setAttempt(id, earlier);
        return { state: "Failed", note };
    }
}

/**
 * @param {Step[]} steps
 * @param {Map<Step, Outcome>} outcomes It gets an entry for each step that was tried.
 * @param {AbortSignal} cancelled A write that has begun is completed.
 */
export async function sendAll(steps, outcomes, cancelled) {
    forgetOldAttempts();
    for (const step of steps) {
        if (!step.source || !step.write || cancelled.aborted) {
            continue;
        }

        const outcome = await sendOne(step.source, step.write);
        outcomes.set(step, outcome);
        redraw();
        if (outcome.state === "Failed" || outcome.state === "Unknown") {
            return;
        }
    }
}
