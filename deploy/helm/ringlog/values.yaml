image:
  repository: localhost/ringlog
  # Empty: the version of the chart.
  tag: ""
  pullPolicy: IfNotPresent
  pullSecrets: []

# The number of brokers. Drain a broker before you remove it.
replicas: 3
# So many of the first brokers vote on the metadata. It cannot change after the installation.
voters: 3

# Properties of all brokers, such as `num.partitions: 6`. They replace those of the chart.
config: {}
# Further variables of the container, as in a pod. KAFKA_* sets a property, also from a Secret.
env: []

# The broker runs one shard for each CPU of its limit, and needs 256 MiB for each. It uses the rest as a cache.
resources:
  requests: {cpu: 2, memory: 4Gi}
  limits: {cpu: 2, memory: 4Gi}

storage:
  size: 100Gi
  # Empty: the default class.
  className: ""

# A Secret with the key `secret`, by which the brokers recognise each other. Empty: the chart generates one, and keeps it.
# Name one if you render the chart without a cluster, as `helm template` and Argo CD do: each run would generate another.
clusterSecretName: ""

tls:
  # A Secret with tls.crt, tls.key and ca.crt. It switches TLS on for clients and between brokers.
  secretName: ""
  # An entry of that Secret with both key and certificate, such as tls-combined.pem. With it, a renewal needs no restart.
  combinedKey: ""

login:
  # A Secret with `username` and `password` of the first user, a super user. It switches on SCRAM-SHA-512 and authorization.
  secretName: ""

# Serve a schema registry at NAME-registry:8081, with the TLS and the authentication above. The certificate needs the name of that service.
schemaRegistry: false

# Clients outside of Kubernetes need an address for each broker. With a domain, each gets a load balancer, and is
# advertised as POD.DOMAIN:9094.
external:
  domain: ""
  annotations: {}

# `{type: Localhost, localhostProfile: FILE}` with deploy/seccomp.json on the nodes allows io_uring.
seccompProfile:
  type: RuntimeDefault

clusterDomain: cluster.local
# The brokers are spread evenly over the values of each of these labels of nodes.
spreadOver: [kubernetes.io/hostname]
podAnnotations: {}
nodeSelector: {}
tolerations: []
affinity: {}
