// A schema as lines to read and to compare. JSON keeps its own tokens, so large numbers stay as they are.

const TOKEN = /"[^"\\]*(?:\\.[^"\\]*)*"|[{}[\],:]|[^\s,:{}[\]"]+/g;
const INLINE_LENGTH_MAX = 72;
const INDENT_MAX = 32;

/** @type {Record<string, string>} */
export const TYPE_NAMES = { AVRO: "Avro", JSON: "JSON Schema", PROTOBUF: "Protobuf" };

/** @param {string} token */
function spaced(token) {
    return token === ":" || token === "," ? `${token} ` : token;
}

/**
 * Returns the object or array that begins at `start` as one line, if that is short and has no list of objects.
 * @param {string[]} tokens
 * @param {number} start
 */
function inlined(tokens, start) {
    let text = "";
    let depth = 0;
    for (let end = start; text.length < INLINE_LENGTH_MAX; end++) {
        const token = tokens[end];
        if (token === "{" && tokens[end - 1] === "[" && end > start) {
            return null;
        }

        text += spaced(token);
        depth += Number(token === "{" || token === "[") - Number(token === "}" || token === "]");
        if (depth === 0) {
            return { text, end };
        }
    }
    return null;
}

/** @param {string[]} tokens Of valid JSON. */
function indented(tokens) {
    const lines = [""];
    let depth = 0;
    const append = (/** @type {string} */ text) => lines.push(lines.pop() + text);
    const newLine = () => lines.push("  ".repeat(Math.min(depth, INDENT_MAX)));

    for (let at = 0; at < tokens.length; at++) {
        const token = tokens[at];
        const opens = token === "{" || token === "[";
        const short = opens && depth > 0 && inlined(tokens, at);
        if (short) {
            append(short.text);
            at = short.end;
        } else if (opens || token === ",") {
            depth += Number(opens);
            append(token);
            newLine();
        } else if (token === "}" || token === "]") {
            depth--;
            newLine();
            append(token);
        } else {
            append(spaced(token));
        }
    }
    return lines.filter(line => line.trim());
}

/** @param {{type: string, schema: string}} version Protobuf, and an imported text with comments, stay as they are. */
export function schemaLines({ type, schema }) {
    try {
        if (type !== "PROTOBUF") {
            JSON.parse(schema);
            return indented(schema.match(TOKEN) ?? []);
        }
    } catch {
        // It is shown as it was stored.
    }
    return schema.trimEnd().split(/\r?\n/);
}

/** @param {Api.SchemaReference[]} references */
export function printReferences(references) {
    return references.map(({ name, subject, version }) => `${name}=${subject}:${version}`);
}
