// The console behind nginx with its default settings.
import assert from "node:assert/strict";
import { click, fill, logIn, show, submit } from "./browser.js";
import { consoleTests, plainCluster, row, see } from "./fixture.js";
import { startNginx } from "./nginx.js";

const siteOf = cluster => `http://${cluster.nodes[0].host}:8080`;
/** No node has this one in admin.advertised.url. */
const otherSiteOf = cluster => `http://${cluster.nodes[0].host}:8081`;

function proxyConfig({ nodes: [one, two, three] }) {
    return `
        server {
            listen ${one.host}:8080;
            listen ${one.host}:8081;
            location / { proxy_pass ${one.url}; }
            location /kafka/1/ { proxy_pass ${one.url}/; }
            location /kafka/2/ { proxy_pass ${two.url}; }
            location /kafka/3/ { proxy_pass ${three.url}/; include /etc/nginx/proxy_params; }
        }`;
}

const test = consoleTests(async cleanUp => {
    const configs = (node, all) => ({ "admin.advertised.url": `${siteOf(all)}/kafka/${node.id}/`, "num.io.threads": 4 });
    const cluster = await plainCluster({ secure: true, configs })(cleanUp);
    await startNginx(cluster, proxyConfig(cluster));
    return cluster;
});

async function enter(page, url) {
    await page.goto(url);
    await logIn(page, "admin");
    await see(page.getByRole("banner"), "User:admin");
}

for (const [name, site, path] of [
    ["at-the-root", otherSiteOf, "/"],
    ["path-removed", otherSiteOf, "/kafka/1/"],
    ["path-kept", siteOf, "/kafka/2/"],
    ["proxy_params", siteOf, "/kafka/3/"],
]) {
    test(`logs in, creates a topic and tails it: ${name}`, async (page, cluster) => {
        const strays = [];
        await enter(page, site(cluster) + path);
        page.on("request", request => request.url().startsWith(site(cluster) + path) || strays.push(request.url()));

        await show(page, "topics");
        await click(page, "Create topic");
        await fill(page, { Name: name });
        await submit(page, "Create");

        const tail = page.waitForResponse(response => response.url().includes("/records/tail") && response.ok());
        await show(page, `topics/${name}/messages?start=live`);
        await tail;
        await cluster.cairn(["produce", name], "through-the-proxy\n");
        await see(page, "through-the-proxy");
        assert.deepEqual(strays, []);
    });
}

test("keeps a token for its own path", async (page, cluster) => {
    await enter(page, `${siteOf(cluster)}/kafka/1/`);
    await page.goto(`${siteOf(cluster)}/kafka/2/`);
    await page.getByLabel("Username").waitFor();
});

test("deletes the user whose name is a path, and not what the path names", async (page, cluster) => {
    await cluster.api("POST", "/v1/topics", { name: "kept" });
    await enter(page, `${siteOf(cluster)}/kafka/1/`);
    await show(page, "users");

    for (const name of ["../topics/kept", "..", "a b+c/d&e%", "what? 100% #1"]) {
        await cluster.cairn(["user", "add", name], "secret\n");
        await row(page, name).getByRole("button", { name: /^Delete/ }).click();
        await submit(page, "Delete user");
        await row(page, name).waitFor({ state: "detached" });
    }

    assert.equal((await cluster.api("GET", "/v1/topics/kept")).name, "kept");
});

test("goes on at another path when its node is killed", async (page, cluster) => {
    await enter(page, `${siteOf(cluster)}/kafka/1/`);
    await cluster.kill(cluster.nodes[0].process);

    await see(page, /\/kafka\/[23]/);
    await show(page, "topics");
    await see(page, "path-kept");
});
