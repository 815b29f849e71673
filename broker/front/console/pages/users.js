// The SCRAM users, and the dialogs that create, change and delete them.
import { call } from "../lib/api.js";
import { h } from "../lib/dom.js";
import { whole } from "../lib/format.js";
import { href } from "../lib/router.js";
import { session } from "../lib/session.js";
import { watch } from "../lib/watch.js";
import { openDialog, warning } from "../ui/dialog.js";
import { checkbox, exactName, field, input, select } from "../ui/form.js";
import { cairnCommand } from "../ui/kafka.js";
import { filterBox, matchesFilter, noMatch, pagedTable, toolbar } from "../ui/table.js";
import { addButton, badge, button, empty, loaded, pageHead } from "../ui/widgets.js";

/** @typedef {Api.Routes["GET /v1/users"]["response"]["users"][number]} User */

const MECHANISMS = /** @type {const} */ (["SCRAM-SHA-256", "SCRAM-SHA-512"]);

/** @param {User} user */
function mechanismsOf(user) {
    return user.credentials.map(credential => credential.mechanism);
}

/** @param {string[]} preset The mechanisms that are chosen at first. */
function passwordFields(preset) {
    return [
        field("Password", input("password", { type: "password", required: true, autocomplete: "new-password" })),
        field("Mechanism", select("mechanism", [["", "Both"], ...MECHANISMS.map(name => /** @type {[string, string]} */ ([name, name]))],
            { value: preset.length === 1 ? preset[0] : "" })),
    ];
}

/**
 * @param {string} user
 * @param {Record<string, string>} values
 */
function putPassword(user, { password, mechanism, force }) {
    return call("PUT /v1/users/{user}", { params: { user }, body: { password, mechanism: MECHANISMS.find(known => known === mechanism), force: Boolean(force) } });
}

/** @param {User} user */
function lockoutFields(user) {
    return user.usedByNodes && [
        h("p.bad", null, "The nodes log in to each other as this user. Without its password the cluster stops serving, also after a restart."),
        checkbox("force", "Force it: the nodes no longer need this password"),
    ];
}

function createUser() {
    openDialog({
        title: "Create user",
        action: "Create",
        body: () => [field("Name", input("name", { required: true })), passwordFields([])],
        warn: async ({ name }) => {
            const prefix = session.info?.oidcPrefix;
            return prefix && name.startsWith(prefix) && warning(`this password logs in as the single sign-on user ${name.slice(prefix.length)}.`);
        },
        submit: async values => {
            const { users } = await call("GET /v1/users");
            if (users.some(other => other.name === values.name)) {
                throw new Error(`User ${values.name} exists already. Use “Change password” in its row.`);
            }
            await putPassword(values.name, values);
            return `Created user ${values.name}`;
        },
    });
}

/** @param {User} user */
function changePassword(user) {
    openDialog({
        title: `Change the password of ${user.name}`,
        action: "Change password",
        body: () => [passwordFields(mechanismsOf(user)), lockoutFields(user)],
        warn: async ({ mechanism }) => {
            const kept = mechanism && mechanismsOf(user).find(other => other !== mechanism);
            return kept && warning(`the old password still logs in with ${kept}. Choose Both to end that.`);
        },
        submit: async values => {
            await putPassword(user.name, values);
            return `Changed the password of ${user.name}`;
        },
    });
}

/** @param {User} user */
function deleteUser(user) {
    openDialog({
        title: `Delete user ${user.name}?`,
        action: "Delete user",
        danger: true,
        body: () => [
            h("p", null, "Its SCRAM credentials are deleted, so it can no longer log in with them, and its connections are closed. Its ACLs and quotas stay."),
            lockoutFields(user),
        ],
        submit: async ({ force }) => {
            await call("DELETE /v1/users/{user}", { params: { user: user.name, force: Boolean(force) } });
            return `Deleted user ${user.name}`;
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
            { title: "Name", kind: "name", cell: user => [exactName(user.name), " ", user.usedByNodes && badge("Used by the nodes", "accent")] },
            {
                title: "Mechanisms", kind: "wide",
                cell: user => h("span.chips", null, user.credentials.map(({ mechanism, iterations }) => h("span", { title: `${whole(iterations)} iterations` }, badge(mechanism)))),
            },
            { title: "Access", kind: "wide", cell: user => h("a", { href: href(["acls"], { user: user.name }) }, "ACLs") },
            {
                title: "Actions", kind: "buttons",
                cell: user => [
                    button("Change password", () => changePassword(user), "small quiet", `Change password of ${user.name}`),
                    button("Delete", () => deleteUser(user), "small quiet danger", `Delete ${user.name}`),
                ],
            },
        ],
    });
}

export function usersPage() {
    const list = watch("GET /v1/users");
    return [
        pageHead({ title: "Users", actions: addButton("Create user", createUser) }),
        h("section.card", null, toolbar(filterBox("Filter users")), loaded(list, ({ users }) => userTable(users))),
    ];
}
