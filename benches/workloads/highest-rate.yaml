name: the highest rate
topics: 1
partitionsPerTopic: 16
messageSize: 1024
producersPerTopic: 4
producerRate: 0 # the run searches it
subscriptionsPerTopic: 1
consumerPerSubscription: 4
warmupDurationMinutes: 1
testDurationMinutes: 2
