// nginx with its default settings, in front of a cluster.
import { spawn } from "node:child_process";
import { existsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { waitFor } from "./cluster.js";

/** `servers` is the content of the block "http". nginx ends with the cluster. */
export async function startNginx(cluster, servers) {
    const temporary = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map(kind => `${kind}_temp_path ${kind};`).join(" ");
    writeFileSync(join(cluster.directory, "nginx.conf"), `
        daemon off; master_process off; pid nginx.pid; error_log nginx.log;
        events {}
        http { access_log off; ${temporary} ${servers} }`);

    cluster.adopt(spawn("/usr/sbin/nginx", ["-p", cluster.directory, "-c", "nginx.conf", "-e", "stderr"], { stdio: "inherit" }));
    await waitFor(() => existsSync(join(cluster.directory, "nginx.pid")), "nginx"); // It listens by then.
}
