// Whether a topic's records have schemas. Its subjects may have any name, so its records are asked too.
import { param } from "../lib/router.js";
import { loadOnce, viewState } from "../lib/watch.js";
import { topicSubjects } from "../schemas/topic.js";

const SAMPLE = { limit: 20, maxFieldBytes: 64, timeoutMs: 1000, schemas: true };

/** @param {Api.Record} record */
export function hasSchema({ decodedKey, decodedValue }) {
    return Boolean(decodedKey?.json ?? decodedValue?.json);
}

/**
 * The caller sets `isUsed` when it sees a record with a schema.
 * @param {string} topic
 */
export function schemaUse(topic) {
    const use = viewState(`schemas of ${topic}`, () => ({ isUsed: false, isKnown: false }));
    const { names, hasRegistry } = topicSubjects(topic);
    use.isUsed ||= names.length > 0 || param("match") === "decoded";

    const samples = hasRegistry && !use.isUsed
        ? ["latest", "earliest"].map(from => loadOnce("GET /v1/topics/{topic}/records", { topic, from, ...SAMPLE }))
        : [];
    use.isUsed ||= samples.some(({ data }) => data?.records.some(hasSchema));
    use.isKnown = use.isUsed || [loadOnce("GET /v1/subjects", { topic }), ...samples].every(({ data, error }) => data ?? error);
    return use;
}
