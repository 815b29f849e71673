// Single sign-on: the way to the identity provider and back. Only this tab remembers a login in progress.
import { ApiError, asApiError, call } from "./api.js";
import { redraw } from "./redraw.js";
import { logIn, PAGE_PATH, PAGE_URL, session } from "./session.js";

const PENDING_KEY = `cairn.oidc${PAGE_PATH}`;
/** In the query of a console that another address has sent the user to. */
const RESUME = "login";

/** Anybody can write a link with any text in its query, so only these errors are named. */
const PROVIDER_ERRORS = new Map([
    ["access_denied", "The identity provider has denied the login, or it was cancelled."],
    ["invalid_scope", "The identity provider rejects a scope in admin.oidc.scope."],
    ["unauthorized_client", "The identity provider does not allow this client the authorization code flow."],
    ["unsupported_response_type", "The identity provider does not allow this client the authorization code flow."],
    ["invalid_request", "The identity provider rejects the request. Check the client's registration there."],
    ["login_required", "The identity provider needs a new login."],
    ["consent_required", "The identity provider needs your consent, or an administrator's."],
    ["server_error", "The identity provider has failed. Try again later."],
    ["temporarily_unavailable", "The identity provider is unavailable, or the login took too long. Try again."],
]);

export const signOn = {
    /** The console goes on with a login that began before this page was loaded. */
    isResuming: false,
    /** @type {ApiError | null} */
    error: null,
};

/** @param {() => Promise<void>} step */
async function attempt(step) {
    signOn.error = null;
    try {
        await step();
    } catch (error) {
        signOn.error = asApiError(error);
    }
    signOn.isResuming = false;
    redraw();
}

/** @param {boolean} mayMove Only once, so that no wrong config leads to a loop. */
async function leaveForProvider(mayMove) {
    const { url, state, verifier, redirectUri } = await call("POST /v1/session/oidc/start");

    // The provider returns to that address, which cannot read what this one has stored.
    if (new URL(redirectUri).href === `${PAGE_URL}/`) {
        sessionStorage.setItem(PENDING_KEY, JSON.stringify({ state, verifier, route: location.hash }));
        location.assign(url);
    } else if (mayMove) {
        location.assign(`${redirectUri}?${RESUME}${location.hash}`);
    } else {
        throw new Error(`Single sign-on returns to ${redirectUri}, and not to this address. Check admin.advertised.url.`);
    }
}

/** @param {URLSearchParams} query The provider's response. */
async function finish(query) {
    const pending = JSON.parse(sessionStorage.getItem(PENDING_KEY) ?? "null");
    sessionStorage.removeItem(PENDING_KEY);
    if (!pending || pending.state !== query.get("state")) {
        if (session.token) {
            return; // The user has gone back in the history.
        }
        throw new Error("This login was not started in this tab, or was used before: its state does not match. Log in again.");
    }
    history.replaceState(null, "", location.pathname + pending.route);

    const code = query.get("code");
    if (!code) {
        const name = query.get("error") ?? "";
        const known = PROVIDER_ERRORS.get(name);
        throw new ApiError(0, known ? name : "", known ?? "The identity provider has reported an error. See its log.");
    }

    const body = { code, verifier: pending.verifier, iss: query.get("iss") ?? undefined };
    const { token, groups, logoutUrl } = await call("POST /v1/session/oidc/finish", { body });
    await logIn(token, { groups, logoutUrl });
}

export function startSignOn() {
    return attempt(() => leaveForProvider(true));
}

/** Acts on the query that the page was loaded with, and takes it out of the address and the history. */
export function resumeSignOn() {
    const query = new URLSearchParams(location.search);
    const isResponse = ["code", "state", "error"].some(name => query.has(name));
    if (isResponse || query.has(RESUME)) {
        history.replaceState(null, "", location.pathname + location.hash);
        signOn.isResuming = true;
        void attempt(() => (isResponse ? finish(query) : leaveForProvider(false)));
    }
}
