// Single sign-on at oidc-provider, which has its claims only in UserInfo, and opaque access tokens.
import assert from "node:assert/strict";
import { generateKeyPairSync } from "node:crypto";
import { once } from "node:events";
import { createServer } from "node:http";
import { text } from "node:stream/consumers";
import Provider from "oidc-provider";
import { flaws } from "./accessibility.js";
import { click, fill, logIn, show, submit } from "./browser.js";
import { consoleTests, row, see } from "./fixture.js";
import { CLIENT, seeUser, signOn, signOnCluster, startBehindProxy } from "./sign_on.js";

const guids = count => Array.from({ length: count }, () => crypto.randomUUID());
const GROUPS = { alice: ["ops", "staff"], most: [...guids(255), "ops"], more: guids(257) };
const issuerOf = cluster => `http://${cluster.providerHost}:8090`;

/** The provider's own pages load fonts from the internet, so these take their place. */
function newProvider(cluster) {
    return new Provider(issuerOf(cluster), {
        clients: [{ client_id: CLIENT.id, client_secret: CLIENT.secret, redirect_uris: [cluster.url], post_logout_redirect_uris: [cluster.url] }],
        jwks: { keys: [generateKeyPairSync("rsa", { modulusLength: 2048 }).privateKey.export({ format: "jwk" })] },
        cookies: { keys: [crypto.randomUUID()] },
        claims: { groups: ["groups"] },
        ttl: { AccessToken: 600, Grant: 600, IdToken: 600, Interaction: 600, Session: 600 },
        pkce: { required: () => true },
        findAccount: (_, sub) => ({ accountId: sub, claims: () => ({ sub, groups: GROUPS[sub] }) }),
        renderError: (context, error) => Object.assign(context, { body: error }),
        features: {
            devInteractions: { enabled: false },
            rpInitiatedLogout: {
                logoutSource: (context, form) => {
                    context.body = `<!doctype html>${form}<button form="op.logoutForm" name="logout" value="yes">Sign out</button>`;
                },
                postLogoutSuccessSource: context => {
                    context.body = "<!doctype html>Signed out at the provider";
                },
            },
        },
    });
}

async function interact(provider, request, response) {
    if (request.method === "GET") {
        response.setHeader("Content-Type", "text/html");
        response.end('<form method="post"><input name="account" aria-label="Account"><button>Continue</button></form>');
        return;
    }

    const accountId = new URLSearchParams(await text(request)).get("account");
    const grant = new provider.Grant({ accountId, clientId: CLIENT.id });
    grant.addOIDCScope("openid groups");
    const result = accountId ? { login: { accountId }, consent: { grantId: await grant.save() } }
        : { error: "access_denied", error_description: "call this number" };
    await provider.interactionFinished(request, response, result);
}

const test = consoleTests(async cleanUp => {
    const cluster = signOnCluster(cleanUp, all => ({ "admin.oidc.issuer": issuerOf(all), "admin.oidc.scope": "openid groups" }));
    const provider = newProvider(cluster);
    const answer = provider.callback();
    const server = createServer((request, response) =>
        (request.url.startsWith("/interaction/") ? interact(provider, request, response) : answer(request, response)));

    await once(server.listen(8090, cluster.providerHost), "listening");
    cleanUp(() => server.close().closeAllConnections());
    return startBehindProxy(cluster, "ops");
});

async function enter(page, account) {
    await page.getByLabel("Account").fill(account);
    await click(page, "Continue");
}

test("logs in, keeps the route, has the rights of its groups, and logs out at the provider", async (page, cluster) => {
    await page.goto(`${cluster.url}#/topics`);
    await page.getByLabel("Username").waitFor();
    assert.deepEqual(await flaws(page), []);
    await signOn(page);
    await enter(page, "alice");

    await seeUser(page, "alice");
    await row(page, "orders").waitFor();
    assert.equal(await row(page, "payroll").count(), 0);
    assert.equal(page.url(), `${cluster.url}#/topics`);

    await page.reload();
    await page.getByText("Member of 2 groups").click();
    await see(page.getByRole("banner"), "staff");
    assert.deepEqual(await flaws(page), []);

    await click(page, "Log out");
    await click(page, "Sign out");
    await signOn(page);
    await page.getByLabel("Account").waitFor();
});

