# docs/start/kubernetes.md explains these values with examples.

image:
  # `make image` builds it. Push it to a registry that your cluster can pull from.
  repository: cairn
  tag: latest
  pullPolicy: IfNotPresent
  pullSecrets: []

# Number of pods. Each is a broker whose node.id is the pod's ordinal.
replicas: 3
# How many of them, from pod 0 on, are also controllers: 1, 3 or 5. Fixed at installation.
controllers: 3
# Empty: the first start waits for all controllers and chooses a random id.
clusterId: ""
clusterDomain: cluster.local
# The name of the StatefulSet and the Services. Default: the release name, with "-cairn" unless it contains that.
fullnameOverride: ""

# Lines of server.properties, such as `num.partitions: 6`. They go into a ConfigMap: use extraEnv for secrets.
# `balancer.enable` defaults to true in a new cluster; an upgrade does not switch it on.
config: {}
extraEnv: []

storage:
  size: 10Gi
  # Empty: the cluster's default StorageClass.
  className: ""
  # A second claim for each pod, where a controller records that the cluster exists, so that an empty data
  # volume forms no new one. Empty: none. A StatefulSet's claims cannot change, so only an installation reads this.
  markerSize: 1Gi

backup:
  # s3://BUCKET/PREFIX, azure://ACCOUNT/CONTAINER/PREFIX or file:///PATH. Setting it turns on a continuous backup
  # of all topics. The store's other settings go into `config`, and its secrets into `extraEnv`.
  url: ""
  # For file:///PATH: an existing ReadWriteMany claim, which every pod mounts at PATH.
  claimName: ""

restore:
  # Restore each pod whose volume is empty from the backup, before its node starts.
  enabled: false
  # More arguments of `cairn restore`, such as [--from, "5f0c1e9a7b3d2c48"].
  args: []

tls:
  # A Secret with tls.crt, tls.key and ca.crt. Setting it turns on TLS for all Kafka listeners.
  secretName: ""
  # A key of that Secret with the private key and the chain in one PEM file, such as cert-manager's
  # tls-combined.pem. With it a renewed certificate is loaded without a restart.
  combinedKey: ""
  # none, requested or required.
  clientAuth: none

sasl:
  # A Secret with one key for each of `admins`, whose value is that user's password.
  # Setting it turns on SASL (PLAIN and SCRAM) for all Kafka listeners.
  secretName: ""
  # PLAIN users and super users. The nodes log in to each other as the first.
  admins: [admin]
  # Deny other users everything that no ACL allows. Not set: true with SASL. false: every user may do everything.
  acls: null

# A listener for clients outside Kubernetes, with one Service for each broker and one for bootstrapping.
external:
  enabled: false
  # LoadBalancer or NodePort.
  type: LoadBalancer
  # The host name that a broker advertises; {id} is its node id. NodePort defaults to the IP of the pod's node.
  host: ""
  # LoadBalancer: the port of every Service.
  port: 9094
  # NodePort: the bootstrap port. Broker N gets nodePort + 1 + N.
  nodePort: 31090
  # For the Services. {id} is the node id, or "bootstrap".
  annotations: {}
  loadBalancerSourceRanges: []

schemaRegistry:
  # Serve Confluent's REST API at port 8081 of the bootstrap Service. It has the TLS, logins and ACLs of the
  # Kafka listeners.
  enabled: false

metrics:
  # Both need the Prometheus Operator's CRDs.
  serviceMonitor:
    enabled: false
    interval: 30s
  # The text of a rule file, for a PrometheusRule: --set-file metrics.rules=deploy/alerts.yml
  rules: ""
  # Labels by which your Prometheus selects both.
  labels: {}

# A restarted pod is ready only when its replicas are back in the ISR, which paces rolling updates and drains.
waitForIsr: true
minReadySeconds: 5
# Time for log recovery after a crash, before the pod is restarted.
startupTimeoutSeconds: 1800
terminationGracePeriodSeconds: 120
podDisruptionBudget:
  enabled: true

resources:
  requests:
    cpu: 250m
    memory: 512Mi

podSecurityContext:
  runAsNonRoot: true
  runAsUser: 1000
  runAsGroup: 1000
  fsGroup: 1000
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile:
    type: RuntimeDefault

zones:
  # Spread the pods over availability zones, take broker.rack from each pod's zone, and let consumers with
  # client.rack fetch from their own zone. It needs Kubernetes 1.35. `topologySpreadConstraints` replaces the spreading.
  enabled: false

# preferred or required: one pod for each Kubernetes node. `affinity` replaces it.
antiAffinity: preferred
affinity: {}
topologySpreadConstraints: []
nodeSelector: {}
tolerations: []
priorityClassName: ""
podAnnotations: {}
podLabels: {}
