// A cluster that looks like a web shop's, with something to show on every page.
import { join } from "node:path";
import { click, fill, show, submit } from "./browser.js";
import { Cluster, waitFor } from "./cluster.js";

const TOPICS = {
    "orders": [6, 960], "payments": [3, 250], "shipments": [3, 60], "inventory.updates": [4, 820],
    "customers": [3, 90, "cleanup.policy=compact"], "notifications.email": [2, 64], "orders.dlq": [1, 0],
    "clickstream": [2, 600, "remote.storage.enable=true", "segment.bytes=1048576", "local.retention.ms=1000"],
};
const CITIES = ["Lisbon", "Oslo", "Kraków", "Ghent", "Turin", "Graz", "Leeds"];
const STATES = ["placed", "paid", "packed", "shipped", "delivered"];
const ACLS = [
    ["checkout", "WRITE", "TOPIC", "orders"], ["checkout", "WRITE", "TRANSACTIONAL_ID", "checkout-", "PREFIXED"],
    ["billing", "READ", "TOPIC", "payments"], ["billing", "READ", "GROUP", "billing"],
    ["analytics", "READ", "TOPIC", "*"], ["analytics", "READ", "TOPIC", "customers", "LITERAL", "DENY"],
];

/** Lines of the form key|value. */
export function orders(first, count) {
    return Array.from({ length: count }, (_, index) => {
        const number = first + index;
        const order = {
            orderId: 7100000 + number, status: STATES[number * 7 % 5], total: (1999 + number * 7919 % 24000) / 100, currency: "EUR",
            customer: { id: `c-${1000 + number * 31 % 8999}`, city: CITIES[number % 7] },
            items: [{ sku: `SKU-${100 + number * 13 % 899}`, quantity: 1 + number % 3 }], gift: number % 9 === 0,
        };
        return `${order.customer.id}|${JSON.stringify(order)}\n`;
    }).join("");
}

export function produceCommand(topic) {
    return ["produce", topic, "--key-separator", "|", "--header", "content-type=application/json", "--header", "source=checkout"];
}

async function addSecurity(cluster) {
    for (const user of ["checkout", "billing", "analytics"]) {
        await cluster.api("PUT", `/v1/users/${user}`, { password: `${user}-secret` });
    }
    const acls = ACLS.map(([user, operation, resourceType, resourceName, patternType, permission]) =>
        ({ principal: `User:${user}`, operation, resourceType, resourceName, patternType, permission }));
    await cluster.api("POST", "/v1/acls", { acls });
    await cluster.api("PATCH", "/v1/quotas", { entity: { user: "analytics" }, values: { consumer_byte_rate: 10485760, request_percentage: 50 } });
    await cluster.api("PATCH", "/v1/quotas", { entity: { user: "checkout" }, values: { producer_byte_rate: 52428800 } });
}

function refundSchema(moreFields) {
    const fields = [
        { name: "orderId", type: "long" }, { name: "amount", type: "shop.Money" },
        { name: "reason", type: { type: "enum", name: "Reason", symbols: ["DAMAGED", "LATE", "OTHER"] } },
    ];
    return { type: "record", name: "Refund", namespace: "shop", fields: [...fields, ...moreFields] };
}

/** Registers two versions with a reference, and produces records by the second. */
export async function addRefunds(cluster) {
    const money = { type: "record", name: "shop.Money", fields: [{ name: "cents", type: "long" }, { name: "currency", type: "string" }] };
    const references = [{ name: "shop.Money", subject: "shop.Money", version: 1 }];
    await cluster.cairn(["topic", "create", "refunds"]);
    await cluster.api("POST", "/v1/subjects/shop.Money/versions", { schema: JSON.stringify(money) });
    for (const moreFields of [[], [{ name: "city", type: "string", default: "" }]]) {
        await cluster.api("POST", "/v1/subjects/refunds-value/versions", { schema: JSON.stringify(refundSchema(moreFields)), references });
    }

    const records = CITIES.map((city, index) => ({
        key: `c-${1000 + index}`,
        value: `{"orderId":${9007199254740993n + BigInt(2 * index)},"amount":{"cents":${1999 + 700 * index},"currency":"EUR"},"reason":"LATE","city":"${city}"}`,
    }));
    await cluster.api("POST", "/v1/topics/refunds/records?valueSubject=refunds-value", { records });
}

/** Kills the first broker and starts it again. */
export async function failOver(cluster) {
    await cluster.kill(cluster.nodes[0].process);
    await waitFor(async () => (await cluster.api("GET", "/v1/cluster")).brokers.some(broker => !broker.alive), "the broker to be fenced");
    cluster.startNode(cluster.nodes[0]);
    await waitFor(async () => (await cluster.api("GET", "/v1/cluster")).underReplicated === 0, "the broker to catch up");
}

