// The ACLs, and the dialogs that create and delete them.
import { call } from "../lib/api.js";
import { h } from "../lib/dom.js";
import { plural, sentence } from "../lib/format.js";
import { param, setParams } from "../lib/router.js";
import { watch } from "../lib/watch.js";
import { openDialog, unchanged } from "../ui/dialog.js";
import { checkbox, exactName, field, fieldRow, input, select } from "../ui/form.js";
import { filterBox, matchesFilter, noMatch, pagedTable, toolbar } from "../ui/table.js";
import { addButton, badge, button, empty, facts, loaded, muted, pageHead } from "../ui/widgets.js";

/** @type {Record<string, Api.Acl["operation"][]>} By resource type. */
const OPERATIONS = {
    TOPIC: ["READ", "WRITE", "DESCRIBE", "CREATE", "DELETE", "ALTER", "DESCRIBE_CONFIGS", "ALTER_CONFIGS", "ALL"],
    GROUP: ["READ", "DESCRIBE", "DELETE", "DESCRIBE_CONFIGS", "ALTER_CONFIGS", "ALL"],
    CLUSTER: ["DESCRIBE", "CREATE", "ALTER", "DESCRIBE_CONFIGS", "ALTER_CONFIGS", "CLUSTER_ACTION", "IDEMPOTENT_WRITE", "ALL"],
    TRANSACTIONAL_ID: ["WRITE", "DESCRIBE", "TWO_PHASE_COMMIT", "ALL"],
    DELEGATION_TOKEN: ["DESCRIBE", "ALL"],
    USER: ["CREATE_TOKENS", "DESCRIBE_TOKENS", "ALL"],
};

/**
 * @param {string[]} names
 * @returns {[string, string][]}
 */
function labelled(names) {
    return names.map(name => [name, sentence(name)]);
}

/** @param {Record<string, string>} values */
function aclFields({ resourceType = "TOPIC" }) {
    return [
        fieldRow(
            field("Principal", input("principal", { required: true, placeholder: "User:alice" })),
            field("Host", input("host", { required: true, value: "*" })),
            field("Permission", select("permission", labelled(["ALLOW", "DENY"])))),
        fieldRow(
            field("Resource type", select("resourceType", labelled(Object.keys(OPERATIONS)))),
            resourceType !== "CLUSTER" && [
                field("Resource name", input("resourceName", { required: true, placeholder: "* for all" })),
                field("Pattern type", select("patternType", labelled(["LITERAL", "PREFIXED"]))),
            ]),
        h("fieldset", { key: resourceType }, h("legend", null, "Operations"),
            fieldRow(OPERATIONS[resourceType].map(operation => checkbox(operation, sentence(operation))))),
    ];
}

/** @param {Api.Acl} acl */
function keyOf(acl) {
    return [acl.principal, acl.resourceType, acl.resourceName, acl.patternType, acl.operation, acl.permission, acl.host].join("\n");
}

function createAcls() {
    openDialog({
        title: "Create ACL",
        action: "Create",
        body: aclFields,
        submit: async values => {
            const { principal, host, permission, resourceType, resourceName = "kafka-cluster", patternType = "LITERAL" } = values;
            const acls = OPERATIONS[resourceType].filter(operation => values[operation]).map(operation =>
                /** @type {Api.Acl} */ ({ principal, host, permission, resourceType, resourceName, patternType, operation }));
            if (!acls.length) {
                throw new Error("Choose at least one operation.");
            }

            const existing = new Set((await call("GET /v1/acls", { params: { principal } })).acls.map(keyOf));
            const added = acls.filter(acl => !existing.has(keyOf(acl)));
            await call("POST /v1/acls", { body: { acls } });
            return added.length ? `Created ${plural(added.length, "ACL")}` : unchanged("these ACLs exist already");
        },
    });
}

/** @param {Api.Acl} acl */
function resource({ resourceType, resourceName, patternType }) {
    return [muted(sentence(resourceType)), " ", h("span.mono", null, exactName(resourceName)), " ", patternType === "PREFIXED" && badge("Prefixed")];
}

/** @param {Api.Acl} acl */
function deleteAcl(acl) {
    openDialog({
        title: "Delete this ACL?",
        action: "Delete ACL",
        danger: true,
        body: () => facts([
            ["Principal", exactName(acl.principal)], ["Host", acl.host], ["Permission", sentence(acl.permission)],
            ["Operation", sentence(acl.operation)], ["Resource", resource(acl)],
        ]),
        submit: async () => {
            const { acls } = await call("DELETE /v1/acls", { params: acl });
            return acls.length ? `Deleted ${plural(acls.length, "ACL")}` : unchanged("the ACL was deleted already");
        },
    });
}

/** @param {Api.Acl[]} acls */
function aclTable(acls) {
    const user = param("user");
    // Only a token says which groups a user has.
    const applying = acls.filter(({ principal }) => !user || principal === `User:${user}` || principal === "User:*" || principal.startsWith("Group:"));
    return pagedTable({
        label: "ACLs",
        stacked: true,
        rows: applying.filter(acl => matchesFilter(acl.principal, acl.resourceName, acl.host)).sort((a, b) => keyOf(a) < keyOf(b) ? -1 : 1),
        key: keyOf,
        none: noMatch() ?? empty(user ? `No ACL applies to User:${user}` : "No ACLs", "Only super.users have access, unless allow.everyone.if.no.acl.found is set."),
        columns: [
            { title: "Principal", kind: "text", cell: acl => exactName(acl.principal) },
            { title: "Permission", cell: acl => badge(sentence(acl.permission), acl.permission === "ALLOW" ? "good" : "bad") },
            { title: "Operation", cell: acl => sentence(acl.operation) },
            { title: "Resource", kind: "name", cell: resource },
            { title: "Host", kind: "titled", cell: acl => h("span.mono", null, acl.host) },
            { title: "Actions", kind: "buttons", cell: acl => button("Delete", () => deleteAcl(acl), "small quiet danger", `Delete ${sentence(acl.operation)} on ${acl.resourceName} for ${acl.principal}`) },
        ],
    });
}

function userFilter() {
    return param("user") && h("div.actions", null, muted(`Those that apply to User:${param("user")}, and any for groups, whose members are unknown here`),
        button("Show all", () => setParams({ user: null, page: null }), "small"));
}

export function aclsPage() {
    const list = watch("GET /v1/acls");
    const disabled = list.error?.code === "SECURITY_DISABLED";
    return [
        pageHead({ title: "ACLs", actions: !disabled && addButton("Create ACL", createAcls) }),
        h("section.card", null, disabled
            ? empty("Authorization is off", "Every client may do everything. To use ACLs, set super.users and this in the server.properties of every node:",
                "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer")
            : [toolbar(filterBox("Filter by principal or resource"), userFilter()), loaded(list, ({ acls }) => aclTable(acls))]),
    ];
}
