// The dialogs that undelete a topic and delete it permanently, and what the dialog that deletes one says about that.
import { call } from "../lib/api.js";
import { h } from "../lib/dom.js";
import { dateTime, duration } from "../lib/format.js";
import { watch } from "../lib/watch.js";
import { openDialog, warning } from "../ui/dialog.js";
import { checkbox, field, input } from "../ui/form.js";

const PARTITIONS_MAX = 10000; // DELETED_PARTITIONS_MAX of broker/base/metadata/deleted_topics.h.
const REGISTRY_TOPIC = "_schemas";

/**
 * Follows controller_why_not_kept(). A topic's description does not say whether it is mirrored.
 * @param {Api.Topic} topic
 * @param {number} retentionMs
 */
function whyNotKept({ name, partitionCount }, retentionMs) {
    if (retentionMs === 0) {
        return "deleted.topic.retention.ms is 0";
    }
    if (name === REGISTRY_TOPIC) {
        return "it is the schema registry's topic";
    }
    return partitionCount > PARTITIONS_MAX ? "it has more than 10,000 partitions" : null;
}

/**
 * Says for how long the topic could be undeleted, and promises nothing while that is not known.
 * @param {Api.Topic} topic
 */
export function undeleteNote(topic) {
    const { data, error } = watch("GET /v1/deleted-topics");
    if (error) {
        return h("p.bad", null, `It may not be possible to undelete it: ${error.message}`);
    }
    if (!data) {
        return h("p.muted", null, "Checking whether it can be undeleted…");
    }

    const reason = whyNotKept(topic, data.retentionMs);
    return reason
        ? h("p.bad", null, `It cannot be undeleted, because ${reason}.`)
        : h("p", null, `It can be undeleted for ${duration(data.retentionMs)}, unless a disk is nearly full or a mirror is copying to it.`);
}

/** @param {Api.DeletedTopic} topic */
export function undeleteTopic({ name, id, deletedMs }) {
    openDialog({
        title: `Undelete topic ${name}`,
        action: "Undelete",
        body: values => [
            h("p", null, `It returns with the records, configs and group offsets that it had at ${dateTime(deletedMs)}.`),
            field("Name", input("name", { required: true, maxlength: 249, value: name }),
                "With another name, stop its producers and consumers first: they could follow it."),
            checkbox("replace", "Replace the topic that has this name"),
            Boolean(values.replace) && h("p.bad", null, "That topic is deleted, and can be undeleted in turn. Stop its producers and consumers first."),
            field("retention.ms", input("retention", { type: "number", min: -1, placeholder: "Unchanged" }),
                "Older records are deleted once the topic is back. -1 keeps all."),
        ],
        warn: async values => values.replace && warning(`the topic that is now named ${values.name.trim()} is deleted.`),
        submit: async values => {
            const configs = values.retention ? { "retention.ms": values.retention } : undefined;
            const body = { id, newName: values.name.trim(), replace: Boolean(values.replace), configs };
            const undeleted = await call("POST /v1/deleted-topics/{topic}/undelete", { params: { topic: name }, body });

            const summary = `Undeleted topic ${undeleted.name}`;
            const detail = undeleted.warnings.map(text => h("p", null, text));
            return detail.length ? { tone: "warn", summary, detail } : summary;
        },
    });
}

/** @param {Api.DeletedTopic} topic */
export function deletePermanently({ name, id, deletedMs }) {
    openDialog({
        title: `Delete topic ${name} permanently?`,
        action: "Delete permanently",
        danger: true,
        confirmName: name,
        body: () => h("p", null, `The topic that was deleted at ${dateTime(deletedMs)} can then no longer be undeleted. If it has a table, that is dropped too, with its files.`),
        submit: async () => {
            await call("DELETE /v1/topics/{topic}", { params: { topic: name, permanent: true, id } });
            return `Deleted topic ${name} permanently, with its table if it had one`;
        },
    });
}