/** `cleanUp(function)` is told how to end what this starts. */
export async function startShop(cleanUp) {
    const source = new Cluster({ size: 1 });
    const cluster = new Cluster({
        secure: true,
        configs: (node, { directory }) => ({
            "broker.rack": `eu-west-1${"abc"[node.id - 1]}`,
            "min.insync.replicas": 2,
            "schema.registry.listeners": `http://${node.host}:8081`,
            "remote.log.storage.system.enable": true,
            "remote.log.storage.url": `file://${join(directory, "store")}`,
            "remote.log.manager.task.interval.ms": 1000,
        }),
    });
    cleanUp(() => Promise.all([cluster.close(), source.close()]));
    await Promise.all([cluster.start(), source.start()]);
    await Promise.all(Object.entries(TOPICS).map(async ([topic, [partitions, records, ...configs]]) => {
        await cluster.cairn(["topic", "create", topic, "--partitions", partitions, ...configs.flatMap(config => ["--config", config])]);
        await cluster.cairn(produceCommand(topic), orders(0, records));
    }));
    await source.cairn(produceCommand("legacy.invoices"), orders(0, 50));
    await Promise.all([
        cluster.cairn(["mirror", "create", "old-datacenter", "--source", source.bootstrap]),
        cluster.cairn(["topic", "create", "scratch", "--replication-factor", 2]),
        cluster.cairn(["consume", "orders", "--group", "analytics", "--count", 800, "--format", "%o"]),
        cluster.cairn(["consume", "inventory.updates", "--group", "search-indexer", "--count", 300, "--format", "%o"]),
        addSecurity(cluster),
        addRefunds(cluster),
    ]);
    for (const [topic, group] of [["payments", "billing"], ["orders", "billing-audit"], ["orders", "fulfillment"], ["orders", "fulfillment"], ["shipments", "tracking"]]) {
        cluster.background(["consume", topic, "--group", group]);
    }
    await waitFor(async () => (await cluster.api("GET", "/v1/consumer-groups")).groups.filter(group => group.members).length === 4, "the consumers");
    return cluster;
}

async function openRecord(page) {
    await page.locator("button.expand").nth(1).click();
    await page.locator(".record").waitFor();
}

async function checkSchema(page) {
    await page.getByLabel("Schema", { exact: true }).fill(JSON.stringify(refundSchema([{ name: "approver", type: "string" }]), null, 2));
    await click(page, "Check");
    await page.getByText("Not compatible").waitFor();
}

async function produceBySchema(page) {
    await page.getByRole("link", { name: "refunds-value" }).waitFor();
    await click(page, "Produce");
}

async function downloadDecoded(page) {
    await page.getByLabel("Match").waitFor();
    await click(page, "Download");
    await fill(page, { Format: "CSV, decoded" });
}

async function previewReset(page) {
    await click(page, "Reset offsets");
    await fill(page, { "Reset to": "Shift by", "Records": "-100" });
    await submit(page, "Preview");
}

/** Every view by name: its path, and what to do there. */
export const VIEWS = {
    "overview": [""],
    "brokers": ["brokers"],
    "broker": ["brokers/2"],
    "broker-maintenance": ["brokers/2", page => click(page, "Begin maintenance")],
    "broker-configs": ["brokers/2/configs"],
    "topics": ["topics"],
    "create-topic": ["topics", page => click(page, "Create topic")],
    "messages": ["topics/orders/messages?contains=Oslo"],
    "record": ["topics/orders/messages", openRecord],
    "download": ["topics/orders/messages", page => click(page, "Download")],
    "republish": ["topics/orders/messages", page => openRecord(page).then(() => click(page, "Republish"))],
    "consumer-offsets": ["topics/__consumer_offsets/messages", openRecord],
    "empty-topic": ["topics/orders.dlq"],
    "produce": ["topics/orders.dlq", page => click(page, "Produce")],
    "partitions": ["topics/orders/partitions"],
    "topic-consumers": ["topics/orders/consumers"],
    "topic-producers": ["topics/orders/producers"],
    "topic-configs": ["topics/clickstream/configs"],
    "deleted-topics": ["topics?deleted=1"],
    "groups": ["groups"],
    "group": ["groups/analytics"],
    "reset-offsets": ["groups/analytics", previewReset],
    "group-members": ["groups/fulfillment/members"],
    "group-rebalances": ["groups/fulfillment/rebalances"],
    "schemas": ["schemas"],
    "register-schema": ["schemas", page => click(page, "Register schema")],
    "subject": ["schemas/refunds-value"],
    "subject-compare": ["schemas/refunds-value/compare"],
    "subject-check": ["schemas/refunds-value/check", checkSchema],
    "decoded-record": ["topics/refunds/messages", openRecord],
    "download-decoded": ["topics/refunds/messages", downloadDecoded],
    "produce-by-schema": ["topics/refunds/messages", produceBySchema],
    "failovers": ["failovers"],
    "doctor": ["doctor"],
    "balancer": ["balancer"],
    "reassignments": ["reassignments"],
    "mirrors": ["mirrors"],
    "tiered-storage": ["tiered-storage"],
    "backup": ["backup"],
    "acls": ["acls"],
    "create-acl": ["acls", page => click(page, "Create ACL")],
    "users": ["users"],
    "quotas": ["quotas"],
};

/** Calls `visit(name)` while each view is shown. */
export async function visitViews(page, visit, names = Object.keys(VIEWS)) {
    for (const name of names) {
        const [path, act] = VIEWS[name];
        await show(page, path);
        await act?.(page);
        await visit(name);
        await page.keyboard.press("Escape");
    }
}
