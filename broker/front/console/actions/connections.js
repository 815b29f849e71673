// The dialog that closes connections, and what the dialog that deletes a topic says about its clients.
import { call } from "../lib/api.js";
import { h } from "../lib/dom.js";
import { plural, printable } from "../lib/format.js";
import { watch } from "../lib/watch.js";
import { openDialog, unchanged } from "../ui/dialog.js";
import { notice } from "../ui/widgets.js";

const NAMED_MAX = 10;

/** @param {{message: string}[]} problems */
export function incompleteNotice(problems) {
    return problems.length > 0 && notice("warn", `This is incomplete: ${problems.map(problem => problem.message).join("; ")}.`);
}

/** @param {string} topic */
export function recentClientsNote(topic) {
    const { data } = watch("GET /v1/connections", { topic, recent: true, closed: true, by: "client-id" });
    const names = (data?.connections ?? []).map(({ clientId, user }) => printable(`${clientId ?? "no client id"} (${user ?? "several users"})`));
    const more = names.length > NAMED_MAX ? ` and ${names.length - NAMED_MAX} more` : "";
    return data && [
        names.length > 0 && h("p.bad", null, `In the last minute it was used by ${names.slice(0, NAMED_MAX).join(", ")}${more}.`),
        incompleteNotice(data.problems),
    ];
}

/** @param {Api.Routes["POST /v1/connections/close"]["body"]} filter */
export function closeConnections(filter) {
    openDialog({
        title: "Close connections?",
        action: "Close connections",
        danger: true,
        body: () => h("p", null,
            "Clients reconnect, unless a removed credential, an ACL or a quota keeps them out. A producer without idempotence may write duplicates."),
        preview: async (_, signal) => {
            const { matched, problems } = await call("POST /v1/connections/close", { body: { ...filter, dryRun: true }, signal });
            return [h("p", null, `This closes ${plural(matched, "connection")}.`), incompleteNotice(problems)];
        },
        submit: async () => {
            const { matched, problems } = await call("POST /v1/connections/close", { body: filter });
            if (!matched && !problems.length) {
                return unchanged("no such connection is open");
            }
            const summary = `Closed ${plural(matched, "connection")}`;
            return problems.length ? { tone: "warn", summary, detail: incompleteNotice(problems) } : summary;
        },
    });
}
