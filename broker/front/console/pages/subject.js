// One subject: the schema of each version, the changes between two of them, and a compatibility check.
import { deleteSubject } from "../actions/schemas.js";
import { h, valueOf } from "../lib/dom.js";
import { UNKNOWN, plural } from "../lib/format.js";
import { href, param, setParams } from "../lib/router.js";
import { loadOnce, viewState, watch } from "../lib/watch.js";
import { checkCard } from "../schemas/check.js";
import { diffLines, diffView } from "../schemas/diff.js";
import { TYPE_NAMES, printReferences, schemaLines } from "../schemas/text.js";
import { isNoRegistry } from "../schemas/topic.js";
import { select } from "../ui/form.js";
import { table, toolbar } from "../ui/table.js";
import { badge, button, card, copyButton, empty, facts, loaded, muted, pageHead, tabs } from "../ui/widgets.js";
import { noRegistry } from "./schemas.js";

const TABS = { schema: "Schema", compare: "Compare versions", check: "Check compatibility" };

/**
 * @param {Api.Subject} subject
 * @param {string} version
 */
function loadVersion({ name }, version) {
    return loadOnce("GET /v1/subjects/{subject}/versions/{version}", { subject: name, version });
}

/**
 * Returns the version that the URL chooses, and the control that chooses another.
 * @param {Api.Subject} subject
 * @param {{label: string, name: string, fallback: number | undefined}} choice `name` is that of the URL's parameter.
 */
function chooseVersion(subject, { label, name, fallback }) {
    const value = param(name) || String(fallback);
    const onchange = (/** @type {Event} */ event) => setParams({ [name]: valueOf(event) });
    return {
        version: loadVersion(subject, value),
        control: h("label.check", null, label, select(name, subject.versions.map(String).reverse(), { value, onchange })),
    };
}

/** @param {Api.SchemaReference[]} references */
function referencesCard(references) {
    return references.length > 0 && card({ title: "References" }, table({
        label: "References",
        rows: references,
        key: reference => reference.name,
        columns: [
            { title: "Name", kind: "text", cell: ({ name }) => name },
            { title: "Subject", kind: "text", cell: ({ subject, version }) => h("a", { href: href(["schemas", subject], { version }) }, subject) },
            { title: "Version", kind: "number", cell: ({ version }) => version },
        ],
    }));
}

/** @param {Api.Subject} subject */
function schemaTab(subject) {
    const { version, control } = chooseVersion(subject, { label: "Version", name: "version", fallback: subject.versions.at(-1) });
    const { data } = version;
    const text = data ? viewState(`text of ${subject.name} ${data.version} ${data.id}`, () => schemaLines(data).join("\n")) : "";
    return h("div.subject", { key: "schema" },
        h("section.card", null,
            toolbar(control, h("div.actions", null, data && copyButton(text, "schema"))),
            loaded(version, () => h("div.schema.mono", { tabindex: 0, role: "group", "aria-label": "Schema" }, text))),
        data && h("div.stack", null,
            card({ title: `Version ${data.version}` }, facts([
                ["Type", TYPE_NAMES[data.type]], ["Schema id", data.id], ["GUID", h("span.mono", null, data.guid ?? UNKNOWN)],
            ])),
            referencesCard(data.references)));
}

/**
 * @param {Api.SubjectVersion} before
 * @param {Api.SubjectVersion} after
 */
function changes(before, after) {
    const [oldLines, newLines] = [before, after].map(version => [...printReferences(version.references).map(line => `Reference: ${line}`), ...schemaLines(version)]);
    const lines = diffLines(oldLines, newLines);
    const [added, removed] = ["+", "-"].map(mark => lines.filter(line => line.mark === mark).length);
    return {
        summary: `${plural(added, "line")} added, ${removed} removed`,
        view: added + removed > 0 ? diffView(lines) : empty("No difference", "These versions have the same text and references."),
    };
}

/** @param {Api.Subject} subject */
function compareTab(subject) {
    const { name, versions } = subject;
    if (versions.length < 2) {
        return h("section.card", null, empty("Nothing to compare", "The subject has one version."));
    }

    const from = chooseVersion(subject, { label: "From version", name: "from", fallback: versions.at(-2) });
    const to = chooseVersion(subject, { label: "To version", name: "to", fallback: versions.at(-1) });
    const [before, after] = [from.version.data, to.version.data];
    const data = before && after && viewState(`changes of ${name} ${before.id} ${after.id}`, () => changes(before, after));
    return h("section.card", { key: "compare" },
        toolbar(from.control, to.control, h("div.actions", null, data && muted(data.summary))),
        loaded({ data, error: from.version.error ?? to.version.error }, ({ view }) => view));
}

/**
 * @param {Api.Subject} subject
 * @param {string} tab
 */
function tabContent(subject, tab) {
    switch (tab) {
    case "compare": return compareTab(subject);
    case "check": return loaded(loadVersion(subject, "latest"), latest => checkCard(subject, latest));
    default: return schemaTab(subject);
    }
}

/** @param {string} name */
export function subjectPage(name, tab = "schema") {
    const subject = watch("GET /v1/subjects/{subject}", { subject: name });
    const { data, error } = subject;
    return [
        pageHead({
            title: name,
            parent: ["schemas", "Schemas"],
            badges: data?.mode && data.mode !== "READWRITE" && badge(`Mode ${data.mode}`, "warn"),
            note: data ? `${plural(data.versions.length, "version")} · compatibility ${data.compatibility ?? UNKNOWN}` : !error && "\u00a0",
            actions: data && button("Delete subject", () => deleteSubject(name), "danger"),
        }),
        isNoRegistry(error) ? noRegistry() : loaded(subject, found => [tabs(["schemas", name], tab, TABS), tabContent(found, tab)]),
    ];
}
