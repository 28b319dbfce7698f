// Confluent's serializers for JavaScript, with kafkajs. client_cases.py describes the steps.
// usage: program.js BOOTSTRAP URL write|read DESCRIPTORS
"use strict";

const assert = require("node:assert/strict");
const fs = require("node:fs");
const path = require("node:path");
const protobuf = require("@bufbuild/protobuf");
const { FileDescriptorSetSchema } = require("@bufbuild/protobuf/wkt");
const sr = require("@confluentinc/schemaregistry");
const { Kafka, Partitioners, logLevel } = require("kafkajs");

const [bootstrap, url, step, descriptors] = process.argv.slice(2);
const FORMATS = ["avro", "json", "protobuf"];
const WRITERS = ["python", "go", "node"];
const text = (...names) => fs.readFileSync(path.join(__dirname, "../schemas", ...names), "utf8");
const RECORDS = JSON.parse(text("records.json"));
const kafka = new Kafka({ brokers: [bootstrap], logLevel: logLevel.ERROR });

// It has nothing in its cache.
const newClient = () => new sr.SchemaRegistryClient({ baseURLs: [url] });

async function test(name, body) {
  try {
    await body();
    console.log(`ok ${name}`);
  } catch (problem) {
    console.log(`not ok ${name} -- ${String(problem).replace(/\s+/g, " ")}`);
  }
}

function orderType(version) {
  const files = protobuf.fromBinary(FileDescriptorSetSchema, fs.readFileSync(path.join(descriptors, version)));
  return protobuf.createFileRegistry(files).getMessage("shop.Order");
}

async function serialize(kind, version, topic) {
  const client = newClient();
  if (kind === "protobuf") {
    // The serializer registers the imports by itself.
    const order = orderType(version);
    const settings = { autoRegisterSchemas: true, registry: protobuf.createMutableRegistry(order) };
    return new sr.ProtobufSerializer(client, sr.SerdeType.VALUE, settings).serialize(topic, protobuf.fromJson(order, RECORDS[version]));
  }
  const [suffix, name, Serializer] = {
    avro: ["avsc", "shop.Address", sr.AvroSerializer],
    json: ["json", "address.json", sr.JsonSerializer],
  }[kind];
  const [subject, schemaType] = [`address.${suffix}`, kind.toUpperCase()];
  const address = { schemaType, schema: text(kind, subject) };
  await client.register(subject, address);
  const references = [{ name, subject, version: await client.getVersion(subject, address) }];
  await client.register(`${topic}-value`, { schemaType, schema: text(kind, `${version}.${suffix}`), references });
  return new Serializer(newClient(), sr.SerdeType.VALUE, { useLatestVersion: true, validate: true }).serialize(topic, RECORDS[version]);
}

async function deserialize(kind, topic, value) {
  const Deserializer = { avro: sr.AvroDeserializer, json: sr.JsonDeserializer, protobuf: sr.ProtobufDeserializer }[kind];
  const found = await new Deserializer(newClient(), sr.SerdeType.VALUE, { validate: true }).deserialize(topic, value);
  return JSON.parse(JSON.stringify(found, (key, member) => (key === "$typeName" ? undefined : member)));
}

async function write() {
  const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner });
  await producer.connect();
  for (const kind of FORMATS) {
    const topic = `node-${kind}`;
    await test(`${kind}: registers, evolves and produces`, async () => {
      for (const version of ["first", "second"]) {
        await producer.send({ topic, messages: [{ partition: 0, value: await serialize(kind, version, topic) }] });
      }
      assert.deepEqual(await newClient().getAllVersions(`${topic}-value`), [1, 2]);
    });
    await test(`${kind}: an incompatible schema is refused`, async () => {
      await assert.rejects(serialize(kind, "refused", topic), { status: 409, message: /total/ });
      assert.deepEqual(await newClient().getAllVersions(`${topic}-value`), [1, 2]);
    });
  }
  await producer.disconnect();
}

async function read() {
  const topics = new Map(FORMATS.flatMap((kind) => WRITERS.map((writer) => [`${writer}-${kind}`, []])));
  const consumer = kafka.consumer({ groupId: "node", maxWaitTimeInMs: 50 });
  await consumer.connect();
  await consumer.subscribe({ topics: [...topics.keys()], fromBeginning: true });
  await new Promise((resolve, reject) => {
    const eachMessage = async ({ topic, message }) => {
      topics.get(topic).push(message.value);
      if ([...topics.values()].every((values) => values.length >= 2)) resolve();
    };
    consumer.run({ eachMessage }).catch(reject);
  });
  await consumer.disconnect();
  for (const [topic, values] of topics) {
    await test(`reads ${topic}`, async () => {
      const found = await Promise.all(values.map((value) => deserialize(topic.split("-")[1], topic, value)));
      assert.deepEqual(found, [RECORDS.first, RECORDS.second]);
    });
  }
}

({ write, read })[step]();