test("stays at the provider after a logout if the page's node has failed", async page => {
    await signOn(page);
    await enter(page, "alice");
    await seeUser(page, "alice");

    // Behind this proxy all nodes have one address, so the console never moves by itself.
    await page.evaluate('import("./lib/session.js").then(({ session }) => { session.failedNode = 1; })');
    await click(page, "Log out");
    await click(page, "Sign out");
    await see(page, "Signed out at the provider");
});

test("still takes a password", async page => {
    await logIn(page, "admin");
    await see(page.getByRole("banner"), "User:admin");
});

test("warns of a SCRAM user with the name of a single sign-on user", async page => {
    await logIn(page, "admin");
    await see(page.getByRole("banner"), "User:admin");
    await show(page, "users");
    await click(page, "Create user");
    await fill(page, { Name: "oidc:ann", Password: "secret" });
    await submit(page, "Create");
    await see(page.getByRole("dialog"), "logs in as the single sign-on user ann");
});

test("goes from a node's own address to the advertised one first", async (page, cluster) => {
    await page.goto(`${cluster.nodes[2].url}/#/topics`);
    await signOn(page);
    await enter(page, "alice");

    await seeUser(page, "alice");
    assert.equal(page.url(), `${cluster.url}#/topics`);
});

test("does not redeem a code that comes with another state", async (page, cluster) => {
    const redeemed = [];
    page.on("request", request => request.url().includes("/oidc/finish") && redeemed.push(request.url()));
    const leaving = page.waitForRequest(request => request.url().startsWith(`${issuerOf(cluster)}/auth?`));
    await signOn(page);
    const url = new URL((await leaving).url());
    await page.getByLabel("Account").waitFor();

    url.searchParams.set("state", "another");
    await page.goto(url.href);
    await enter(page, "alice");

    await see(page, "its state does not match");
    assert.deepEqual(redeemed, []);
    assert.equal(page.url(), cluster.url);
    assert.equal(await page.evaluate(() => sessionStorage.length), 0);
});

test("names a known error of the provider, and never shows the query's text", async (page, cluster) => {
    await signOn(page);
    await enter(page, "");
    await see(page, "has denied the login");
    assert.doesNotMatch(await page.locator("body").innerText(), /call this number/);

    const leaving = page.waitForRequest(request => request.url().startsWith(`${issuerOf(cluster)}/auth?`));
    await signOn(page);
    const state = new URL((await leaving).url()).searchParams.get("state");
    await page.getByLabel("Account").waitFor();
    await page.goto(`${cluster.url}?state=${state}&error=call+this+number`);
    await see(page, "has reported an error");
    assert.doesNotMatch(await page.locator("body").innerText(), /call this number/);
});

test("passes nginx with 256 groups", async page => {
    await signOn(page);
    await enter(page, "most");

    await see(page, "Member of 256 groups");
    await show(page, "topics");
    await row(page, "orders").waitFor();
});

test("says why 257 groups fail", async page => {
    await signOn(page);
    await enter(page, "more");

    await see(page.getByRole("alert"), "more than 256 groups");
    assert.equal(await page.evaluate(() => sessionStorage.length), 0);
});

test("offers a new login when the session has ended, and keeps the route", async (page, cluster) => {
    await signOn(page);
    await enter(page, "alice");
    await seeUser(page, "alice");
    await show(page, "topics");

    await page.evaluate(() => sessionStorage.setItem("cairn.token/kafka", "cairn2.ended"));
    await page.reload();
    await see(page, "Your session has ended");
    await signOn(page);

    await seeUser(page, "alice");
    assert.equal(page.url(), `${cluster.url}#/topics`);
});

test("ends a login whose first node is killed midway", async (page, cluster) => {
    const [first] = cluster.nodes;
    await page.route("**/oidc/start", async route => route.fulfill({ json: await (await fetch(`${first.url}/v1/session/oidc/start`, { method: "POST" })).json() }));
    await signOn(page);
    await page.getByLabel("Account").waitFor();
    await cluster.kill(first.process);
    await enter(page, "alice");

    await seeUser(page, "alice");
    await show(page, "topics");
    await row(page, "orders").waitFor();
});
