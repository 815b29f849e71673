// No destructive step goes through unread or unasked, and no success is reported for what did not work.
import assert from "node:assert/strict";
import { join } from "node:path";
import { flaws } from "./accessibility.js";
import { click, fill, logIn, show, submit } from "./browser.js";
import { waitFor } from "./cluster.js";
import { changesOf, create, hammer } from "./dialogs.js";
import { consoleTests, plainCluster, row, see } from "./fixture.js";

const anonymousTest = consoleTests(plainCluster({
    secure: true,
    configs: ({ host }, cluster) => ({
        "listeners": `CLIENTS://${host}:9095,NODES://${host}:9094,PLAINTEXT://${host}:9092,CONTROLLER://${host}:9093`,
        "listener.security.protocol.map": "CLIENTS:SASL_PLAINTEXT,NODES:SASL_PLAINTEXT,PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT",
        "inter.broker.listener.name": "NODES",
        "sasl.mechanism.inter.broker.protocol": "SCRAM-SHA-512",
        "listener.name.nodes.sasl.enabled.mechanisms": "SCRAM-SHA-512",
        "listener.name.nodes.scram-sha-512.sasl.jaas.config":
            'org.apache.kafka.common.security.scram.ScramLoginModule required username="broker" password="line";',
        "super.users": "User:admin;User:broker;User:ANONYMOUS",
        "schema.registry.listeners": `http://${host}:8081`,
        "remote.log.storage.system.enable": true,
        "remote.log.storage.url": `file://${join(cluster.directory, "store")}`,
        "remote.log.manager.task.interval.ms": 200,
        "log.retention.check.interval.ms": 200,
    }),
}));

function test(name, body, user = "admin") {
    anonymousTest(name, async (page, cluster) => {
        await logIn(page, user);
        await see(page.getByRole("banner"), `User:${user}`);
        await body(page, cluster);
    });
}

async function setConfig(page, name, value) {
    await click(page, "Set a config");
    await fill(page, { Name: name, Value: value });
    await submit(page, "Save");
}

const allow = (principal, resourceName) => ({ principal, resourceName, resourceType: "TOPIC", operation: "READ" });

test("a second Enter, a held one and a double click confirm nothing", async (page, cluster) => {
    await create(cluster, "precious", 12);
    await cluster.cairn(["consume", "precious", "--group", "readers", "--until-end"]);
    const changes = changesOf(page);

    await show(page, "groups/readers");
    await click(page, "Reset offsets");
    await page.getByRole("button", { name: "Preview" }).press("Enter");
    await hammer(page);
    await click(page, "Cancel");

    await show(page, "topics/precious/partitions");
    await click(page, "Reassign");
    await page.getByRole("button", { name: "Preview" }).dblclick();
    await hammer(page);
    await click(page, "Cancel");

    await page.getByRole("button", { name: "Add partitions" }).focus();
    await page.keyboard.down("Enter");
    await page.getByLabel("New total").waitFor();
    await page.keyboard.down("Enter");
    await page.keyboard.up("Enter");
    await click(page, "Cancel");

    await show(page, "topics/precious/configs?q=retention.ms");
    await click(page, "Edit retention.ms");
    await fill(page, { Value: "7" });
    await page.keyboard.press("Enter");
    await page.keyboard.press("Enter");
    await hammer(page);
    await see(page.getByRole("dialog"), "deletes 12 of 12 records");
    assert.deepEqual(changes.map(change => change.url()), []);

    await page.getByRole("button", { name: "Save anyway" }).press("Enter");
    await see(page, "Set retention.ms of topic precious");
});

test("the nodes' own user is deleted or changed only by force", async (page, cluster) => {
    await cluster.cairn(["user", "add", "broker"], "line\n");
    await show(page, "users");
    await see(row(page, "broker"), "Used by the nodes");
    await click(page, "Delete broker");
    await assert.rejects(submit(page, "Delete user"), /would lock them out/);
    assert.deepEqual(await flaws(page), []);
    await click(page, "Cancel");

    await click(page, "Change password of broker");
    await fill(page, { Password: "another" });
    await assert.rejects(submit(page, "Change password"), /would lock them out/);
    await fill(page, { Password: "line" });
    await page.getByLabel("Force it").check();
    const changes = changesOf(page);
    await submit(page, "Change password");
    assert.equal(changes[0].postDataJSON().force, true);
});

