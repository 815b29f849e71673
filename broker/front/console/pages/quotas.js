// The client quotas with their use, and the dialogs that set and delete them.
import { call } from "../lib/api.js";
import { h } from "../lib/dom.js";
import { UNKNOWN, byteRate, rate } from "../lib/format.js";
import { watch } from "../lib/watch.js";
import { openDialog, unchanged } from "../ui/dialog.js";
import { exactName, field, fieldRow, input, optionalNumber, select } from "../ui/form.js";
import { unreachableNotice } from "../ui/kafka.js";
import { filterBox, matchesFilter, noMatch, pagedTable, toolbar } from "../ui/table.js";
import { addButton, badge, button, empty, loaded, muted, pageHead } from "../ui/widgets.js";

/** @typedef {Api.Routes["GET /v1/quotas"]["response"]["quotas"][number]} Quota */

/** @type {Record<string, string>} */
const ENTITY_PARTS = { user: "User", clientId: "Client id", ip: "IP address" };
/** @type {[string, string][]} */
const ENTITY_TYPES = [["user", "User"], ["clientId", "Client id"], ["user clientId", "User and client id"], ["ip", "IP address"]];
/** @type {{name: string, title: string, unit: string, format: (value: number) => string}[]} */
const LIMITS = [
    { name: "producer_byte_rate", title: "Produce", unit: "Bytes per second and broker", format: byteRate },
    { name: "consumer_byte_rate", title: "Consume", unit: "Bytes per second and broker", format: byteRate },
    { name: "request_percentage", title: "Request time", unit: "Percent of one thread", format: value => `${Number(value.toFixed(2))}%` },
    { name: "controller_mutation_rate", title: "Mutations", unit: "Partitions created or deleted per second", format: rate },
    { name: "connection_creation_rate", title: "Connections", unit: "New connections per second", format: rate },
];

/** @param {Api.QuotaEntity} entity */
function entityName(entity) {
    return Object.entries(entity).map(([part, name]) => `${ENTITY_PARTS[part]} ${exactName(name ?? "<default>")}`).join(", ");
}

/** @param {string[]} parts Of an entity. */
function limitsFor(parts) {
    return LIMITS.filter(limit => (limit.name === "connection_creation_rate") === parts.includes("ip"));
}

/** @param {Quota} [quota] Without it, the dialog asks for the entity. */
function editQuota(quota) {
    const partsOf = (/** @type {Record<string, string>} */ values) => quota ? Object.keys(quota.entity) : (values.type ?? "user").split(" ");
    openDialog({
        title: quota ? `Edit the quota of ${entityName(quota.entity)}` : "Set quota",
        action: "Save",
        body: values => [
            !quota && fieldRow(
                field("Applies to", select("type", ENTITY_TYPES)),
                partsOf(values).map(part => field(ENTITY_PARTS[part], input(part, { placeholder: "The default for all" })))),
            h("div.field-row.pairs", null, limitsFor(partsOf(values)).map(({ name, unit }) =>
                field(name, input(name, { type: "number", min: 0, step: "any", placeholder: "No limit", value: quota?.values[name]?.toString() }), unit))),
        ],
        submit: async values => {
            const parts = partsOf(values);
            const entity = quota?.entity ?? Object.fromEntries(parts.map(part => [part, values[part] || null]));
            const limits = limitsFor(parts).filter(({ name }) => optionalNumber(values[name]) !== quota?.values[name]);
            if (!limits.length && quota) {
                return unchanged("no limit was edited");
            }
            if (!limits.length) {
                throw new Error("Enter at least one limit.");
            }
            await call("PATCH /v1/quotas", { body: { entity, values: Object.fromEntries(limits.map(({ name }) => [name, optionalNumber(values[name]) ?? null])) } });
            return `Set the quota of ${entityName(entity)}`;
        },
    });
}

/** @param {Quota} quota */
function deleteQuota({ entity }) {
    openDialog({
        title: `Delete the quota of ${entityName(entity)}?`,
        action: "Delete quota",
        danger: true,
        body: () => h("p", null, "Its clients get the default quota, or none if there is no default."),
        submit: async () => {
            await call("PATCH /v1/quotas", { body: { entity, values: Object.fromEntries(limitsFor(Object.keys(entity)).map(({ name }) => [name, null])) } });
            return `Deleted the quota of ${entityName(entity)}`;
        },
    });
}

/**
 * @param {Quota} quota
 * @param {(typeof LIMITS)[number]} limit
 */
function limitCell({ values, use }, { name, format }) {
    if (!(name in values)) {
        return muted(UNKNOWN);
    }
    const { total, busiestBroker, throttled } = use[name];
    return [
        h("div", null, throttled ? [badge("Throttled", "warn"), " "] : null, format(values[name])),
        h("div", null, muted(total === null ? "Use unknown" : `${format(total)} in use`)),
        busiestBroker !== null && busiestBroker !== total && h("div", null, muted(`${format(busiestBroker)} on the busiest broker`)),
    ];
}

/** @param {Quota[]} quotas */
function quotaTable(quotas) {
    return pagedTable({
        label: "Quotas",
        stacked: true,
        rows: quotas.filter(quota => matchesFilter(entityName(quota.entity))),
        key: quota => JSON.stringify(quota.entity),
        none: noMatch() ?? empty("No quotas", "A quota limits the throughput of a user or a client id, or the connections from an address."),
        columns: [
            { title: "Entity", kind: "text", cell: quota => entityName(quota.entity) },
            ...LIMITS.map(limit => ({ title: limit.title, kind: "number", cell: (/** @type {Quota} */ quota) => limitCell(quota, limit) })),
            {
                title: "Actions", kind: "buttons",
                cell: quota => [
                    button("Edit", () => editQuota(quota), "small quiet", `Edit ${entityName(quota.entity)}`),
                    button("Delete", () => deleteQuota(quota), "small quiet danger", `Delete ${entityName(quota.entity)}`),
                ],
            },
        ],
    });
}

export function quotasPage() {
    return [
        pageHead({ title: "Quotas", actions: addButton("Set quota", () => editQuota()) }),
        h("section.card", null, toolbar(filterBox("Filter quotas")), loaded(watch("GET /v1/quotas"), ({ quotas, unreachable }) => [unreachableNotice(unreachable), quotaTable(quotas)])),
    ];
}
