# Three brokers on one machine. Its clients use localhost:9092, other containers ringlog-1:19092. See docs/start/install.md.
name: ringlog

x-broker: &broker
  image: ${RINGLOG_IMAGE:-localhost/ringlog:0.7.0}
  restart: unless-stopped
  read_only: true
  cap_drop: [ALL]
  security_opt:
    - no-new-privileges:true
    # Without this profile, the brokers use epoll instead of io_uring.
    - seccomp=./seccomp.json
  # A broker that is killed before it has synced its logs has to recover them.
  stop_grace_period: 5m
  healthcheck:
    test: [CMD, ringlog, probe, in-sync]
    interval: 2s
    start_period: 5m

x-environment: &environment
  # For commands in `docker compose exec`. Port 9092 advertises the host's ports, which a container cannot reach.
  RINGLOG_BOOTSTRAP: 127.0.0.1:19092
  KAFKA_CONTROLLER_QUORUM_VOTERS: 1@ringlog-1:19093,2@ringlog-2:19093,3@ringlog-3:19093
  KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER
  KAFKA_LISTENERS: CONTAINERS://:19092,HOST://:9092,CONTROLLER://:19093
  KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: CONTAINERS:PLAINTEXT,HOST:PLAINTEXT,CONTROLLER:PLAINTEXT
  KAFKA_INTER_BROKER_LISTENER_NAME: CONTAINERS
  # The browser is outside the container. The consoles need no authentication, so their ports are published on loopback only.
  KAFKA_RINGLOG_CONSOLE_REMOTE_OPEN: "true"
  # true: other containers have a schema registry at http://ringlog-1:8081. For this machine, add "127.0.0.1:8081:8081" to its ports.
  KAFKA_RINGLOG_SCHEMA_REGISTRY: ${RINGLOG_SCHEMA_REGISTRY:-false}
  KAFKA_RINGLOG_CLUSTER_SECRET: ${RINGLOG_CLUSTER_SECRET:?set it in the file .env, to the output of openssl rand -hex 32}

services:
  ringlog-1:
    <<: *broker
    hostname: ringlog-1
    environment:
      <<: *environment
      KAFKA_NODE_ID: 1
      KAFKA_ADVERTISED_LISTENERS: CONTAINERS://ringlog-1:19092,HOST://localhost:9092
    ports: ["127.0.0.1:9092:9092", "127.0.0.1:9644:9644"]
    volumes: ["data-1:/var/lib/kafka/data"]

  ringlog-2:
    <<: *broker
    hostname: ringlog-2
    environment:
      <<: *environment
      KAFKA_NODE_ID: 2
      KAFKA_ADVERTISED_LISTENERS: CONTAINERS://ringlog-2:19092,HOST://localhost:9093
    ports: ["127.0.0.1:9093:9092", "127.0.0.1:9645:9644"]
    volumes: ["data-2:/var/lib/kafka/data"]

  ringlog-3:
    <<: *broker
    hostname: ringlog-3
    environment:
      <<: *environment
      KAFKA_NODE_ID: 3
      KAFKA_ADVERTISED_LISTENERS: CONTAINERS://ringlog-3:19092,HOST://localhost:9094
    ports: ["127.0.0.1:9094:9092", "127.0.0.1:9646:9644"]
    volumes: ["data-3:/var/lib/kafka/data"]

volumes:
  data-1:
  data-2:
  data-3:
