"""Runs Pod objects as local processes, in place of a kubelet. Needs root.

Each pod gets a network namespace on a private bridge, and a read-only root with only the binary, its libraries
and the pod's volumes. Command, environment, user and probes come from the object; /etc/hosts stands in for DNS.
"""
import base64
import os
import re
import shlex
import shutil
import subprocess

from support.cluster import CAIRN, GUARD_S, wait_for

HOST_IP = "10.78.0.1"
ZONE = "topology.kubernetes.io/zone"
HTTP_GET = ("import http.client, sys; c = http.client.HTTPConnection(sys.argv[1], int(sys.argv[2]), timeout=5);"
            "c.request('GET', sys.argv[3]); sys.exit(c.getresponse().status != 200)")


class NetworkNamespace:
    def __init__(self):
        self.holder = subprocess.Popen(["unshare", "-n", "sh", "-c", "echo; exec cat"], stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        assert self.holder.stdout.readline(), "cannot create a network namespace: run this test as root"
        self.enter = ["nsenter", "-t", str(self.holder.pid), "-n"]
        self.ip("link set lo up")

    def ip(self, *commands):
        subprocess.run([*self.enter, "ip", "-batch", "-"], input="\n".join(commands) + "\n", text=True, check=True)

    def close(self):
        self.holder.communicate()


class Pod:
    def __init__(self, machine, manifest):
        self.machine, self.manifest = machine, manifest
        self.name, self.spec = manifest["metadata"]["name"], manifest["spec"]
        (self.container,) = self.spec["containers"]
        self.id = int(self.name.rpartition("-")[2])
        self.ip = f"10.78.0.{10 + self.id}"
        self.host = f"{self.spec['hostname']}.{self.spec['subdomain']}.{manifest['metadata']['namespace']}.svc.cluster.local"
        self.root, self.log = machine.directory / self.name, machine.directory / f"{self.name}.log"
        self.claim = machine.directory / f"data-{self.name}"
        self.binds = {}  # The directory of each claim -> its mount point.
        self.user = self.spec["securityContext"]
        self.process = None
        self.network = NetworkNamespace()
        machine.network.ip(f"link add pod{self.id} type veth peer name eth0 netns {self.network.holder.pid}",
                           f"link set pod{self.id} master bridge0 up")
        self.network.ip(f"address add {self.ip}/24 dev eth0", "link set eth0 up")
        self.write_root()

    def write(self, path, content, mode=0o644):
        file = self.root / path.lstrip("/")
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_bytes(content)
        file.chmod(mode)
        os.chown(file, 0, self.user["fsGroup"])

    def write_root(self):
        libraries = re.findall(r"/\S+", subprocess.run(["ldd", CAIRN], capture_output=True, text=True, check=True).stdout)
        for source, target in [(CAIRN, "/usr/bin/cairn"), *zip(libraries, libraries, strict=True)]:
            with open(source, "rb") as file:
                self.write(target, file.read(), 0o755)
        for directory in ("proc", "dev"):
            (self.root / directory).mkdir()
        self.write("/dev/null", b"")
        volumes = {volume["name"]: volume for volume in self.spec["volumes"]}
        for mount in self.container["volumeMounts"]:
            volume, path = volumes[mount["name"]], mount["mountPath"]
            if "configMap" in volume:
                for key, text in self.machine.namespace.get("configmap", volume["configMap"]["name"])["data"].items():
                    self.write(f"{path}/{key}", text.encode())
            elif "secret" in volume:
                data = self.machine.namespace.get("secret", volume["secret"]["secretName"])["data"]
                for item in volume["secret"]["items"]:
                    self.write(f"{path}/{item['path']}", base64.b64decode(data[item["key"]]), volume["secret"]["defaultMode"])
            else:
                claim = self.machine.directory / volume["persistentVolumeClaim"]["claimName"]
                self.binds[claim] = self.root / path.lstrip("/")
                self.binds[claim].mkdir(parents=True)
                self.new_volume(claim)

    def new_volume(self, claim=None):
        claim = claim or self.claim
        shutil.rmtree(claim, ignore_errors=True)
        (claim / "lost+found").mkdir(parents=True, mode=0o700)
        os.chown(claim, 0, self.user["fsGroup"])
        claim.chmod(0o2775)

    def command(self, words):
        """The command line that runs `words` in the container, with $(NAME) expanded as Kubernetes does."""
        fields, variables = {"metadata.name": self.name, "status.hostIP": HOST_IP}, {"PATH": "/usr/bin"}
        fields[f"metadata.labels['{ZONE}']"] = self.manifest["metadata"]["labels"].get(ZONE, "")

        def expand(text):
            return re.sub(r"\$\((\w+)\)", lambda match: variables[match[1]], text)

        for one in self.container["env"]:
            variables[one["name"]] = expand(one["value"]) if "value" in one else fields[one["valueFrom"]["fieldRef"]["fieldPath"]]
        assert self.container["securityContext"]["readOnlyRootFilesystem"]
        root = shlex.quote(str(self.root))
        binds = " && ".join(shlex.join(["mount", "--bind", str(claim), str(path)]) for claim, path in self.binds.items())
        mounts = (f"hostname {self.spec['hostname']} && mount --bind -o ro {root} {root} && {binds}"
                  f' && mount -t proc proc {root}/proc && mount --bind /dev/null {root}/dev/null && exec "$@"')
        return [*self.network.enter, "unshare", "-m", "-u", "sh", "-c", mounts, "sh",
                "env", "-i", *(f"{name}={value}" for name, value in variables.items()),
                shutil.which("chroot"), f"--userspec={self.user['runAsUser']}:{self.user['runAsGroup']}", self.root, *map(expand, words)]

    def start(self):
        with open(self.log, "a") as log:
            self.process = subprocess.Popen(self.command(self.container["command"] + self.container["args"]),
                                            stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    def stop(self):
        self.process.terminate()
        assert self.process.wait(self.spec["terminationGracePeriodSeconds"]) == 0

    def probe(self, kind):
        assert self.process.poll() is None, self.log.read_text()
        get = self.container[kind + "Probe"]["httpGet"]
        port = next(port["containerPort"] for port in self.container["ports"] if port["name"] == get["port"])
        return subprocess.run([*self.machine.network.enter, "/usr/bin/python3", "-c", HTTP_GET, self.ip, str(port), get["path"]],
                              capture_output=True, check=False).returncode == 0

    def wait_ready(self):
        for kind in ("startup", "readiness", "liveness"):
            wait_for(lambda kind=kind: self.probe(kind), f"the {kind} probe of {self.name}")

    def exec(self, *words, text=None, status=0):
        done = subprocess.run(self.command(words), input=text, capture_output=True, text=True, timeout=GUARD_S, check=False)
        assert done.returncode == status, done.stdout + done.stderr
        return done.stderr if status else done.stdout


class Machine:
    def __init__(self, directory, namespace):
        self.directory, self.namespace = directory, namespace
        self.pods, self.names = [], {"localhost": "127.0.0.1"}
        self.network = NetworkNamespace()
        self.network.ip("link add bridge0 type bridge", f"address add {HOST_IP}/24 dev bridge0", "link set bridge0 up")

    def start(self, manifest, *aliases):
        """The pod's name resolves only from here on, as in a cluster."""
        pod = Pod(self, manifest)
        self.pods.append(pod)
        self.names.update(dict.fromkeys((pod.host, *aliases), pod.ip))
        for one in self.pods:
            one.write("/etc/hosts", "".join(f"{ip} {name}\n" for name, ip in self.names.items()).encode())
        pod.start()
        return pod

    def close(self):
        for pod in self.pods:
            if pod.process:
                pod.process.kill()
                pod.process.wait()
                print(f"---- {pod.name}\n{pod.log.read_text()[-4000:]}")
            pod.network.close()
        self.network.close()
