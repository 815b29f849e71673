"""The kinds of work that a row can have. Their arguments are templates and functions of a site: see Site.resolve()."""
import dataclasses
import functools
import json
import re
import shlex
from collections.abc import Callable
from typing import Any

from breadth.sites import Request, Site, Work, run_command
from support.cluster import CAIRN

INPUT_RATIO_MAX, UNRELATED_RATIO_MAX, PEER_RATIO_MAX = 12, 2, 2


@dataclasses.dataclass(frozen=True)
class Step:
    label: str
    covers: tuple[str, ...]  # As inventory.py names them.
    prepare: Callable[[Site], Work]  # The work returns its output, and raises an exception if it fails.
    shows: str = ""  # What the output must contain.

    def bind(self, site: Site) -> Callable[[], None]:
        work, expected = self.prepare(site), site.resolve(self.shows).encode()

        def run() -> None:
            output = work()
            assert expected in output, f"the output lacks {expected!r}: {output[:300]!r}"

        return run


class Row:
    """Steps that are measured together, and can be repeated. Those in `before` and `after` run each time, unmeasured.

    `limit` is the most that ten times the input may cost. A `peer` does the same work in another way, for comparison.
    """

    def __init__(self, *steps: Step, before: tuple[Step, ...] = (), after: tuple[Step, ...] = (), limit: int = INPUT_RATIO_MAX,
                 peer: Step | None = None) -> None:
        self.steps, self.before, self.after, self.limit, self.peer = steps, before, after, limit, peer
        self.label = "; ".join(step.label for step in steps)
        self.covers = {name for step in steps for name in step.covers}


def command(name: str, arguments: str = "", stdin: str | None = None, shows: str = "", statuses: tuple[int, ...] = (0,),
            connects: bool = True) -> Step:
    """`cairn NAME ARGUMENTS`. With `connects` it gets the site's address and login."""
    def prepare(site: Site) -> Work:
        words = [*name.split(), *shlex.split(site.resolve(arguments))]
        line = site.command_line(words) if connects else [CAIRN, *words]
        return functools.partial(run_command, line, site.resolve(stdin), statuses)

    label = re.sub(r"\{(\w+):[^}]*\}", r"{\1}", f"cairn {name} {arguments}").replace("{dir}/", "").strip()
    return Step(label, ("cairn " + name,), prepare, shows)


local = functools.partial(command, connects=False)


def http(route: str, body: Any = None, shows: str = "", headers: dict[str, str] | None = None) -> Step:
    """`route` is as in the OpenAPI document, whose placeholders are attributes of the site, and may have a query."""
    def prepare(site: Site) -> Work:
        method, path = site.resolve(route).split()
        content = site.resolve(body)
        data = content if content is None or isinstance(content, bytes) else json.dumps(content).encode()

        def work() -> bytes:
            response = site.api.request(method, path, data, headers)
            assert response.status // 100 == 2, f"status {response.status}: {response.body[:500]!r}"
            return response.body

        return work

    return Step(route, (route.partition("?")[0],), prepare, shows)


def registry(route: str, body: Any = None, shows: str = "", **segments: str) -> Step:
    """`route` is as in the registry's table. S, C and * stand for the site's subject and V for 1, unless `segments` differ."""
    def prepare(site: Site) -> Work:
        values = site.resolve({"S": "{subject}", "C": "{subject}", "*": "{subject}", "V": "1", **segments})
        method, path = re.sub(r"(?<=/)[SCV*](?=[/?]|$)", lambda match: values[match[0]], route).split()
        data = None if body is None else json.dumps(site.resolve(body)).encode()

        def work() -> bytes:
            response = site.registry.call(method, path, data)
            assert response.status // 100 == 2, f"status {response.status}: {response.body}"
            return json.dumps(response.body).encode()

        return work

    return Step("registry " + route, ("registry " + route.partition("?")[0],), prepare, shows)


def request(api: str, version: int | None = None, /, shows: str = "", allowed: tuple[int, ...] = (), **fields: Any) -> Step:
    """A request whose response has no error code, except those that are `allowed`."""
    def prepare(site: Site) -> Work:
        encoded = Request(api, version, **site.resolve(fields))
        # Decoding takes Python far longer than the node takes to respond.
        check = functools.lru_cache(1)(lambda data: encoded.check(data, allowed))

        def work() -> bytes:
            data = site.link.exchange(encoded)
            check(data)
            return data

        return work

    nulls = [f"{name}=null" for name, value in fields.items() if value is None]
    return Step(" ".join(["request", api, *nulls]), ("request " + api,), prepare, shows)


def script(*apis: str) -> Callable[[Callable[[Site], Any]], Step]:
    """Makes a step of a function that sends these requests, each by the responses before it, and checks them."""
    def make(function: Callable[[Site], Any]) -> Step:
        def prepare(site: Site) -> Work:
            return lambda: repr(function(site)).encode()

        return Step(function.__name__.replace("_", " "), tuple("request " + api for api in apis), prepare)

    return make
