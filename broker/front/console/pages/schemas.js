// The list of the schema registry's subjects. The node filters and pages it.
import { registerSchema } from "../actions/schemas.js";
import { h } from "../lib/dom.js";
import { UNKNOWN, plural } from "../lib/format.js";
import { href, param, setParams } from "../lib/router.js";
import { watch } from "../lib/watch.js";
import { TYPE_NAMES } from "../schemas/text.js";
import { isNoRegistry } from "../schemas/topic.js";
import { optionalNumber } from "../ui/form.js";
import { noneVisible } from "../ui/kafka.js";
import { PAGE_SIZE, filterBox, noMatch, pageOffset, pager, table, toolbar } from "../ui/table.js";
import { addButton, badge, button, empty, loaded, muted, pageHead } from "../ui/widgets.js";

export function noRegistry() {
    return h("section.card", null, empty("No schema registry",
        "The brokers can serve a registry for Avro, Protobuf and JSON Schema, with Confluent's API. The console then shows records decoded. "
        + "Add this to each broker's server.properties, and restart it:",
        "schema.registry.listeners=http://HOST:8081"));
}

function scope() {
    const text = [param("id") && `With schema id ${param("id")}`, param("topic") && `Of topic ${param("topic")}`].find(Boolean);
    return text && [badge(text, "accent"), button("Show all", () => setParams({ id: null, topic: null, page: null }), "small")];
}

function noSubjects() {
    return noMatch() ?? empty(noneVisible("No subjects"), !scope() && "Serializers register their schemas at the registry's URL. Or register one with the button above.");
}

export function schemasPage() {
    const list = watch("GET /v1/subjects", {
        contains: param("q"), topic: param("topic"), schemaId: optionalNumber(param("id")), latest: true, offset: pageOffset(), limit: PAGE_SIZE,
    });
    if (isNoRegistry(list.error)) {
        return [pageHead({ title: "Schemas" }), noRegistry()];
    }

    return [
        pageHead({ title: "Schemas", actions: list.data && addButton("Register schema", () => registerSchema()) }),
        h("section.card", null,
            toolbar(filterBox("Filter subjects"), scope(), h("div.actions", null, list.data && muted(plural(list.data.total, "subject")))),
            loaded(list, ({ subjects, total }) => [
                table({
                    label: "Subjects",
                    rows: subjects,
                    key: subject => subject.name,
                    none: !total && noSubjects(),
                    columns: [
                        { title: "Subject", kind: "name", cell: ({ name, version }) => h("a", { href: href(["schemas", name], { version }) }, name) },
                        Boolean(param("id")) && { title: "Version", kind: "number", cell: ({ version }) => version },
                        { title: "Type", cell: ({ latest }) => latest ? TYPE_NAMES[latest.type] : UNKNOWN },
                        { title: "Latest version", kind: "number", cell: ({ latest }) => latest?.version ?? UNKNOWN },
                        { title: "Latest id", kind: "number wide", cell: ({ latest }) => latest?.id ?? UNKNOWN },
                    ],
                }),
                pager(total),
            ])),
    ];
}
