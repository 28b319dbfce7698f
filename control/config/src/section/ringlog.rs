//! Settings that Kafka does not have.

use crate::property::{Owner, Section, boolean, int, list, long, password, string};

pub(super) const SECTION: Section = Section {
    title: "ringlog",
    intro: "Settings that Kafka does not have.",
    owner: Owner::Broker,
    rows: &[
        string("ringlog.cores")
            .default("auto")
            .cores()
            .high()
            .flag("--cores")
            .doc(
                "Cores that each get one pinned thread with its share of connections and partitions; \
                 auto: all that the process may use.",
            ),
        int("ringlog.shards.max").at_least(1).doc(
            "Maximum number of shards with ringlog.cores=auto, for a container without a CPU limit. Unset: no maximum.",
        ),
        string("ringlog.admin.listener")
            .default("127.0.0.1:9644")
            .endpoint_or_none()
            .high()
            .flag("--admin")
            .doc("Address of the console, /metrics, /health, /ready, /in-sync and /groups/GROUP; none: not served."),
        string("ringlog.admin.security.protocol")
            .one_of(&["PLAINTEXT", "SSL"])
            .doc(
                "SSL: these pages are served over HTTPS only. The port has the ssl properties of the broker, or its own ones with \
                 the prefix listener.name.admin. PLAINTEXT: HTTP, also in an encrypted cluster. Unset: HTTP, over which an encrypted \
                 cluster gives other machines only probes and totals.",
            ),
        string("ringlog.admin.user").doc(
            "User name that these pages ask for (HTTP basic authentication); needs ringlog.admin.password. Unset: none. With \
             ssl.client.auth=requested, a certificate replaces the password.",
        ),
        password("ringlog.admin.password").doc("Password of ringlog.admin.user."),
        boolean("ringlog.admin.probes.open")
            .default("false")
            .doc("Whether /health, /ready and /in-sync can be read without user and password."),
        boolean("ringlog.admin.remote.open").default("false").doc(
            "Whether these pages name topics, groups and clients to other machines without a login, also over HTTP. false: only if a \
             listener tells every client as much.",
        ),
        string("ringlog.console")
            .default("on")
            .one_of(&["on", "read-only", "off"])
            .doc("The console in the browser, at /console/ of the admin port. read-only: nobody changes anything through it."),
        string("ringlog.cluster.name").doc(
            "Name of the cluster on every page of the console and in its title, also before the login. Unset: the start of the cluster \
             id, after the login.",
        ),
        boolean("ringlog.console.remote.open").default("false").doc(
            "Whether a cluster without authentication shows its console to browsers on other machines. They can then read all records \
             and make all changes that an anonymous client can.",
        ),
        list("ringlog.console.hosts").default("").doc(
            "Host names of the admin port, besides localhost, IP addresses and the names of this broker's listeners; *: all. Other \
             names get no console, and without a login only probes and totals, because a foreign web page can point its own name at \
             this broker.",
        ),
        long("ringlog.console.session.idle.ms")
            .default("1800000")
            .between(1_000, 31_536_000_000)
            .ms()
            .doc("A login to the console ends after this time without a request of its user. The updates of an open page do not count."),
        long("ringlog.console.session.max.ms")
            .default("43200000")
            .between(1_000, 31_536_000_000)
            .ms()
            .doc("A login to the console ends after this time, also while it is in use."),
        string("ringlog.store")
            .default("embedded")
            .store_url()
            .high()
            .flag("--store")
            .doc(
                "Store of the cluster's metadata. ringlog.store.next changes it. embedded: a \
                 log in the first of log.dirs, for a cluster of one broker. etcd://HOST:PORT,HOST:PORT or \
                 zookeeper://HOST:PORT,HOST:PORT: in that store. quorum://ID@HOST:PORT,ID@HOST:PORT: in the \
                 brokers' own Raft quorum, whose voters these are.",
            ),
        string("ringlog.store.next").store_url().doc(
            "Prepares the broker for another kind of store, in the form of ringlog.store. `ringlog cluster move-store` then moves \
             the metadata there. Afterwards the broker uses that store with this configuration, too.",
        ),
        string("ringlog.store.prefix").default("/ringlog").doc(
            "Prefix of every key in etcd or ZooKeeper, below the chroot of a zookeeper:// address. Clusters that share a store need \
             different prefixes or chroots.",
        ),
        int("ringlog.store.lease.ms")
            .default("10000")
            .between(2_000, 600_000)
            .ms()
            .doc(
                "How long etcd or ZooKeeper keeps the registration of a silent broker. The controller \
                 fences silent brokers earlier, after broker.session.timeout.ms. The store's own limits override it, such as \
                 ZooKeeper's minSessionTimeout.",
            ),
        string("ringlog.cluster.id").doc(
            "Id of the cluster that an empty data directory founds or joins. A directory that has an id keeps it. Unset: a new \
             cluster chooses one.",
        ),
        string("ringlog.first.user").doc(
            "A user for SCRAM that a new cluster begins with, so that somebody can authenticate; needs \
             ringlog.first.user.password. An existing cluster gets it only when its first broker switches SASL on. A user \
             that exists keeps its password.",
        ),
        password("ringlog.first.user.password").doc("Password of ringlog.first.user."),
        string("ringlog.etcd.ca.file").doc(
            "Certificates (PEM) of the certificate authorities that may sign etcd's certificate. If set, etcd is \
             reached only over TLS. The content of this file and the next two may change while the broker \
             runs.",
        ),
        string("ringlog.etcd.certificate.file")
            .doc("This broker's certificate (PEM), if etcd requires one; needs ringlog.etcd.key.file."),
        string("ringlog.etcd.key.file").doc("The key (PEM) of ringlog.etcd.certificate.file."),
        string("ringlog.etcd.user").doc(
            "User name for etcd, if etcd has users; needs ringlog.etcd.password. May be set before \
             authentication is enabled in etcd.",
        ),
        password("ringlog.etcd.password").doc("Password of ringlog.etcd.user."),
        string("ringlog.zookeeper.user").doc(
            "User name for ZooKeeper's digest scheme; needs ringlog.zookeeper.password. Only this user can \
             read and change what the brokers write, so set it before a cluster's first start or never.",
        ),
        password("ringlog.zookeeper.password").doc("Password of ringlog.zookeeper.user."),
        string("ringlog.control.listener")
            .default("none")
            .endpoint_or_none()
            .doc(
                "HOST:PORT for connections between the brokers' control threads; none: this node's address \
                 among the voters in ringlog.store, otherwise any port on the interface of the listener between \
                 brokers. The first listener's interface is used if only that is not loopback, or if the control listener's \
                 certificate must name the host.",
            ),
        string("ringlog.control.tls")
            .one_of(&["none", "optional", "required"])
            .doc(
                "TLS between the brokers' control threads. If it is not set, the controller's entry in \
                 listener.security.protocol.map decides, or else the inter-broker listener. TLS is then required as soon as all \
                 registered brokers have it. optional: brokers without it are always accepted, too.",
            ),
        password("ringlog.cluster.secret").high().doc(
            "A text that only the brokers of this cluster know, at least 16 characters, better 32. Brokers prove to each other that \
             they know it, and others cannot use the control listener. A quorum beyond loopback needs it. With etcd and \
             ZooKeeper, the brokers keep a secret in the store.",
        ),
        boolean("ringlog.cluster.secret.required").default("true").doc(
            "false: brokers without ringlog.cluster.secret are accepted, too. Everybody who reaches the control listener can \
             then change the metadata. For the rolling restarts that bring the secret to a running quorum.",
        ),
        boolean("ringlog.watchdog.enable").default("true").doc(
            "Whether a broker of a cluster starts a second process. It closes the client connections if \
             the broker is suspended (SIGSTOP, a debugger) for longer than broker.session.timeout.ms. \
             Clients then find the new leaders at once, not after their own request timeouts.",
        ),
        long("ringlog.handover.timeout.ms").default("2000").between_or(2000, 3_600_000, 0).ms().doc(
            "How long a disk or another broker may take to answer. A broker whose disk or links fail for longer \
             hands its partitions over to healthy replicas. 0 on any broker turns hand-overs off.",
        ),
        long("ringlog.election.wait.ms").default("300000").at_least(3000).ms().doc(
            "After a crash of all replicas: how long a partition waits for an absent in-sync replica, if \
             only one is back, or if each has a torn write. Then the best log leads, and the election \
             counts as unclean. Set it above the time that your slowest machine needs after a power cut.",
        ),
        string("ringlog.io.backend")
            .default("auto")
            .one_of(&["auto", "io_uring", "epoll"])
            .doc(
                "Kernel interface for sockets and files; auto: io_uring if the kernel and the container \
                 allow it, otherwise epoll.",
            ),
        // Guess to be measured: one request of the default socket.request.max.bytes fits, with room for
        // smaller ones.
        long("ringlog.memory.request.bytes")
            .default("134217728")
            .at_least(1_048_576)
            .bytes()
            .doc(
                "Memory per core for requests that are being received or answered. While it is used up, no \
                 further requests are read. At least socket.request.max.bytes, because the largest request \
                 must fit. If it is not set, a broker with little memory takes less, and accepts only requests \
                 that fit.",
            ),
        // Guess to be measured: clients pipeline 5 by default; 64 leaves room for those that send more.
        int("ringlog.connection.max.inflight")
            .default("64")
            .between(1, 100_000)
            .doc(
                "Maximum number of unanswered requests of one connection. Further ones are read after \
                 answers have been sent.",
            ),
        // Guess to be measured: 10,000 connections that do not read hold memory, not file ranges, only up to
        // this.
        long("ringlog.connection.max.unanswered.bytes")
            .default("16777216")
            .at_least(1)
            .bytes()
            .doc(
                "Bytes of answers that a client may leave unread on one connection. Beyond that, no \
                 further request of the connection is read. A single answer may be larger.",
            ),
        long("ringlog.scrub.interval.ms").default("604800000").ms().doc(
            "How often every closed segment, and the active one of a replicated partition, is read and checked \
             for damage. Damaged ranges are quarantined and fetched again from another replica. Until then \
             reads of them fail, and the rest of the log stays readable. 0 or less: never.",
        ),
        // Guess to be measured: a tenth of a slow disk; 10 TB take 12 days.
        long("ringlog.scrub.bytes.per.second")
            .default("10485760")
            .at_least(1)
            .bytes()
            .doc("Maximum rate of these checks, shared evenly by the cores. They run at low I/O priority."),
        long("ringlog.max.decompressed.batch.bytes")
            .default("16777216")
            .between(1, 2_147_483_639)
            .bytes()
            .doc(
                "Largest size of a record batch after decompression; larger produced batches are rejected. \
                 It also limits how long one batch can keep a core busy. If a topic's max.message.bytes is \
                 larger than a quarter of this, the limit is four times max.message.bytes.",
            ),
        string("ringlog.durability")
            .default("journal")
            .one_of(&["journal", "page-cache"])
            .high()
            .cluster_wide()
            .doc(
                "Failures that an acknowledged record survives. journal: a power failure; page-cache: only \
                 the end of the process, as in Kafka. Then log.flush.interval.messages and \
                 log.flush.interval.ms limit the loss.",
            ),
        list("ringlog.audit.topic.events")
            .default("")
            .each_of(&["changes", "denied", "allowed"])
            .cluster_wide()
            .doc(
                "Events that the broker writes to the topic __ringlog_audit. changes: of topics, configs, users, ACLs, \
                 quotas, groups and brokers; denied: unauthorized operations, and failed authentications; allowed: all other \
                 operations. Empty: none.",
            ),
        boolean("ringlog.delete.protection")
            .default("false")
            .cluster_wide()
            .doc("Protect the topics that have no value of their own, and their records, from deletion."),
        long("ringlog.cache.bytes")
            .default("-1")
            .at_least(-1)
            .bytes()
            .doc(
                "Most memory for recent records of busy partitions, from which consumers and followers are served. \
                 It grows while they are behind, were stopped in the last 20 minutes, or have yet to read a new partition, \
                 and shrinks while memory is short. The cores share it, and each gets at least 16 MiB. -1: 60 % of the \
                 memory that the process may use, after 256 MiB for each core, or less if requests and responses need the rest.",
            ),
        string("ringlog.journal.dir").doc(
            "A directory on another disk, for the journals of all log.dirs. The disks of log.dirs then get each \
             byte once. After a crash, the broker needs this disk to start. Unset: each journal is in its log directory.",
        ),
        long("ringlog.journal.file.bytes")
            .default("33554432")
            .between(1_048_576, 1_073_741_824)
            .bytes()
            .doc(
                "Size of a journal file, rounded down to a multiple of 4096. Each of log.dirs has one journal, \
                 which begins with one more file of 4 MiB if this size is larger. \
                 A journal gets smaller and fewer files if it would take more than an eighth of the disk.",
            ),
        int("ringlog.journal.file.count")
            .default("8")
            .between(2, 1024)
            .doc(
                "Number of files to which a journal may grow, for each core. More: a checkpoint may take longer \
                 before producers wait for it, but a start after a crash reads more.",
            ),
        int("ringlog.journal.inflight.writes")
            .default("4")
            .between(1, 256)
            .doc("Maximum number of concurrent writes of one journal."),
        long("ringlog.log.reuse.bytes")
            .default("-1")
            .at_least(-1)
            .bytes()
            .doc(
                "Space in each of log.dirs for segments that retention has deleted, and that busy partitions \
                 write their next segments over. Never more than is free. -1: a tenth of the disk. 0: deleted \
                 segments always leave the disk after file.delete.delay.ms.",
            ),
        // Guess to be measured: a log that is opened again costs about a millisecond.
        long("ringlog.log.idle.ms")
            .default("300000")
            .at_least(1)
            .ms()
            .doc(
                "Time without use after which a partition's log is closed and frees its memory and \
                 descriptors. The next use opens it again. A log stays open while the cache keeps a backlog of it.",
            ),
    ],
};
