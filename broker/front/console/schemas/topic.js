// What a topic's page shows of the schema registry: its subjects, and the schemas of its records.
import { h } from "../lib/dom.js";
import { href } from "../lib/router.js";
import { loadOnce } from "../lib/watch.js";
import { link, notice } from "../ui/widgets.js";
import { TYPE_NAMES } from "./text.js";

const LINKS_MAX = 3;

/** @param {import("../lib/api.js").ApiError | null} error */
export function isNoRegistry(error) {
    return error?.code === "NO_SCHEMA_REGISTRY";
}

/** @param {string} topic */
export function topicSubjects(topic) {
    const { data, error } = loadOnce("GET /v1/subjects", { topic });
    return { names: data?.subjects.map(subject => subject.name) ?? [], hasRegistry: Boolean(data ?? error) && !isNoRegistry(error) };
}

/** @param {string} topic */
export function subjectLinks(topic) {
    const { names } = topicSubjects(topic);
    if (names.length > LINKS_MAX) {
        return [" · ", h("a", { href: href(["schemas"], { topic }) }, "subjects")];
    }
    return names.map(name => [" · ", link(["schemas", name], name)]);
}

/** @param {Api.DecodedField | undefined} field */
export function schemaLink(field) {
    if (!field?.schemaType) {
        return null;
    }

    const type = TYPE_NAMES[field.schemaType];
    if (field.contextSubject) {
        return `${type}, id ${field.schemaId} of ${field.contextSubject}`;
    }

    return field.schemaId === null ? type : h("a", { href: href(["schemas"], { id: field.schemaId }) }, `${type}, id ${field.schemaId}`);
}

/**
 * Without a registry, data that begins with the byte 0 is only binary data.
 * @param {string} topic
 * @param {Api.DecodedField | undefined} field
 */
function decodeError(topic, field) {
    return topicSubjects(topic).hasRegistry ? field?.error : undefined;
}

/**
 * @param {string} topic
 * @param {Api.Record} record
 */
export function schemaLabel(topic, { decodedKey, decodedValue }) {
    const error = decodeError(topic, decodedValue);
    return error ? h("span.muted", { title: error }, "Not decoded") : schemaLink(decodedValue) ?? schemaLink(decodedKey);
}

/**
 * @param {string} topic
 * @param {Api.Record} record
 */
export function schemaNotices(topic, { decodedKey, decodedValue }) {
    return Object.entries({ key: decodedKey, value: decodedValue }).map(([name, field]) => {
        if (field?.contextSubject) {
            return notice("warn", `The ${name} is decoded by ${field.contextSubject}. That is wrong if it got its id in the default context.`);
        }

        const error = decodeError(topic, field);
        const schema = typeof field?.schemaId === "number" ? `schema ${field.schemaId}` : "its schema";
        return error && notice("warn", `The ${name} is shown raw, because it does not decode by ${schema}: ${error}`);
    });
}