test("counts what switching off tiered storage or the backup deletes", async (page, cluster) => {
    await create(cluster, "saved", 5, "remote.backup.enable=true");
    await show(page, "topics/saved/configs");
    await setConfig(page, "remote.backup.enable", "false");
    await see(page.getByRole("dialog"), "deletes the backup of topic saved, with 5 records");
    await click(page, "Cancel");

    await create(cluster, "tiered", 7, "remote.storage.enable=true", "remote.log.delete.on.disable=true", "segment.ms=100", "local.retention.ms=1");
    const preview = () => cluster.api("POST", "/v1/topics/tiered/configs/preview", { configs: { "remote.storage.enable": "false" } });
    await waitFor(async () => (await preview()).records === 7, "the local segment to go");
    await show(page, "topics/tiered/configs");
    await setConfig(page, "remote.storage.enable", "false");
    await see(page.getByRole("dialog"), "deletes 7 of 7 records of topic tiered");
});

test("saves only the limits of a quota that were edited", async (page, cluster) => {
    const entity = { user: "shared" };
    await cluster.api("PATCH", "/v1/quotas", { entity, values: { producer_byte_rate: 1000, consumer_byte_rate: 1000 } });
    await show(page, "quotas");
    await click(page, "Edit User shared");
    await cluster.api("PATCH", "/v1/quotas", { entity, values: { consumer_byte_rate: 2000 } });
    await fill(page, { producer_byte_rate: "3000" });
    const changes = changesOf(page);
    await submit(page, "Save");
    assert.deepEqual(changes[0].postDataJSON().values, { producer_byte_rate: 3000 });
});

test("refuses a misspelt config, removes a stored one, and warns of one without effect", async (page, cluster) => {
    await cluster.cairn(["kafka-configs", "--alter", "--broker-defaults", "--add-config", "mesage.max.bytes=1"]);
    await show(page, "brokers/default");
    await assert.rejects(setConfig(page, "mesage.max.bytes", "2"), /did you mean message.max.bytes\?/);
    await click(page, "Cancel");
    await click(page, "Reset mesage.max.bytes");
    await submit(page, "Reset");
    await row(page, "mesage").waitFor({ state: "detached" });

    await setConfig(page, "background.threads", "2");
    await see(page.getByRole("dialog"), "has no effect");
});

test("says when an old password stays, and adds no mechanism", async (page, cluster) => {
    await cluster.api("PUT", "/v1/users/both", { password: "old" });
    await cluster.api("PUT", "/v1/users/single", { password: "old", mechanism: "SCRAM-SHA-512" });
    await show(page, "users");
    await click(page, "Change password of both");
    await fill(page, { Password: "new", Mechanism: "SCRAM-SHA-256" });
    await submit(page, "Change password");
    await see(page.getByRole("dialog"), "the old password still logs in with SCRAM-SHA-512");
    await click(page, "Cancel");

    await click(page, "Change password of single");
    await fill(page, { Password: "new" });
    const changes = changesOf(page);
    await submit(page, "Change password");
    assert.equal(changes[0].postDataJSON().mechanism, "SCRAM-SHA-512");
});

test("refuses names that would match nothing, and deletes an ACL that has one", async (page, cluster) => {
    await cluster.cairn(["kafka-acls", "--add", "--deny-principal", "user:eve", "--operation", "Read", "--topic", "orders*"]);
    await show(page, "acls");
    await click(page, "Delete Read on orders* for user:eve");
    await submit(page, "Delete ACL");
    await see(page, "Deleted 1 ACL");

    await click(page, "Create ACL");
    await page.getByLabel("Read", { exact: true }).check();
    for (const [mistake, error] of [
        [{ "Resource name": "orders " }, /white space/], [{ "Resource name": "orders*" }, /prefixed ACL/],
        [{ Principal: "user:eve" }, /capital U/], [{ Host: "localhost" }, /IP address/],
    ]) {
        await fill(page, { "Principal": "User:eve", "Host": "*", "Resource name": "orders", ...mistake });
        await assert.rejects(submit(page, "Create"), error);
    }

    await show(page, "users");
    await click(page, "Create user");
    await fill(page, { Name: "eve ", Password: "secret" });
    await assert.rejects(submit(page, "Create"), /white space/);
    await show(page, "quotas");
    await click(page, "Set quota");
    await fill(page, { User: "eve ", producer_byte_rate: "1000" });
    await assert.rejects(submit(page, "Save"), /white space/);
});

