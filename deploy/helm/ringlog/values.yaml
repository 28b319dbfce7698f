image:
  repository: localhost/ringlog
  # Empty: the version of the chart.
  tag: ""
  pullPolicy: IfNotPresent
  pullSecrets: []

# The number of brokers. An upgrade or a rollback that lowers it first empties the last brokers. `kubectl scale` does not.
replicas: 3
# So many of the first brokers vote on the metadata. It cannot change after the installation.
voters: 3

# Dedicated controllers: the voters are pods of their own, NAME-controller-N with the node ids 9000 + N, and no broker votes. They get the
# brokers' `config`, `env` and other values, apart from those below. With TLS, the certificate needs *.NAME-controller.NAMESPACE.svc.DOMAIN.
controllers:
  # It cannot change after the installation.
  enabled: false
  # Empty: 1 CPU and 1 GiB.
  resources: {}
  # Neither can change after the installation.
  storage:
    size: 10Gi
    className: ""
  nodeSelector: {}
  tolerations: []
  affinity: {}

# The job that empties brokers before their pods are removed. Give Helm a --timeout in which their records can be copied.
decommission:
  enabled: true
  # A Secret with the key client.properties, for a user who may alter the cluster. All its keys are files in /etc/ringlog/client.
  # Empty: the job uses tls.secretName and login.secretName. Name one if the first user's password has changed, or if `config`
  # changes the authentication. The pods use it, too, to ask whether they may stop, so a change restarts them.
  clientSecretName: ""
  # The job's pod gets no label and no annotation of the brokers. A network policy or a service mesh may need some.
  podLabels: {}
  podAnnotations: {}
  # Empty: it requests 0.1 CPUs and 128 MiB, and its limits are 0.5 CPUs and 512 MiB.
  resources: {}

zones:
  # Take broker.rack from the zone of the node, spread the pods over the zones, and let consumers read from their own zone.
  enabled: false
  # Empty: the pod's label topology.kubernetes.io/zone, which Kubernetes copies from the node from 1.35 on. On an older cluster,
  # set `label` or `annotation` if a feature gate or a webhook copies it. A pod without a zone does not start.
  source: ""
  # A volume stays in its zone. If the volumes are spread unevenly, a pod can be scheduled only with ScheduleAnyway.
  whenUnsatisfiable: DoNotSchedule

# Properties of all brokers, such as `num.partitions: 6`. They replace those of the chart.
# With `ringlog.balance: on`, new brokers get their share of the existing partitions.
config: {}
# Further variables of the container, as in a pod. KAFKA_* sets a property, also from a Secret.
env: []
envFrom: []
# Further volumes of the pod and mounts of the container, such as a keytab or the key for a bucket.
# For `ringlog mirror create --source-config FILE_NAME`, put the client properties, with bootstrap.servers, into a Secret under the key
# FILE_NAME:
#   config: {ringlog.mirror.config.dir: /etc/ringlog/mirrors}
#   extraVolumes: [{name: mirrors, secret: {secretName: ringlog-mirrors, defaultMode: 288}}]
#   extraVolumeMounts: [{name: mirrors, mountPath: /etc/ringlog/mirrors, readOnly: true}]
extraVolumes: []
extraVolumeMounts: []
# Further containers of the pod, such as a log shipper.
extraContainers: []
extraInitContainers: []

# RollingUpdate restarts the brokers one by one. With OnDelete, a pod is updated only when you delete it.
updateStrategy: RollingUpdate
# A ValidatingAdmissionPolicy that holds up rolling updates while a broker is not ready. Without it, only the start of
# `helm upgrade` checks the brokers. It needs Kubernetes 1.30, and the right to create cluster-scoped objects.
admissionPolicy: false
# How long a new pod stays unready, and so holds up the next stop. Until then, name servers and JVMs may know only its former address.
# Null: 35, or 0 with one voter. Raise it if they cache for more than 30 s.
readinessDelaySeconds: null
# A pod that is deleted now returns without its broker, for commands such as `ringlog cluster rebuild-quorum`. No pod stops by itself.
maintenance: false

# The identity of the pods, for IRSA and workload identities. Without `create` and `name` it is the namespace's default.
serviceAccount:
  create: false
  # Empty with `create`: the name of the stateful set. Without `create`: an account that exists.
  name: ""
  annotations: {}

