name: a light load for half a minute
topics: 1
partitionsPerTopic: 16
messageSize: 1024
producersPerTopic: 4
producerRate: 5000
subscriptionsPerTopic: 1
consumerPerSubscription: 4
warmupDurationMinutes: 0.1
testDurationMinutes: 0.35
