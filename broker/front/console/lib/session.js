// Who is logged in, which node the console talks to, and the move to another node when that one fails.
import { redraw } from "./redraw.js";

/** Empty, unless a proxy serves the console under a path. */
export const PAGE_PATH = location.pathname.replace(/\/[^/]*$/, "");
export const PAGE_URL = location.origin + PAGE_PATH;
/** Another path of the same site may lead to another cluster, which must not get this token. */
const TOKEN_KEY = `cairn.token${PAGE_PATH}`;
const ACCOUNT_KEY = `cairn.account${PAGE_PATH}`;
const PROBE_INTERVAL_MS = 2000;
const PROBE_TIMEOUT_MS = 4000;
/** A browser sends its client certificate to another node only with "include". */
export const CREDENTIALS_MODE = location.protocol === "https:" ? "include" : "same-origin";

/** @typedef {{groups: string[], logoutUrl: string | null}} Account What single sign-on has told of the user. */

export const session = {
    /** @type {Api.Routes["GET /v1/session"]["response"] | null} */
    info: null,
    url: PAGE_URL,
    token: sessionStorage.getItem(TOKEN_KEY),
    /** @type {Account | null} */
    account: JSON.parse(sessionStorage.getItem(ACCOUNT_KEY) ?? "null"),
    /** @type {number | null} The node that served the page, after the console has left it. */
    failedNode: null,
    unreachable: false,
    expired: false,
    /** Aborted when the console leaves the node, so that no request keeps waiting for it. */
    onNode: new AbortController(),
};

/** @type {Promise<void> | null} */
let probing = null;

/** @returns {Record<string, string>} */
export function credentials() {
    return session.token ? { Authorization: `Bearer ${session.token}` } : {};
}

/**
 * @param {string | null} token
 * @param {Account | null} account
 */
export function setToken(token, account = null) {
    session.token = token;
    session.account = account;
    if (token) {
        session.expired = false;
        sessionStorage.setItem(TOKEN_KEY, token);
        sessionStorage.setItem(ACCOUNT_KEY, JSON.stringify(account));
    } else {
        sessionStorage.removeItem(TOKEN_KEY);
        sessionStorage.removeItem(ACCOUNT_KEY);
    }
}

export function needsLogin() {
    return Boolean(session.info?.loginRequired && !session.info.principal);
}

/** @param {string} url */
async function describeSession(url) {
    try {
        const signal = AbortSignal.timeout(PROBE_TIMEOUT_MS);
        const response = await fetch(`${url}/v1/session`, { headers: credentials(), credentials: CREDENTIALS_MODE, signal, cache: "no-store" });
        return response.ok ? /** @type {NonNullable<typeof session.info>} */ (await response.json()) : null;
    } catch {
        return null;
    }
}

/** The current node first, then the one that served the page, then the others. */
function candidates() {
    const others = (session.info?.consoles ?? []).filter(other => URL.canParse(other.url));
    return new Set([session.url, PAGE_URL, ...others.map(other => other.url)]);
}

async function findNode() {
    const token = session.token;
    for (const url of candidates()) {
        const info = await describeSession(url);
        // Another node is of use only if it offers as much as the one before.
        if (!info || (url !== session.url && info.access !== session.info?.access)) {
            continue;
        }
        if (url !== session.url) {
            session.failedNode = url === PAGE_URL ? null : session.failedNode ?? session.info?.node ?? null;
            session.url = url;
            session.onNode.abort();
            session.onNode = new AbortController();
        }
        if (token && token === session.token && info.loginRequired && !info.principal) {
            setToken(null);
            session.expired = true;
        }
        session.info = info;
        session.unreachable = false;
        return;
    }
    session.unreachable = true;
}

/** Checks the node and the login, and moves to another node if this one does not respond. */
export function probe() {
    probing ??= findNode().finally(() => {
        probing = null;
        redraw();
    });
    return probing;
}

/**
 * @param {string} token
 * @param {Account | null} account
 */
export async function logIn(token, account = null) {
    await probing;
    setToken(token, account);
    await probe();
}

export async function logOut() {
    const logoutUrl = session.account?.logoutUrl;
    await probing;
    setToken(null);
    await probe();
    if (logoutUrl) {
        // The provider cannot return to a node that has failed, so it then shows a page of its own.
        const url = new URL(logoutUrl);
        if (session.failedNode !== null) {
            url.searchParams.delete("post_logout_redirect_uri");
        }
        location.assign(url);
    }
}

export function keepProbing() {
    void probe();
    setInterval(() => document.hidden || probe(), PROBE_INTERVAL_MS);
}
