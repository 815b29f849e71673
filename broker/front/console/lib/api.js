// Calls of the HTTP API. The types `Api.*` are generated from the OpenAPI files by tests/console/api_types.js.
import { CREDENTIALS_MODE, credentials, probe, session } from "./session.js";

/** @typedef {keyof Api.Routes} Route "GET /v1/topics/{topic}" */
/**
 * @template {Route} R
 * @typedef {object} Options
 * @property {Api.Routes[R]["params"]} [params] For the path and the query. A read leaves out empty ones.
 * @property {Api.Routes[R]["body"]} [body]
 * @property {AbortSignal} [signal]
 * @property {Record<string, string>} [headers]
 */

export class ApiError extends Error {
    /**
     * @param {number} status 0: there was no response.
     * @param {string} code
     * @param {string} message
     */
    constructor(status, code, message) {
        super(message);
        this.status = status;
        this.code = code;
    }
}

/** @param {unknown} error */
export function asApiError(error) {
    return error instanceof ApiError ? error : new ApiError(0, "", error instanceof Error ? error.message : String(error));
}

/**
 * @param {Route} route
 * @param {object} params
 */
export function pathOf(route, params = {}) {
    let path = route.split(" ")[1];
    const query = [];
    for (const [name, value] of Object.entries(params)) {
        if (path.includes(`{${name}}`)) {
            // A browser or a proxy would resolve the dots and slashes of such a name, and reach another route.
            const isPathLike = /[/\\]|^\.\.?$/.test(value);
            path = path.replace(`{${name}}`, isPathLike ? "-" : encodeURIComponent(value));
            if (isPathLike) {
                query.unshift(`pathName=${encodeURIComponent(value)}`);
            }
        } else if (value !== undefined && (value !== "" || !route.startsWith("GET"))) {
            query.push(String(new URLSearchParams({ [name]: value })));
        }
    }
    return query.length ? `${path}?${query.join("&")}` : path;
}

/**
 * A node's errors are JSON or plain text.
 * @param {Response} response
 */
function isProxyError(response) {
    return !response.ok && Boolean(response.headers.get("Content-Type")?.startsWith("text/html"));
}

/** @param {Response} response */
async function errorOf(response) {
    const text = isProxyError(response) ? `A proxy has refused the request: ${response.status} ${response.statusText}` : await response.text();
    try {
        const { code, message } = JSON.parse(text).error;
        return new ApiError(response.status, code, message);
    } catch {
        return new ApiError(response.status, `HTTP ${response.status}`, text.trim() || response.statusText);
    }
}

/**
 * @param {Route} route
 * @param {unknown} body
 */
function onlyReads(route, body) {
    return /^GET |^POST .*\/(preview|compatibility)$/.test(route) || Object(body).dryRun === true;
}

/**
 * A read that gets no response is repeated at another node. A change is not: it may have been made.
 * @template {Route} R
 * @param {R} route
 * @param {Options<R>} options
 * @returns {Promise<Response>}
 */
async function request(route, options) {
    const [method] = route.split(" ");
    const { url } = session;
    const response = await fetch(url + pathOf(route, options.params), {
        method,
        credentials: /** @type {RequestCredentials} */ (CREDENTIALS_MODE),
        headers: { ...credentials(), ...(method === "GET" ? {} : { "Content-Type": "application/json" }), ...options.headers },
        body: options.body === undefined ? null : JSON.stringify(options.body),
        signal: AbortSignal.any([session.onNode.signal, ...(options.signal ? [options.signal] : [])]),
        cache: "no-store",
    }).then(received => (isProxyError(received) && received.status >= 502 ? null : received), () => null);
    options.signal?.throwIfAborted();
    if (!response || response.status === 401) {
        await probe();
    }
    if (!response && onlyReads(route, options.body) && url !== session.url) {
        return request(route, options);
    }
    if (!response) {
        const advice = onlyReads(route, options.body) ? "" : " The change may have been made: check before you repeat it.";
        throw new ApiError(0, "", `No response from ${url}.${advice}`);
    }
    if (!response.ok) {
        throw await errorOf(response);
    }
    return response;
}

/**
 * @template {Route} R
 * @param {R} route
 * @param {Options<R>} [options]
 * @returns {Promise<Api.Routes[R]["response"]>}
 */
export async function call(route, options = {}) {
    const text = await (await request(route, options)).text();
    return text ? JSON.parse(text) : undefined;
}

/**
 * Yields server-sent events, those that arrived together in one array. EventSource cannot send a token.
 * @template {Route} R
 * @param {R} route
 * @param {Options<R>} options
 */
export async function* stream(route, options) {
    const { body } = await request(route, options);
    const reader = body?.pipeThrough(new TextDecoderStream()).getReader();
    let pending = "";
    for (let part = await reader?.read(); part && !part.done; part = await reader?.read()) {
        const blocks = (pending + part.value).split("\n\n");
        pending = blocks.pop() ?? "";
        yield blocks.map(block => ({
            name: /(?:^|\n)event: ?([^\n]*)/.exec(block)?.[1] ?? "message",
            data: JSON.parse(/(?:^|\n)data: ?([^\n]*)/.exec(block)?.[1] ?? "null"),
        }));
    }
}
