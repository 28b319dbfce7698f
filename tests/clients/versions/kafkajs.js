// The commands of driver.py for KafkaJS.
const { createInterface } = require("node:readline");
const { CompressionTypes, ConfigResourceTypes, Kafka, Partitioners, logLevel } = require("kafkajs");

const PARTITIONS = 3;
const CODECS = { none: CompressionTypes.None, gzip: CompressionTypes.GZIP };
// KafkaJS gives up after five retries, which is too early for a restart.
const retry = { retries: 100, maxRetryTime: 1000 };
const createPartitioner = Partitioners.DefaultPartitioner;

const members = new Map();
let kafka, admin, producer, compression;

const oneLine = (problem) => `${problem} ${problem.cause ?? ""}`.replace(/\s+/g, " ");
const topicResource = (name) => ({ type: ConfigResourceTypes.TOPIC, name });

async function connected(client) {
  await client.connect();
  return client;
}

// Each call has one partition. KafkaJS retries a call for several partitions by broker: it repeats requests that are still in flight, and
// leaves out a partition whose new leader has already answered for another one.
async function send(sender, topic, first, count) {
  const numbers = Array.from({ length: Number(count) }, (_, at) => Number(first) + at);
  for (let partition = 0; partition < PARTITIONS; partition++) {
    const own = numbers.filter((number) => number % PARTITIONS === partition);
    await sender.send({ topic, compression, messages: own.map((number) => ({ partition, value: number + ".".repeat(200) })) });
  }
}

const actions = {
  async connect(bootstrap, username, password) {
    const sasl = username && { mechanism: "plain", username, password };
    const logCreator = () => ({ log }) => console.error(JSON.stringify(log));
    const timeouts = { connectionTimeout: 30000, authenticationTimeout: 30000 };
    kafka = new Kafka({ brokers: bootstrap.split(","), sasl, retry, ...timeouts, logLevel: logLevel.WARN, logCreator });
    admin = await connected(kafka.admin());
  },
  disconnect: () => Promise.all([admin.disconnect(), producer?.disconnect()]),
  async producer(codec) {
    await producer?.disconnect();
    compression = CODECS[codec];
    producer = await connected(kafka.producer({ idempotent: true, maxInFlightRequests: 1, createPartitioner }));
  },
  send: (topic, first, count) => send(producer, topic, first, count),
  async transact(topic, count, ...outcomes) {
    const transactional = await connected(kafka.producer({ transactionalId: topic, idempotent: true, maxInFlightRequests: 1, createPartitioner }));
    for (const [round, outcome] of outcomes.entries()) {
      const transaction = await transactional.transaction();
      await send(transaction, topic, round * count, count);
      await transaction.sendOffsets({ consumerGroupId: topic, topics: [{ topic, partitions: [{ partition: 0, offset: String(round + 1) }] }] });
      await transaction[outcome]();
    }
    await transactional.disconnect();
  },
  async join(member, topic) {
    const consumer = await connected(kafka.consumer({ groupId: topic, sessionTimeout: 45000, heartbeatInterval: 500, maxWaitTimeInMs: 500, retry }));
    members.set(member, consumer);
    consumer.on(consumer.events.CRASH, ({ payload }) => payload.restart || console.log("failed", member, oneLine(payload.error)));
    await consumer.subscribe({ topic, fromBeginning: true });
    const eachMessage = async ({ partition, message }) =>
      console.log(`record ${member} ${partition} ${message.offset} ${message.value.toString().replaceAll(".", "")}`);
    await consumer.run({ eachMessage });
  },
  leave: (member) => members.get(member).disconnect(),
  async "create-topic"(topic, replicas) {
    const topics = [{ topic, numPartitions: PARTITIONS, replicationFactor: Number(replicas) }];
    // The wait for leaders fails if it asks a broker that does not know the topic yet.
    const isNew = await admin.createTopics({ topics, waitForLeaders: false, timeout: 30000 });
    if (!isNew) throw new Error("the topic already exists");
  },
  "add-partitions": (topic, count) => admin.createPartitions({ topicPartitions: [{ topic, count: Number(count) }] }),
  "set-config": (topic, name, value) => admin.alterConfigs({ resources: [{ ...topicResource(topic), configEntries: [{ name, value }] }] }),
  "delete-records": (topic, offset) => admin.deleteTopicRecords({ topic, partitions: [{ partition: 0, offset }] }),
  "delete-topic": (topic) => admin.deleteTopics({ topics: [topic], timeout: 30000 }),
  "delete-group": (group) => admin.deleteGroups([group]),
};

const questions = {
  brokers: async () => (await admin.describeCluster()).brokers.map(({ host, port }) => `${host}:${port}`),
  topics: () => admin.listTopics(),
  replicas: async (topic) => (await admin.fetchTopicMetadata({ topics: [topic] })).topics[0].partitions.map(({ replicas }) => replicas.length),
  async config(topic, name) {
    const { resources } = await admin.describeConfigs({ resources: [{ ...topicResource(topic), configNames: [name] }] });
    return resources[0].configEntries.map(({ configValue }) => configValue);
  },
  groups: async () => (await admin.listGroups()).groups.map(({ groupId }) => groupId),
  "member-hosts": async (group) => (await admin.describeGroups([group])).groups[0].members.map(({ clientHost }) => clientHost),
  async offsets(group) {
    const [{ partitions }] = await admin.fetchOffsets({ groupId: group, topics: [group] });
    return partitions.map(({ partition, offset }) => `${partition}:${offset}`);
  },
};

async function serve() {
  for await (const line of createInterface({ input: process.stdin })) {
    const [name, ...words] = line.split(" ");
    try {
      const answer = name in questions ? await questions[name](...words) : await actions[name](...words).then(() => []);
      console.log(["ok", ...answer].join(" "));
    } catch (problem) {
      console.error(problem);
      console.log("error", oneLine(problem));
    }
  }
  process.exit(0);
}

serve();