test("says that an old schema changes nothing, and shows in view why another is incompatible", async page => {
    const register = async schema => {
        await show(page, "schemas");
        await click(page, "Register schema");
        await fill(page, { Subject: "numbers", Schema: schema });
        await submit(page, "Register");
    };
    await register('"int"');
    await register('"long"');
    await register('"int"');
    await see(page, "Nothing changed: this schema is version 1 of numbers already");

    await assert.rejects(register('"boolean"'), error => /not compatible.*TYPE_MISMATCH/.test(error.message) && !error.message.includes("{errorType"));
    for (const size of [{ width: 1366, height: 641 }, { width: 390, height: 500 }]) {
        await page.setViewportSize(size);
        const { y, height } = await page.getByRole("dialog").getByRole("alert").boundingBox();
        assert.ok(y > 0 && y + height < size.height, `the error is at ${y} to ${y + height}`);
    }
});

test("says that nothing changed for a reassignment or a deletion of nothing", async (page, cluster) => {
    await create(cluster, "idle", 1);
    await show(page, "topics/idle/partitions");
    await click(page, "Reassign");
    await submit(page, "Preview");
    await submit(page, "Start reassignment");
    await see(page, "Nothing changed: the partitions have these replicas already");

    await click(page, "Delete records");
    await fill(page, { "Before offset": "0", "Type idle to confirm": "idle" });
    await submit(page, "Delete records");
    await see(page, "Nothing changed: there is no record before that offset");
});

test("a user's link shows the ACLs that apply to it", async (page, cluster) => {
    await cluster.api("PUT", "/v1/users/ann", { password: "secret" });
    await cluster.api("POST", "/v1/acls", { acls: [allow("User:ann", "hers"), allow("User:anna", "longer"), allow("User:*", "public"),
        allow("Group:ops", "theirs")] });
    await show(page, "users");
    await row(page, "ann").getByRole("link", { name: "ACLs" }).click();
    await see(page, "hers");
    await see(page, "public");
    await see(page, "theirs");
    await see(page, "whose members are unknown here");
    assert.equal(await row(page, "longer").count(), 0);
    await click(page, "Show all");
    await see(page, "longer");
});

test("goes back a page when the last ACL of one is deleted", async (page, cluster) => {
    await cluster.api("POST", "/v1/acls", { acls: Array.from({ length: 51 }, (_, index) => allow("User:paged", `t${100 + index}`)) });
    await show(page, "acls?q=paged&page=2");
    await click(page, "Delete Read on t150 for User:paged");
    await submit(page, "Delete ACL");
    await see(page, "t100");
    assert.equal(new URL(page.url()).hash, "#/acls?q=paged");
});

test("does not say that a group has no offsets when they are hidden", async (page, cluster) => {
    await create(cluster, "hidden", 1);
    await cluster.cairn(["consume", "hidden", "--group", "discreet", "--until-end"]);
    await cluster.api("POST", "/v1/acls", { acls: [{ ...allow("User:alice", "discreet"), resourceType: "GROUP" }] });
    await show(page, "groups/discreet");
    await see(page, "No committed offsets on topics that you may describe");
}, "alice");

test("a denial names the user and the kind of resource", async (page, cluster) => {
    await create(cluster, "foreign", 1);
    await cluster.api("POST", "/v1/acls", { acls: [allow("User:alice", "foreign")] });
    await show(page, "topics/foreign/configs");
    await see(page.getByRole("alert"), /User:alice is not authorized for .*topic/i);
    await assert.rejects(setConfig(page, "segment.ms", "1000"), /User:alice is not authorized for .*topic/i);
    await click(page, "Cancel");
    assert.equal((await page.getByRole("alert").innerText()).match(/AUTHORIZATION_FAILED/g).length, 1);
}, "alice");

test("warns of a reassignment to too few replicas, or to a broker that is down", async (page, cluster) => {
    await create(cluster, "moved", 1, "min.insync.replicas=2");
    await cluster.kill(cluster.nodes[1].process);
    const plan = { partitions: [{ topic: "moved", partition: 0, replicas: [2] }], dryRun: true };
    await waitFor(async () => (await cluster.api("POST", "/v1/reassignments", plan)).partitions[0].warnings.length === 2, "the fencing");

    await show(page, "topics/moved/partitions");
    await click(page, "Reassign");
    await fill(page, { Replicas: "0: 2" });
    await submit(page, "Preview");
    await see(page.getByRole("dialog"), "min.insync.replicas=2, which a replication factor of 1 cannot meet");
    await see(page.getByRole("dialog"), "Broker 2 is down");
});
