<?xml version="1.0" encoding="UTF-8"?>
<!-- The last Kafka that runs on ZooKeeper, as a source of mirrors. `cargo xtask test` copies its jars to .cache/java/kafka-3.9. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>ringlog.tests</groupId>
  <artifactId>kafka-on-zookeeper</artifactId>
  <version>0</version>
  <dependencies>
    <dependency>
      <groupId>org.apache.kafka</groupId>
      <artifactId>kafka_2.13</artifactId>
      <version>3.9.1</version>
    </dependency>
    <dependency>
      <groupId>org.slf4j</groupId>
      <artifactId>slf4j-simple</artifactId>
      <version>1.7.36</version>
    </dependency>
  </dependencies>
</project>
