// JSON text for reading: \u escapes become the characters that they stand for, and everything else stays as it is.

/** A surrogate pair, one unit, or any other escape, which is matched so that its backslash starts no new one. */
const ESCAPE = /\\u[dD][89abAB][\da-fA-F]{2}\\u[dD][c-fC-F][\da-fA-F]{2}|\\u[\da-fA-F]{4}|\\./g;
/** These would be invisible, reorder the text, pass for a plain space, or seem to end the string. */
const MISLEADING = /["\\\p{C}\p{Default_Ignorable_Code_Point}\u2800]|[^\P{Z} ]/u;

/** @param {string} json A JSON text, or a part of one that does not begin inside an escape. */
export function decodeEscapes(json) {
    return json.replace(ESCAPE, escape => {
        if (escape[1] !== "u" || escape.length === 2) {
            return escape;
        }

        const character = JSON.parse(`"${escape}"`);
        return MISLEADING.test(character) ? escape : character;
    });
}

/**
 * @param {string} text
 * @param {boolean} isTruncated A truncated text cannot be parsed, so its beginning decides.
 */
export function isJsonWithEscapes(text, isTruncated) {
    if (!/^\s*[{["]/.test(text) || !text.includes("\\u")) {
        return false;
    }

    try {
        return isTruncated ? /^[\s[]*\{\s*"/.test(text) : Boolean(JSON.parse(text));
    } catch {
        return false;
    }
}
