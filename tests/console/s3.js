// The S3 server of the integration tests, on loopback.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { createInterface } from "node:readline";

const PROGRAM = `
import json, os, sys
from support.s3_mock import S3Mock, error_body, isolated
with S3Mock() as s3:
    print(json.dumps({"configs": s3.settings(), "environment": isolated(os.environ.get("HOME", "/"))}), flush=True)
    for line in sys.stdin:
        s3.responses = {"put": (403, error_body("AccessDenied"), {})} if line == "deny\\n" else {}
        print(len(s3.objects), flush=True)
`;

/** Nodes that start later get none of this machine's AWS settings. */
export async function startS3(cleanUp) {
    const child = spawn("/usr/bin/python3", ["-B", "-c", PROGRAM], { cwd: join(import.meta.dirname, ".."), stdio: ["pipe", "pipe", "inherit"] });
    const lines = createInterface(child.stdout)[Symbol.asyncIterator]();
    const ask = async line => {
        child.stdin.write(`${line}\n`);
        return JSON.parse((await lines.next()).value);
    };
    cleanUp(() => {
        child.stdin.end();
        return once(child, "exit");
    });

    const { configs, environment } = JSON.parse((await lines.next()).value);
    Object.assign(process.env, environment);
    return { configs, denyUploads: () => ask("deny"), allowUploads: () => ask("allow") };
}
