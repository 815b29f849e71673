// Which of the brokers' advertised addresses works on the user's machine, and the commands that use it.
//
// No node knows which of its ports are published or forwarded. But the browser has reached the console at some
// host, and the user's shell is on the same machine. So the best listener is the one most like that host.
import { shellQuoted } from "./format.js";

/** @typedef {{name: string, host: string, port: number, securityProtocol?: string}} Listener */

/** This is the DNS name of a StatefulSet's pod: POD.SERVICE.NAMESPACE.svc.DOMAIN. */
const POD_NAME = /^([a-z0-9][a-z0-9-]*)\.[a-z0-9-]+\.([a-z0-9][a-z0-9-]*)\.svc(\.|$)/;

/** These are the kinds of listeners, the best first. */
const REACH = { consoleHost: 0, bothLoopback: 1, network: 2, namedInternal: 3, loopback: 4, shortName: 5, pod: 6 };

/** @param {string} host */
function isLoopback(host) {
    return /^(localhost|.+\.localhost|127(\.\d+){3}|::1)$/.test(host);
}

/**
 * @param {Listener} listener
 * @param {string} consoleHost It is written as in a URL.
 */
function reachOf(listener, consoleHost) {
    const host = listener.host.toLowerCase();
    const reached = consoleHost.replace(/^\[|]$/g, "");
    if (host === reached || reached.startsWith(`${host}.`) || host.startsWith(`${reached}.`)) {
        return REACH.consoleHost;
    }
    if (isLoopback(host)) {
        return isLoopback(reached) ? REACH.bothLoopback : REACH.loopback;
    }

    if (POD_NAME.test(host)) {
        return REACH.pod;
    }
    if (!/[.:]/.test(host)) {
        return REACH.shortName;
    }
    return /INTERNAL/i.test(listener.name) ? REACH.namedInternal : REACH.network;
}

/**
 * Among equals it takes the first that needs no client config.
 * @param {Listener[]} listeners
 * @param {string} consoleHost
 * @returns {Listener | undefined}
 */
export function bestListener(listeners, consoleHost) {
    const needsConfig = (/** @type {Listener} */ { securityProtocol = "PLAINTEXT" }) => Number(securityProtocol !== "PLAINTEXT");
    return listeners.toSorted((one, other) => reachOf(one, consoleHost) - reachOf(other, consoleHost) || needsConfig(one) - needsConfig(other))[0];
}

/**
 * @param {string} text It has the form NAME://HOST:PORT, without brackets around an IPv6 address.
 * @returns {Listener}
 */
export function parseListener(text) {
    const [name, address] = text.split("://");
    const colon = address.lastIndexOf(":");
    return { name, host: address.slice(0, colon), port: Number(address.slice(colon + 1)) };
}

/** @param {{host: string, port: number}} listener */
export function hostAndPort({ host, port }) {
    return host.includes(":") ? `[${host}]:${port}` : `${host}:${port}`;
}

/**
 * @param {string} command It begins with `cairn`, and is quoted for a shell.
 * @param {Listener[]} listeners Those of the brokers that are up.
 * @param {string} consoleHost
 */
export function addressed(command, listeners, consoleHost) {
    const listener = bestListener(listeners, consoleHost);

    // A pod's name resolves only in Kubernetes. In the chart's pods, the environment names the address and the login.
    if (listener && reachOf(listener, consoleHost) === REACH.pod) {
        const [, pod, namespace] = POD_NAME.exec(listener.host.toLowerCase()) ?? [];
        return `kubectl -n ${namespace} exec -i ${pod} -- ${command}`;
    }
    return listener ? `${command} --bootstrap-server ${shellQuoted(hostAndPort(listener))}` : command;
}

/**
 * @param {string[]} words The arguments of `cairn`.
 * @param {Listener[]} listeners
 * @param {string} consoleHost
 */
export function commandLine(words, listeners, consoleHost) {
    return addressed(["cairn", ...words].map(shellQuoted).join(" "), listeners, consoleHost);
}
