name: a steady load below the limit
topics: 1
partitionsPerTopic: 16
messageSize: 1024
producersPerTopic: 4
producerRate: 20000
subscriptionsPerTopic: 1
consumerPerSubscription: 4
warmupDurationMinutes: 1
testDurationMinutes: 5
