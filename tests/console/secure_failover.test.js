// The console's move to another node with a login: over HTTPS, and behind a proxy that ends TLS.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { join } from "node:path";
import { click, fill, logIn, show, submit } from "./browser.js";
import { CAIRN, Cluster, waitFor } from "./cluster.js";
import { consoleTests, row, see } from "./fixture.js";
import { startNginx } from "./nginx.js";

const proxiedUrl = node => `https://${node.host}:8443/kafka`;

/** Each node is an origin of its own, so a move crosses origins. */
async function start(cluster, isProxied) {
    const file = name => join(cluster.directory, "certs", name);
    cluster.configs = node => ({
        "admin.listeners": node.url,
        "listener.name.admin.ssl.keystore.type": "PEM",
        "listener.name.admin.ssl.keystore.location": file("server.pem"),
        "num.io.threads": 2,
        ...(isProxied ? { "admin.advertised.url": proxiedUrl(node) } : {}),
    });
    cluster.nodes.forEach(node => {
        node.url = node.url.replace("http:", "https:");
    });
    execFileSync(CAIRN, ["certs", "dev", "--dir", file(""), ...cluster.nodes.flatMap(node => ["--host", node.host])]);

    await cluster.start();
    await startNginx(cluster, cluster.nodes.map(node => `
        server {
            listen ${node.host}:8443 ssl;
            ssl_certificate ${file("server.pem")};
            ssl_certificate_key ${file("server.pem")};
            location /kafka/ { proxy_pass ${node.url}/; }
        }`).join(""));
}

const test = consoleTests(() => ({ url: "about:blank" }), { ignoreHTTPSErrors: true });

for (const [name, isProxied] of [["over HTTPS", false], ["behind a proxy", true]]) {
    test(`moves to another node with its login ${name}`, async page => {
        const cluster = new Cluster({ secure: true });
        try {
            await start(cluster, isProxied);
            const [first, ...others] = cluster.nodes.map(node => (isProxied ? proxiedUrl(node) : node.url));
            await waitFor(async () => (await (await page.goto(`${first}/v1/session`)).json()).consoles?.length === 2, "the other consoles");
            await page.goto(`${first}/`);
            await logIn(page, "admin");
            await see(page.getByRole("banner"), "User:admin");

            await cluster.kill(cluster.nodes[0].process);
            await see(page, /Connected to node [23]/);
            await see(page.getByRole("banner"), "User:admin");
            await see(page, "1 of 3 brokers down");

            const creation = page.waitForRequest(request => request.method() === "POST" && request.url().endsWith("/v1/topics"));
            await show(page, "topics");
            await click(page, "Create topic");
            await fill(page, { "Name": "after-the-move", "Replication factor": "2" });
            await submit(page, "Create");
            assert(others.map(url => `${url}/v1/topics`).includes((await creation).url()));

            await show(page, "topics");
            await row(page, "after-the-move").waitFor();
        } finally {
            await cluster.close();
        }
    });
}
