// State that lives as long as the view uses it, and responses of the API that are kept up to date that way.
import { asApiError, call, pathOf } from "./api.js";
import { redraw } from "./redraw.js";

/**
 * @template T
 * @typedef {{data: T | null, error: import("./api.js").ApiError | null}} Resource
 */

const REFRESH_MS = 2000;
const TYPING_PAUSE_MS = 120;
/** A call that takes long is repeated less often, so that open consoles do not load a large cluster. */
const PAUSE_PER_CALL_TIME = 4;

/** @type {Map<string, {value: unknown, ended: AbortController, used: boolean}>} */
const states = new Map();

/**
 * @template T
 * @param {string} key
 * @param {(ended: AbortSignal) => T} create Runs when a view uses the key that the drawing before did not use.
 * @returns {T}
 */
export function viewState(key, create) {
    let state = states.get(key);
    if (!state) {
        const ended = new AbortController();
        state = { value: create(ended.signal), ended, used: true };
        states.set(key, state);
    }
    state.used = true;
    return /** @type {T} */ (state.value);
}

/** Runs after each drawing. */
export function endUnusedStates() {
    for (const [key, state] of states) {
        if (!state.used) {
            state.ended.abort();
            states.delete(key);
        }
        state.used = false;
    }
}

/** Repeats one call. It keeps its last data while the query changes or the cluster is unavailable. */
class Poller {
    /** @type {unknown} */
    data = null;
    /** @type {import("./api.js").ApiError | null} */
    error = null;
    path = "";
    /** @type {(signal: AbortSignal) => Promise<unknown>} */
    load = async () => null;
    running = new AbortController();
    timer = 0;
    /** The call is repeated only while it fails in a way that may pass. */
    isOnce = false;

    /** @param {AbortSignal} ended */
    constructor(ended) {
        ended.addEventListener("abort", () => this.stop());
    }

    stop() {
        this.running.abort();
        clearTimeout(this.timer);
    }

    /** @param {number} delayMs */
    schedule(delayMs) {
        this.stop();
        this.timer = window.setTimeout(() => document.hidden && this.data ? this.schedule(REFRESH_MS) : this.run(), delayMs);
    }

    async run() {
        const { signal } = this.running = new AbortController();
        const start = performance.now();
        const outcome = await this.load(signal).then(
            data => ({ data, error: null }),
            thrown => {
                const error = asApiError(thrown);
                return { data: [400, 401, 403, 404].includes(error.status) ? null : this.data, error };
            });
        if (!signal.aborted) {
            Object.assign(this, outcome);
            const status = outcome.error?.status ?? 200;
            if (!this.isOnce || status === 0 || status >= 429) {
                this.schedule(Math.max(REFRESH_MS, PAUSE_PER_CALL_TIME * Math.min(5000, performance.now() - start)));
            }
            redraw();
        }
    }
}

/**
 * @template {import("./api.js").Route} R
 * @param {R} route
 * @param {Api.Routes[R]["params"]} [params]
 * @returns {Resource<Api.Routes[R]["response"]>}
 */
export function watch(route, params) {
    const path = pathOf(route, params);
    const poller = viewState(path.split("?")[0], ended => new Poller(ended));
    if (poller.path !== path) {
        poller.load = signal => call(route, { params, signal });
        poller.schedule(poller.path ? TYPING_PAUSE_MS : 0);
        poller.path = path;
    }
    return /** @type {Resource<Api.Routes[R]["response"]>} */ (poller);
}

/**
 * Like watch(), for data that seldom changes. It is loaded again only after a change that this page has made.
 * @template {import("./api.js").Route} R
 * @param {R} route
 * @param {Api.Routes[R]["params"]} params
 * @returns {Resource<Api.Routes[R]["response"]>}
 */
export function loadOnce(route, params) {
    return /** @type {Resource<Api.Routes[R]["response"]>} */ (viewState(`once ${pathOf(route, params)}`, ended => {
        const poller = new Poller(ended);
        poller.isOnce = true;
        poller.load = signal => call(route, { params, signal });
        poller.schedule(0);
        return poller;
    }));
}

/** After a change. */
export function refreshAll() {
    for (const { value } of states.values()) {
        if (value instanceof Poller) {
            value.schedule(0);
        }
    }
}
