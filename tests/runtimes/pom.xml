<?xml version="1.0" encoding="UTF-8"?>
<!-- Testcontainers for Java. `cargo xtask test` copies its jars to .cache/java/testcontainers. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>ringlog.tests</groupId>
  <artifactId>testcontainers</artifactId>
  <version>0</version>
  <dependencies>
    <dependency>
      <groupId>org.testcontainers</groupId>
      <artifactId>testcontainers-kafka</artifactId>
      <version>2.0.2</version>
    </dependency>
  </dependencies>
</project>
