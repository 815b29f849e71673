// Carries out a plan. It writes one record at a time and stops at the first failure, so the records keep their
// order, and the outcome of at most one is unknown.
import { asApiError } from "../lib/api.js";
import { redraw } from "../lib/redraw.js";
import { mayBeWritten } from "../messages/exact.js";
import { forgetOldAttempts, lastAttempt, setAttempt } from "./history.js";

/** @import { Step, Write } from "./plan.js" */
/** @typedef {{state: "Sent" | "Unknown" | "Failed" | "Skipped", note: string}} Outcome */

/**
 * @param {Write} write
 * @returns {Promise<Outcome>}
 */
async function sendOne({ id, send, earlier }) {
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
        const { offset, note } = await send();
        setAttempt(id, offset === null ? earlier : { time, offset });
        return { state: offset === null ? "Skipped" : "Sent", note };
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
        if (!step.write || cancelled.aborted) {
            continue;
        }

        const outcome = await sendOne(step.write);
        outcomes.set(step, outcome);
        redraw();
        if (outcome.state === "Failed" || outcome.state === "Unknown") {
            return;
        }
    }
}
