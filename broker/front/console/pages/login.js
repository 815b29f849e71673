// The login form.
import { asApiError, call } from "../lib/api.js";
import { h } from "../lib/dom.js";
import { signOn, startSignOn } from "../lib/oidc.js";
import { redraw } from "../lib/redraw.js";
import { logIn, session } from "../lib/session.js";
import { viewState } from "../lib/watch.js";
import { closeDialog } from "../ui/dialog.js";
import { field, input, readForm } from "../ui/form.js";
import { logo } from "../ui/icons.js";
import { button, errorNotice, notice } from "../ui/widgets.js";

/** @param {Record<string, string>} values */
async function requestToken({ username, password, token }) {
    // A proxy limits a header to a few kilobytes, and an OAuth token may be larger.
    const body = token ? { token: token.trim() } : { username, password };
    return (await call("POST /v1/session", { body })).token;
}

/**
 * @param {boolean} withToken
 * @param {boolean} takesFocus
 */
function fields(withToken, takesFocus) {
    const mounted = (/** @type {HTMLElement} */ element) => takesFocus && element.focus();
    return withToken ? field("Token", input("token", { type: "password", required: true, mounted }), "An OAuth access token, or a session token") : [
        field("Username", input("username", { required: true, autocomplete: "username", mounted })),
        field("Password", input("password", { type: "password", required: true, autocomplete: "current-password" }), "Of a SCRAM or PLAIN user of this cluster"),
    ];
}

export function loginPage() {
    const methods = session.info?.methods ?? [];
    const hasPasswords = methods.includes("password");
    const hasSignOn = methods.includes("oidc");
    const state = viewState("login", () => {
        closeDialog(); // What it showed belongs to the session that has ended.
        return { withToken: !hasPasswords, error: /** @type {import("../lib/api.js").ApiError | null} */ (null) };
    });
    const onsubmit = async (/** @type {SubmitEvent} */ event) => {
        event.preventDefault();
        signOn.error = null;
        try {
            await logIn(await requestToken(readForm(/** @type {HTMLFormElement} */ (event.currentTarget))));
        } catch (error) {
            state.error = asApiError(error);
            redraw();
        }
    };
    const switchMethod = () => {
        Object.assign(state, { withToken: !state.withToken, error: null });
        redraw();
    };
    const credentialFields = () => [
        fields(state.withToken, !hasSignOn),
        errorNotice(state.error),
        h("button", { type: "submit", class: !hasSignOn && "primary" }, "Log in"),
        hasPasswords && button(state.withToken ? "Use a password" : "Use a token", switchMethod, "quiet"),
    ];
    const takesCredentials = !hasSignOn || hasPasswords || methods.includes("bearer");
    return [
        h("div.brand", null, logo(), "Cairn"),
        h("form.card", { onsubmit },
            h("h1", null, "Log in"),
            signOn.isResuming ? h("p.muted", { role: "status" }, "Logging in…") : [
                session.expired && !state.error && !signOn.error && notice("info", "Your session has ended. Log in again."),
                errorNotice(signOn.error),
                hasSignOn && button("Log in with single sign-on", startSignOn, "primary"),
                takesCredentials && credentialFields(),
                methods.includes("certificate") && h("p.muted", null, "A client certificate in the browser logs you in too."),
            ]),
    ];
}
