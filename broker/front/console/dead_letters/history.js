// The records that this browser has sent back, so that none is sent twice without a warning.
//
// Each has an item of its own in localStorage, so tabs do not overwrite each other. A record is named by its
// topic's id, its partition and its offset, which are the same in all of its dead letters.

/** @typedef {{time: number, offset: number | null}} Attempt The offset is null while the outcome is unknown. */

const PREFIX = "cairn.sent ";
const ITEMS_MAX = 10000;

/**
 * @param {string} id
 * @returns {Attempt | null}
 */
export function lastAttempt(id) {
    return JSON.parse(localStorage.getItem(PREFIX + id) ?? "null");
}

/**
 * @param {string} id
 * @param {Attempt | null} attempt
 */
export function setAttempt(id, attempt) {
    if (attempt) {
        localStorage.setItem(PREFIX + id, JSON.stringify(attempt));
    } else {
        localStorage.removeItem(PREFIX + id);
    }
}

export function forgetOldAttempts() {
    const ids = Object.keys(localStorage).filter(key => key.startsWith(PREFIX)).map(key => key.slice(PREFIX.length));
    const newestFirst = ids.map(id => ({ id, time: lastAttempt(id)?.time ?? 0 })).sort((a, b) => b.time - a.time);
    newestFirst.slice(ITEMS_MAX).forEach(({ id }) => setAttempt(id, null));
}
