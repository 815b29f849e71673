// A cluster of real processes, each node on a loopback address of its own.
import { execFile, spawn } from "node:child_process";
import { randomInt } from "node:crypto";
import { once } from "node:events";
import { closeSync, mkdtempSync, openSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";

export const CAIRN = resolve(process.env.CAIRN ?? "build/cairn");
/** Against hangs only: nothing is expected to take this long. */
export const GUARD_MS = Number(process.env.GUARD_S ?? 120) * 1000;
export const PASSWORDS = { admin: "admin-secret", alice: "alice-secret" };

export async function waitFor(condition, what) {
    const end = Date.now() + GUARD_MS;
    for (;;) {
        const result = await condition();
        if (result) {
            return result;
        }
        if (Date.now() > end) {
            throw new Error(`timed out waiting for ${what}`);
        }
        await sleep(50);
    }
}

/** Clients log in on port 9095. The commands of the tests use the inter-broker listener, as a super user. */
function securityConfigs(host) {
    const users = Object.entries(PASSWORDS).map(([name, password]) => `user_${name}="${password}"`).join(" ");
    return {
        "listeners": `CLIENTS://${host}:9095,PLAINTEXT://${host}:9092,CONTROLLER://${host}:9093`,
        "listener.security.protocol.map": "CLIENTS:SASL_PLAINTEXT,PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT",
        "inter.broker.listener.name": "PLAINTEXT",
        "listener.name.clients.sasl.enabled.mechanisms": "PLAIN",
        "listener.name.clients.plain.sasl.jaas.config": `org.apache.kafka.common.security.plain.PlainLoginModule required ${users};`,
        "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        "super.users": "User:admin;User:ANONYMOUS",
    };
}

export class Cluster {
    /** `configs(node, cluster)` gives what a node has beyond the defaults. */
    constructor({ size = 3, secure = false, configs = () => ({}) } = {}) {
        const network = `127.${randomInt(1, 255)}.${randomInt(256)}`;
        this.directory = mkdtempSync(join(tmpdir(), "cairn-console-"));
        this.nodes = Array.from({ length: size }, (_, index) => {
            const host = `${network}.${index + 1}`;
            return { id: index + 1, host, url: `http://${host}:9644`, process: null };
        });
        this.bootstrap = this.nodes.map(node => `${node.host}:9092`).join(",");
        this.secure = secure;
        this.configs = configs;
        this.children = new Set();
        this.onExit = () => this.children.forEach(child => child.kill("SIGKILL"));
        process.on("exit", this.onExit);
    }

    spawn(args, stdio) {
        return this.adopt(spawn(CAIRN, args.map(String), { stdio }));
    }

    /** The process is killed when the cluster closes. */
    adopt(child) {
        this.children.add(child);
        child.on("exit", () => this.children.delete(child));
        return child;
    }

    startNode(node) {
        const configs = {
            "node.id": node.id,
            "process.roles": "broker,controller",
            "listeners": `PLAINTEXT://${node.host}:9092,CONTROLLER://${node.host}:9093`,
            "controller.quorum.voters": this.nodes.map(voter => `${voter.id}@${voter.host}:9093`).join(","),
            "admin.listeners": node.url,
            "admin.access": "full",
            "log.dirs": join(this.directory, `data-${node.id}`),
            "default.replication.factor": this.nodes.length,
            "num.io.threads": process.env.LOOPS || 4,
            "offsets.topic.num.partitions": 6,
            "group.initial.rebalance.delay.ms": 0,
            "broker.hang.timeout.ms": 0, // A node that is only slow stays a leader.
            "broker.session.timeout.ms": GUARD_MS,
            ...(this.secure ? securityConfigs(node.host) : {}),
            ...this.configs(node, this),
        };
        const file = join(this.directory, `${node.id}.properties`);
        writeFileSync(file, Object.entries(configs).map(([name, value]) => `${name}=${value}\n`).join(""));
        const log = openSync(join(this.directory, `${node.id}.log`), "a");
        node.process = this.spawn(["server", file], ["ignore", log, log]);
        closeSync(log);
    }

    async start(brokers = this.nodes.length) {
        this.nodes.forEach(node => this.startNode(node));
        await this.cairn(["ready", "--wait", GUARD_MS / 1000, "--brokers", brokers]);
        return this;
    }

    async kill(child) {
        if (this.children.has(child)) {
            child.kill("SIGKILL");
            await once(child, "exit");
        }
    }

    async close() {
        await Promise.all([...this.children].map(child => this.kill(child)));
        process.off("exit", this.onExit);
        rmSync(this.directory, { recursive: true, force: true });
    }

    /** Runs a command to its end, and returns what it printed. */
    async cairn(args, input = "") {
        const running = promisify(execFile)(CAIRN, [...args.map(String), "--bootstrap-server", this.bootstrap]);
        running.child.stdin.on("error", () => {}).end(input); // A command that fails early says why itself.
        return (await running).stdout;
    }

    /** Starts a command that runs until the cluster closes. */
    background(args) {
        return this.spawn([...args, "--bootstrap-server", this.bootstrap], ["pipe", "ignore", "ignore"]);
    }

    /** Calls the HTTP API of the last node, as a super user. */
    async api(method, path, body) {
        const login = this.secure ? { Authorization: `Basic ${btoa(`admin:${PASSWORDS.admin}`)}` } : {};
        const response = await fetch(this.nodes.at(-1).url + path, {
            method, headers: { "Content-Type": "application/json", ...login }, body: body && JSON.stringify(body),
        });
        const text = await response.text();
        if (!response.ok) {
            throw new Error(`${method} ${path}: ${response.status} ${text}`);
        }
        return text && JSON.parse(text);
    }
}
