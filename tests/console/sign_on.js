// What the tests of single sign-on share: three nodes that nginx takes in turn, under one URL with a path.
import { click } from "./browser.js";
import { Cluster } from "./cluster.js";
import { see } from "./fixture.js";
import { startNginx } from "./nginx.js";

export const CLIENT = { id: "cairn-console", secret: "a secret: with+signs%" };

/** The provider belongs on `cluster.providerHost`, which is another site than `cluster.url`. */
export function signOnCluster(cleanUp, configs) {
    const cluster = new Cluster({
        secure: true,
        configs: () => ({
            "admin.advertised.url": cluster.url,
            "admin.oidc.client.id": CLIENT.id,
            "admin.oidc.client.secret": CLIENT.secret,
            "admin.oidc.groups.claim.name": "groups",
            "num.io.threads": 2,
            ...configs(cluster),
        }),
    });
    cluster.url = `http://${cluster.nodes[0].host}:8080/kafka/`;
    cluster.providerHost = cluster.nodes[1].host;
    cleanUp(() => cluster.close());
    return cluster;
}

/** Members of `group` see the topic "orders", and nobody sees "payroll". */
export async function startBehindProxy(cluster, group) {
    await cluster.start();
    await startNginx(cluster, `
        upstream nodes { ${cluster.nodes.map(node => `server ${node.host}:9644;`).join(" ")} }
        server {
            listen ${cluster.nodes[0].host}:8080;
            location /kafka/ { proxy_pass http://nodes; include /etc/nginx/proxy_params; }
        }`);

    await cluster.cairn(["kafka-acls", "--add", "--allow-principal", `Group:${group}`, "--operation", "Describe", "--topic", "orders"]);
    await cluster.api("POST", "/v1/topics", { name: "orders" });
    await cluster.api("POST", "/v1/topics", { name: "payroll" });
    return cluster;
}

export function signOn(page) {
    return click(page, "Log in with single sign-on");
}

export function seeUser(page, name) {
    return see(page.getByRole("banner"), `User:oidc:${name}`);
}
