// Single sign-on at Keycloak. It needs LONG=1, and the archive that KEYCLOAK names; see build.mk.
import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { closeSync, mkdirSync, openSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { click } from "./browser.js";
import { GUARD_MS, waitFor } from "./cluster.js";
import { consoleTests, row, see } from "./fixture.js";
import { CLIENT, seeUser, signOn, signOnCluster, startBehindProxy } from "./sign_on.js";

const START_MS_MAX = 5 * GUARD_MS;
const issuerOf = cluster => `http://${cluster.providerHost}:8090/realms/company`;

function realm(cluster) {
    return {
        realm: "company",
        enabled: true,
        groups: [{ name: "eng", subGroups: [{ name: "ops" }] }],
        users: [{
            username: "alice", enabled: true, email: "alice@example.com", emailVerified: true, firstName: "Alice", lastName: "Example",
            credentials: [{ type: "password", value: "alice-secret" }], groups: ["/eng/ops"],
        }],
        clients: [{
            clientId: CLIENT.id, secret: CLIENT.secret, redirectUris: [cluster.url],
            attributes: { "pkce.code.challenge.method": "S256", "post.logout.redirect.uris": cluster.url },
            protocolMappers: [{
                name: "groups", protocol: "openid-connect", protocolMapper: "oidc-group-membership-mapper",
                config: { "claim.name": "groups", "full.path": "true", "id.token.claim": "true" },
            }],
        }],
    };
}

async function startKeycloak(cluster, cleanUp) {
    const home = join(cluster.directory, "keycloak");
    mkdirSync(join(home, "data/import"), { recursive: true });
    execFileSync("tar", ["-xzf", process.env.KEYCLOAK, "-C", home, "--strip-components=1"]);
    writeFileSync(join(home, "data/import/company-realm.json"), JSON.stringify(realm(cluster)));

    // Its script starts Java as a child, so the whole process group is killed.
    const log = openSync(join(home, "log"), "a");
    const child = spawn(join(home, "bin/kc.sh"), ["start-dev", "--import-realm", `--http-host=${cluster.providerHost}`, "--http-port=8090"], {
        stdio: ["ignore", log, log], detached: true, env: { ...process.env, JAVA_OPTS_APPEND: "-XX:TieredStopAtLevel=1" },
    });
    closeSync(log);
    cleanUp(() => child.exitCode === null && process.kill(-child.pid, "SIGKILL"));

    const end = Date.now() + START_MS_MAX;
    while (!(await fetch(issuerOf(cluster)).catch(() => null))?.ok) {
        assert(child.exitCode === null && Date.now() < end, `Keycloak has not started:\n${readFileSync(join(home, "log"), "utf8")}`);
        await sleep(500);
    }
}

async function start(cleanUp) {
    const cleanUps = [];
    const later = step => cleanUps.unshift(step);
    cleanUp(() => Promise.all(cleanUps.map(step => step())));

    const cluster = signOnCluster(later, all => ({ "admin.oidc.issuer": issuerOf(all), "admin.oidc.sub.claim.name": "email" }));
    await startKeycloak(cluster, later);
    await startBehindProxy(cluster, "/eng/ops");
    for (const node of cluster.nodes) {
        await waitFor(async () => (await fetch(`${node.url}/v1/session/oidc/start`, { method: "POST" })).ok, "discovery");
    }
    return cluster;
}

if (process.env.LONG) {
    consoleTests(start)("logs in and out at Keycloak, while a node is killed", async (page, cluster) => {
        await page.goto(`${cluster.url}#/topics`);
        await signOn(page);
        await page.locator("#username").fill("alice");
        await page.locator("#password").fill("alice-secret");
        await cluster.kill(cluster.nodes[0].process);
        await page.keyboard.press("Enter");

        await seeUser(page, "alice@example.com");
        await see(page, "Member of 1 group");
        await row(page, "orders").waitFor();
        assert.equal(await row(page, "payroll").count(), 0);

        const returned = page.waitForResponse(cluster.url);
        await click(page, "Log out");
        await returned;
        await signOn(page);
        await page.locator("#username").waitFor();
    });
}
