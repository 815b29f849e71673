"""A cluster with the schema registry's listener, and a small client of its REST API."""
import base64
import collections
import http.client
import json
import urllib.parse

from support.cluster import GUARD_S, Cluster, Node, wait_for

REGISTRY_PORT = 8081
CONTENT_TYPE = "application/vnd.schemaregistry.v1+json"

Response = collections.namedtuple("Response", "status body headers")


def basic(user, password):
    return {"Authorization": "Basic " + base64.b64encode(f"{user}:{password}".encode()).decode()}


def subject_path(subject):
    return "/subjects/" + urllib.parse.quote(subject, safe="")


class Registry:
    """A client of one broker. `headers` go with every request, and `tls` is an ssl.SSLContext."""

    def __init__(self, host, port=REGISTRY_PORT, headers=(), tls=None, source=None):
        self.host, self.port, self.headers, self.tls, self.source = host, port, dict(headers), tls, source

    @property
    def url(self):
        return f"{'https' if self.tls else 'http'}://{self.host}:{self.port}"

    def connect(self):
        options = {"timeout": GUARD_S, "source_address": (self.source, 0) if self.source else None}
        if self.tls:
            return http.client.HTTPSConnection(self.host, self.port, context=self.tls, **options)
        return http.client.HTTPConnection(self.host, self.port, **options)

    def call(self, method, path, body=None, headers=(), connection=None):
        """`body` is sent as JSON unless it is bytes. The response's body is parsed if it is JSON."""
        sent = {**({} if body is None else {"Content-Type": CONTENT_TYPE}), **self.headers, **dict(headers)}
        data = body if body is None or isinstance(body, bytes) else json.dumps(body).encode()

        used = connection or self.connect()
        try:
            used.request(method, path, data, {name: value for name, value in sent.items() if value is not None})
            response = used.getresponse()
            text = response.read().decode()
        finally:
            if not connection:
                used.close()

        try:
            return Response(response.status, json.loads(text), response.headers)
        except ValueError:
            return Response(response.status, text, response.headers)

    def ok(self, method, path, body=None):
        response = self.call(method, path, body)
        assert response.status == 200, (method, path, response.status, response.body)
        return response.body

    def error(self, method, path, body=None):
        """The error code of a call that must fail."""
        response = self.call(method, path, body)
        assert response.status >= 400, (method, path, response.body)
        assert str(response.body["error_code"]).startswith(str(response.status)), response.body
        return response.body["error_code"]

    def register(self, subject, schema, schema_type="AVRO", references=()):
        """Returns the id. `schema` is text, or else is sent as JSON text."""
        body = {"schema": schema if isinstance(schema, str) else json.dumps(schema), "schemaType": schema_type,
                "references": list(references)}
        return self.ok("POST", subject_path(subject) + "/versions", body)["id"]

    def wait_ready(self):
        """Until it has the metadata, and can tell that its schemas are current or that a login is needed."""
        def is_ready():
            try:
                return self.call("GET", "/subjects").status < 500
            except ConnectionError:
                return False

        wait_for(is_ready, "the schema registry at " + self.url)
        return self


class RegistryNode(Node):
    scheme = "http"

    def configure(self, **settings):
        return super().configure(**{"schema_registry_listeners": f"{self.scheme}://{self.host}:{REGISTRY_PORT}", **settings})

    @property
    def registry(self):
        return Registry(self.host)


class RegistryCluster(Cluster):
    """Every node has the listener: `cluster.nodes[1].registry.register("t-value", '"long"')`."""

    node_class = RegistryNode

    @property
    def registry(self):
        return self.nodes[1].registry

    @property
    def urls(self):
        return ",".join(node.registry.url for node in self.nodes.values())
