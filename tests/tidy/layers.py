"""Which folder may include which: the order of the eight parts of broker/, and the levels inside them."""

# Each part includes only those after it. Its folders go by these short names below.
PARTS = {
    "tools": ["main", "cli", "client"],
    "node": ["node", "server"],
    "front": ["api", "http", "health", "console", "operations", "diagnosis"],
    "services": ["registry", "mirror", "table", "tier", "backup", "restore", "remote", "checkpoint"],
    "coordinators": ["group", "share", "txn", "coordinator"],
    "core": ["lifecycle", "replication", "safety", "quorum", "balancer", "controller", "cluster", "replica"],
    "shell": ["shell"],
    "base": ["metadata", "config", "quota", "telemetry", "net", "loop", "acl", "sasl", "schema"],
}
ORDER = list(PARTS)
PART_OF = {folder: part for part, folders in PARTS.items() for folder in folders}
SHELL_USERS = ("tools", "node", "shell")


def path_of(name):
    """The files of node/ and shell/ are directly in their part. A name that is in no part is at the top level."""
    folder = name.split("/")[0]
    if folder not in PART_OF:
        return name

    return f"broker/{name}" if folder in PARTS else f"broker/{PART_OF[folder]}/{name}"


def folders(names):
    return {path_of(name) for name in names.split()}


def part_of(folder):
    top, part, *_ = *folder.split("/"), None
    return part if top == "broker" and part in PARTS else None


def breach_of_order(folder, other):
    """Why `folder` cannot include from `other`, whatever MAY_SEE says; or None."""
    own, included = part_of(folder), part_of(other)
    if not own or not included:
        return None

    if ORDER.index(included) < ORDER.index(own):
        return f"{included}/ is above {own}/"
    if included == "shell" and own not in SHELL_USERS:
        return "only tools/ and node/ include shell/"
    return None


# Each of these sees the one before it. "" is the generated messages.h.
COMMON = {"common"}
WIRE = COMMON | {"protocol", ""}
DATA = WIRE | folders("storage metadata acl schema")
CLUSTER = DATA | folders("cluster loop net replica sasl")
QUORUM = CLUSTER | folders("raft balancer controller controller/policies quorum")
COMPONENTS = QUORUM | folders("config coordinator group lifecycle mirror quota registry replication remote share "
                              "table table/format telemetry tier txn")
HEALTH = COMPONENTS | folders("diagnosis health operations")
HTTP = HEALTH | folders("http")
FAMILIES = "api/admin api/data api/group api/security api/share api/txn"
# The commands see the formats and the pure algorithms of the broker, and no component of a node.
CLIENT = DATA | folders("client config group net operations sasl shell")
CLI = CLIENT | folders("cli cluster controller diagnosis server")

# A folder sees itself and these.
SEEN_BY = {
    "common": set(),
    "protocol": COMMON,
    "raft": COMMON,
    "storage": folders("common protocol"),

    "acl": COMMON,
    "sasl": COMMON,
    "schema": COMMON,
    "loop": COMMON,
    "metadata": folders("common acl sasl"),
    "quota": folders("common metadata"),
    "telemetry": WIRE | folders("metadata"),
    "net": WIRE | folders("loop sasl"),
    "config": folders("common metadata net sasl"),

    "shell": DATA,
    "shell/store": DATA | folders("shell"),

    "replica": DATA | folders("loop"),
    # The controller reaches controller/policies only through the array that controller_new() gets.
    "controller": WIRE | folders("metadata acl config quota sasl telemetry"),
    "controller/policies": WIRE | folders("metadata acl controller"),
    "balancer": WIRE | folders("acl controller controller/policies metadata"),
    "cluster": CLUSTER,
    "quorum": QUORUM,
    "replication": QUORUM,
    "safety": QUORUM,
    "lifecycle": QUORUM | folders("safety"),

    "coordinator": DATA | folders("net replica"),
    "group": DATA | folders("coordinator net replica share"),
    "share": DATA | folders("coordinator net replica"),
    "txn": DATA | folders("coordinator net replica"),

    "checkpoint": DATA | folders("registry"),
    "restore": CLUSTER | folders("checkpoint config controller coordinator registry share"),
    "remote": QUORUM | folders("checkpoint"),
    "tier": CLUSTER | folders("remote"),
    "backup": QUORUM | folders("checkpoint coordinator group registry remote restore share txn"),
    "registry": QUORUM,
    "table/format": WIRE | folders("schema"),
    "table": QUORUM | folders("registry table/format"),
    "mirror": QUORUM | folders("coordinator"),

    "operations": DATA | folders("group sasl table/format"),
    "diagnosis": WIRE | folders("metadata operations"),
    "health": HEALTH,
    "http": HTTP,
    "http/metrics": HTTP,
    "http/registry": HTTP,
    "http/routes": HTTP,
    "api/common": COMPONENTS,
    **dict.fromkeys(FAMILIES.split(), COMPONENTS | folders("api/common")),
    "api/admin": COMPONENTS | folders("api/common operations"),
    "api": COMPONENTS | folders("api/common") | folders(FAMILIES),

    "node": COMPONENTS | folders("api api/common backup checkpoint health http http/metrics http/registry http/routes "
                                 "safety"),
    "server": CLUSTER | folders("config http http/registry node shell shell/store"),

    "client": CLIENT,
    "cli": CLI,
    "cli/dev": CLI,
    "cli/kafka": CLI,
    "cli/migrate": CLI | folders("quorum quota registry share"),
    "cli/recover": CLI | folders("raft cli/migrate cli/restore quorum safety"),
    "cli/restore": CLI | folders("checkpoint cli/migrate restore shell/store"),
    "main": folders("common cli cli/kafka client server"),
}
MAY_SEE = {path_of(name): seen for name, seen in SEEN_BY.items()}

# The folders that may use the operating system.
OUTER = {folder for folder in MAY_SEE if part_of(folder) in ("tools", "shell")} | folders("server")
