// The SCRAM users, and the dialogs that create, change and delete them.
import { call } from "../lib/api.js";
import { h } from "../lib/dom.js";
import { whole } from "../lib/format.js";
import { href } from "../lib/router.js";
import { watch } from "../lib/watch.js";
import { openDialog } from "../ui/dialog.js";
import { field, input, select } from "../ui/form.js";
import { cairnCommand } from "../ui/kafka.js";
import { filterBox, matchesFilter, noMatch, pagedTable, toolbar } from "../ui/table.js";
import { addButton, badge, button, empty, loaded, pageHead } from "../ui/widgets.js";

/** @typedef {Api.Routes["GET /v1/users"]["response"]["users"][number]} User */

const MECHANISMS = /** @type {const} */ (["SCRAM-SHA-256", "SCRAM-SHA-512"]);

/**
 * @param {string | null} user null: the dialog asks for a new one.
 * @param {User[]} existing
 */
function setPassword(user, existing) {
    openDialog({
        title: user === null ? "Create user" : `Change the password of ${user}`,
        action: user === null ? "Create" : "Change password",
        body: () => [
            user === null && field("Name", input("name", { required: true })),
            field("Password", input("password", { type: "password", required: true, autocomplete: "new-password" })),
            field("Mechanism", select("mechanism", [["", "Both"], ...MECHANISMS.map(name => /** @type {[string, string]} */ ([name, name]))])),
        ],
        submit: async ({ name, password, mechanism }) => {
            if (existing.some(other => other.name === name)) {
                throw new Error(`User ${name} exists already. Use “Change password” in its row.`);
            }
            await call("PUT /v1/users/{user}", { params: { user: user ?? name }, body: { password, mechanism: MECHANISMS.find(known => known === mechanism) } });
            return user === null ? `Created user ${name}` : `Changed the password of ${user}`;
        },
    });
}

/** @param {string} user */
function deleteUser(user) {
    openDialog({
        title: `Delete user ${user}?`,
        action: "Delete user",
        danger: true,
        body: () => h("p", null, "Its SCRAM credentials are deleted, so it can no longer log in with them, and its connections are closed. Its ACLs and quotas stay."),
        submit: async () => {
            await call("DELETE /v1/users/{user}", { params: { user } });
            return `Deleted user ${user}`;
        },
    });
}

/** @param {User[]} users */
function userTable(users) {
    return pagedTable({
        label: "Users",
        rows: users.filter(user => matchesFilter(user.name)),
        key: user => user.name,
        none: noMatch() ?? (!users.length && empty("No SCRAM users", "Create one with the button above, or from a shell:", cairnCommand("user", "add", "alice"))),
        columns: [
            { title: "Name", kind: "name", cell: user => user.name },
            {
                title: "Mechanisms", kind: "wide",
                cell: user => h("span.chips", null, user.credentials.map(({ mechanism, iterations }) => h("span", { title: `${whole(iterations)} iterations` }, badge(mechanism)))),
            },
            { title: "Access", kind: "wide", cell: user => h("a", { href: href(["acls"], { q: `User:${user.name}` }) }, "ACLs") },
            {
                title: "Actions", kind: "buttons",
                cell: ({ name }) => [
                    button("Change password", () => setPassword(name, []), "small quiet", `Change password of ${name}`),
                    button("Delete", () => deleteUser(name), "small quiet danger", `Delete ${name}`),
                ],
            },
        ],
    });
}

export function usersPage() {
    const list = watch("GET /v1/users");
    return [
        pageHead({ title: "Users", actions: addButton("Create user", () => setPassword(null, list.data?.users ?? [])) }),
        h("section.card", null, toolbar(filterBox("Filter users")), loaded(list, ({ users }) => userTable(users))),
    ];
}
