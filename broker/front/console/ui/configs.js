// The configs of a topic, a broker or a group, and the dialogs that change them.
import { asApiError } from "../lib/api.js";
import { h } from "../lib/dom.js";
import { bytes, duration } from "../lib/format.js";
import { param } from "../lib/router.js";
import { openDialog, warning } from "./dialog.js";
import { field, input } from "./form.js";
import { filterBox, filterSwitch, matchesFilter, noMatch, pagedTable, toolbar } from "./table.js";
import { badge, button, empty, loaded, muted } from "./widgets.js";

/** @typedef {Api.Configs["configs"][number]} Config */
/**
 * @typedef {object} ConfigOwner
 * @property {string} name "topic orders"
 * @property {Config["source"]} source Of the values that are set for it.
 * @property {import("../lib/watch.js").Resource<Api.Configs>} resource
 * @property {(body: Api.ConfigChanges) => Promise<unknown>} change
 * @property {(body: Api.PreviewedConfigs, signal: AbortSignal) => Promise<Api.DeletionPreview>} [preview] Of an owner that has records.
 */

/** @type {Record<Config["source"], string>} */
const SOURCES = {
    DYNAMIC_TOPIC_CONFIG: "Topic",
    DYNAMIC_BROKER_CONFIG: "Broker",
    DYNAMIC_DEFAULT_BROKER_CONFIG: "All brokers",
    DYNAMIC_GROUP_CONFIG: "Group",
    STATIC_BROKER_CONFIG: "server.properties",
    DEFAULT_CONFIG: "Default",
    UNKNOWN: "Unknown",
};
const DELETES_RECORDS = /retention\.(ms|bytes|hours|minutes)$|cleanup\.policy$|^remote\.(storage|backup)\.enable$/;
/** @type {Record<string, string>} What else a change can cost, which has no count. */
const RISKS = {
    "deleted.topic.retention.ms": "a shorter time also erases the topics that are deleted already, for good.",
    "remote.backup.delete.delay.ms": "a shorter time deletes the backup's past for good.",
    "offsets.retention.minutes": "a shorter time deletes the offsets of idle groups.",
    "unclean.leader.election.enable": "while this is true, a replica that is out of sync can become the leader, and acknowledged records can be lost.",
};

/**
 * "(7 d)" for a retention.ms of 604800000.
 * @param {Config} config
 */
function inUnits({ name, value }) {
    const number = Number(value);
    if (!(number >= 1024 && number <= Number.MAX_SAFE_INTEGER)) {
        return null;
    }
    return name.endsWith(".ms") ? `(${duration(number)})` : name.endsWith(".bytes") ? `(${bytes(number)})` : null;
}

/**
 * Returns null if the change takes effect and is about to delete nothing.
 * @param {ConfigOwner} owner
 * @param {string} name
 * @param {string | null} value
 * @param {AbortSignal} signal
 */
async function changeWarning(owner, name, value, signal) {
    const found = await owner.preview?.({ configs: { [name]: value } }, signal).then(preview => preview.warning ?? preview.note,
        error => DELETES_RECORDS.test(name) && `this change may delete records that cannot be counted: ${asApiError(error).message}`);
    const text = found || (value !== "false" && Object.hasOwn(RISKS, name) && RISKS[name]);
    return text ? warning(text) : null;
}

/**
 * @param {ConfigOwner} owner
 * @param {Config} [config] Without it, the dialog asks for the name.
 */
function editConfig(owner, config) {
    openDialog({
        title: config ? `Edit ${config.name}` : `Set a config of ${owner.name}`,
        action: "Save",
        body: values => [
            config ? config.doc && h("p.muted", null, config.doc) : field("Name", input("name", { required: true })),
            field("Value", input("value", { value: config?.value, type: config?.sensitive ? "password" : "text" }),
                config?.default && `Default: ${config.default}`),
            DELETES_RECORDS.test(config?.name ?? values.name ?? "") && h("p.warn", null, "This config can make brokers delete records for good."),
        ],
        warn: (values, closed) => changeWarning(owner, config?.name ?? values.name.trim(), values.value, closed),
        submit: async values => {
            const name = config?.name ?? values.name.trim();
            await owner.change({ configs: { [name]: values.value } });
            return `Set ${name} of ${owner.name}`;
        },
    });
}

/**
 * @param {ConfigOwner} owner
 * @param {Config} config
 */
function resetConfig(owner, { name }) {
    openDialog({
        title: `Reset ${name}?`,
        action: "Reset",
        danger: true,
        body: () => h("p", null, `The value that is set for ${owner.name} is removed, and the default applies.`,
            DELETES_RECORDS.test(name) && " This can make brokers delete records for good."),
        warn: (values, closed) => changeWarning(owner, name, null, closed),
        submit: async () => {
            await owner.change({ configs: { [name]: null } });
            return `Reset ${name} of ${owner.name}`;
        },
    });
}

/** @param {ConfigOwner} owner */
export function configsCard(owner) {
    const isOwn = (/** @type {Config} */ config) => config.source === owner.source;
    return h("section.card", { key: "configs" },
        toolbar(filterBox("Filter configs"), filterSwitch("Hide defaults", "changed"),
            h("div.actions", null, button("Set a config", () => editConfig(owner)))),
        loaded(owner.resource, ({ configs }) => pagedTable({
            label: "Configs",
            stacked: true,
            rows: configs.filter(config => matchesFilter(config.name) && !(param("changed") && config.source === "DEFAULT_CONFIG"))
                .sort((a, b) => Number(isOwn(b)) - Number(isOwn(a)) || a.name.localeCompare(b.name)),
            key: config => config.name,
            none: noMatch() ?? empty("No config is set"),
            columns: [
                { title: "Name", kind: "name", cell: config => h("span.mono", { title: config.doc }, config.name) },
                {
                    title: "Value", kind: "text",
                    cell: config => config.sensitive ? muted("hidden") : [h("span.mono", null, config.value ?? muted("null")), " ", muted(inUnits(config))],
                },
                { title: "Source", kind: "wide", cell: config => config.source === "DEFAULT_CONFIG" ? muted("Default") : badge(SOURCES[config.source], isOwn(config) ? "accent" : "") },
                {
                    title: "Actions", kind: "buttons",
                    cell: config => [
                        isOwn(config) && button("Reset", () => resetConfig(owner, config), "small quiet", `Reset ${config.name}`),
                        config.readOnly ? muted("Read-only") : button("Edit", () => editConfig(owner, config), "small quiet", `Edit ${config.name}`),
                    ],
                },
            ],
        })));
}
