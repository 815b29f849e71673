"""A Kubernetes control plane on loopback: etcd, kube-apiserver and the StatefulSet controller, from conda-forge.

It has no scheduler and no kubelet, so pods are admitted and stay Pending.
"""
import json
import os
import pathlib
import secrets
import shutil
import subprocess

from support.cluster import GUARD_S, ROOT, free_port, wait_for

TOOLS = pathlib.Path(ROOT, "build/kube-tools")
CHART = os.path.join(ROOT, "deploy/helm/cairn")


def install_tools():
    if all((TOOLS / "bin" / name).exists() for name in ("helm", "kubectl", "kube-apiserver", "etcd")):
        return
    assert shutil.which("micromamba"), "this test installs Helm and Kubernetes with micromamba, which is not in PATH"
    subprocess.run(["micromamba", "create", "-q", "-y", "-p", TOOLS, "-c", "conda-forge", "kubernetes-helm",
                    "kubernetes-server", "kubernetes-client", "etcd"], check=True)


def open_crd(kind):
    """Accepts any spec: the Prometheus Operator's own schemas are not checked."""
    plural = kind.lower() + "s"
    schema = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
    return {"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition",
            "metadata": {"name": plural + ".monitoring.coreos.com"},
            "spec": {"group": "monitoring.coreos.com", "scope": "Namespaced", "names": {"kind": kind, "plural": plural},
                     "versions": [{"name": "v1", "served": True, "storage": True, "schema": schema}]}}


class ControlPlane:
    def __init__(self, directory):
        install_tools()
        self.directory = directory
        self.processes = []
        # Nothing of the user's environment, so that no command can reach another cluster.
        self.environment = {"HOME": str(directory), "KUBECONFIG": str(directory / "kubeconfig")}

    def start(self):
        directory, port, token = self.directory, free_port(), secrets.token_hex()
        etcd, peers = (f"http://127.0.0.1:{free_port()}" for _ in range(2))
        (directory / "tokens").write_text(f"{token},admin,1,system:masters\n")
        (directory / "kubeconfig").write_text(json.dumps({
            "apiVersion": "v1", "kind": "Config", "current-context": "test",
            "clusters": [{"name": "test", "cluster": {"server": f"https://127.0.0.1:{port}",
                                                      "certificate-authority": f"{directory}/apiserver.crt"}}],
            "users": [{"name": "admin", "user": {"token": token}}],
            "contexts": [{"name": "test", "context": {"cluster": "test", "user": "admin"}}]}))
        key = directory / "accounts.key"
        subprocess.run(["openssl", "genrsa", "-out", key, "2048"], check=True, capture_output=True)
        self.launch("etcd", f"--data-dir={directory}/etcd", f"--listen-client-urls={etcd}", f"--advertise-client-urls={etcd}",
                    f"--listen-peer-urls={peers}", f"--initial-advertise-peer-urls={peers}", f"--initial-cluster=default={peers}")
        self.launch("kube-apiserver", f"--etcd-servers={etcd}", f"--cert-dir={directory}", "--bind-address=127.0.0.1",
                    "--advertise-address=127.0.0.1", "--endpoint-reconciler-type=none", f"--secure-port={port}",
                    f"--token-auth-file={directory}/tokens", "--authorization-mode=RBAC", "--service-cluster-ip-range=10.96.0.0/16",
                    "--service-account-issuer=test", f"--service-account-key-file={key}", f"--service-account-signing-key-file={key}")
        wait_for(self.is_ready, "kube-apiserver")
        self.launch("kube-controller-manager", f"--kubeconfig={directory}/kubeconfig", "--controllers=statefulset,serviceaccount",
                    "--secure-port=0", "--leader-elect=false")
        for kind in ("ServiceMonitor", "PrometheusRule"):
            self.create(open_crd(kind))
        self.kubectl("wait", "--for=condition=Established", "crd", "--all")

    def launch(self, tool, *arguments):
        with open(self.directory / f"{tool}.log", "w") as log:
            self.processes.append(subprocess.Popen([TOOLS / "bin" / tool, *arguments], stdout=log, stderr=log, env=self.environment))

    def is_ready(self):
        assert all(process.poll() is None for process in self.processes), f"a server has exited; see {self.directory}/*.log"
        return self.run("kubectl", "get", "--raw=/readyz").returncode == 0

    def close(self):
        for process in reversed(self.processes):
            process.kill()
            process.wait()

    def run(self, tool, *arguments, text=None):
        return subprocess.run([TOOLS / "bin" / tool, *arguments], input=text, capture_output=True, text=True,
                              env=self.environment, timeout=GUARD_S, check=False)

    def kubectl(self, *arguments, text=None):
        done = self.run("kubectl", *arguments, text=text)
        assert done.returncode == 0, done.stderr
        return done.stdout

    def create(self, manifest):
        self.kubectl("create", "-f", "-", text=json.dumps(manifest))

    def namespace(self, name):
        """One that rejects pods which violate the `restricted` Pod Security Standard."""
        self.create({"apiVersion": "v1", "kind": "Namespace",
                     "metadata": {"name": name, "labels": {"pod-security.kubernetes.io/enforce": "restricted"}}})
        return Namespace(self, name)


class Namespace:
    def __init__(self, plane, name):
        self.plane, self.name = plane, name

    def get(self, *what):
        return json.loads(self.plane.kubectl("get", "-n", self.name, "-o", "json", *what))

    def secret(self, name, files):
        self.plane.create({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": name, "namespace": self.name},
                           "stringData": files})

    def try_install(self, values, *options):
        return self.plane.run("helm", "upgrade", "--install", "cairn", CHART, "-n", self.name, "-f", "-", *options,
                              text=json.dumps(values))

    def install(self, values, *options):
        """Installs or upgrades the release, and returns the pods that the StatefulSet controller creates."""
        done = self.try_install(values, *options)
        assert done.returncode == 0, done.stderr
        count = values.get("replicas", 3)
        return wait_for(lambda: len(pods := self.get("pods")["items"]) == count and pods, f"{count} pods to be admitted")