# The broker runs one shard for each CPU of its limit, and needs 256 MiB for each. It uses the rest as a cache.
# With `limits.cpu: null`, the shards follow the request.
resources:
  requests: {cpu: 2, memory: 4Gi}
  limits: {cpu: 2, memory: 4Gi}

storage:
  # It can only grow. An upgrade with a larger size prints the two commands that it needs first.
  size: 100Gi
  # Empty: the default class.
  className: ""

# A Secret with the key `secret`, by which the brokers recognise each other. Empty: the chart generates one, and keeps it.
# Name one if you render the chart without a cluster, as `helm template` and Argo CD do: each run would generate another.
clusterSecretName: ""

tls:
  # A Secret with tls.crt and tls.key, as cert-manager writes it. It switches TLS on for clients and between brokers, and a renewal
  # needs no restart. The brokers trust its ca.crt, or without that entry the certificates in tls.crt.
  secretName: ""
  # An entry of that Secret with both key and certificate, to use instead of tls.key and tls.crt.
  combinedKey: ""

login:
  # A Secret with `username` and `password` of the first user, a super user. It switches on SCRAM-SHA-512 and authorization.
  secretName: ""

# Serve a schema registry at NAME-registry:8081, with the TLS and the authentication above. The certificate needs the name of that service.
schemaRegistry: false

# Clients outside of Kubernetes need an address for each broker.
external:
  # LoadBalancer: with a domain, each broker gets a load balancer, and is advertised as POD.DOMAIN:9094.
  # NodePort: broker N gets the port firstNodePort + N on all nodes.
  type: LoadBalancer
  domain: ""
  firstNodePort: 30094
  # One more service, NAME-external, leads to all ready brokers. With a null node port, Kubernetes chooses one.
  bootstrapService: true
  bootstrapNodePort: null
  # The networks that the load balancers admit. Empty: all, which needs authentication. Without it, write 0.0.0.0/0 to admit everybody.
  loadBalancerSourceRanges: []
  # The host that brokers advertise with NodePort. It may contain $(HOST_IP), $(NODE_NAME) and $(POD_NAME).
  # Empty: POD.DOMAIN, or without a domain the IP address of the broker's node. For IPv6, write "[$(HOST_IP)]".
  host: ""
  annotations: {}

# How Prometheus finds the brokers.
metrics:
  # A Secret with `username` and `password` for the admin port, which the PodMonitor uses. With tls.secretName, the port then has TLS.
  # Empty: with TLS or authentication, Prometheus gets only totals. They suffice for the alerts, but name no topics, groups or clients.
  secretName: ""
  # The annotations prometheus.io/scrape, port and path on the pods.
  annotations: false
  # A PodMonitor for the Prometheus Operator. The job is NAMESPACE/NAME, and the instance is the name of the pod.
  podMonitor:
    enabled: false
    # The labels by which your Prometheus selects monitors, such as `release: kube-prometheus-stack`.
    labels: {}
    # Further fields of its endpoint, such as interval, basicAuth or tlsConfig. Each replaces the chart's.
    endpoint: {}
  # ringlog's alert rules, for the Prometheus Operator. They cover all clusters of a Prometheus, so enable them in one release.
  prometheusRule:
    enabled: false
    labels: {}

# Admits only the release's own pods to the control port. The lists have sources as in a NetworkPolicy's `from`; an empty one admits all.
networkPolicy:
  enabled: false
  # The ports 9092 and 8081.
  clients: []
  # The port 9644, with the metrics and the console.
  admin: []
  # Whole rules, for the ports of further listeners or containers.
  extraIngress: []

# Each replaces the chart's: user, group and fsGroup 1000, and a read-only container without privileges. OpenShift assigns the ids by
# itself, and accepts `podSecurityContext: {runAsNonRoot: true}`.
podSecurityContext: {}
containerSecurityContext: {}
# `{type: Localhost, localhostProfile: FILE}` with deploy/seccomp.json on the nodes allows io_uring.
seccompProfile:
  type: RuntimeDefault

clusterDomain: cluster.local
# The brokers are spread evenly over the values of each of these labels of nodes. Voters also avoid each other's nodes.
spreadOver: [kubernetes.io/hostname]
priorityClassName: ""
# Labels of all objects of the release, and of the pods.
commonLabels: {}
podLabels: {}
podAnnotations: {}
nodeSelector: {}
tolerations: []
affinity: {}
