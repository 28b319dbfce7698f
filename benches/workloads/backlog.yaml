name: consumers return to a backlog
topics: 1
partitionsPerTopic: 16
messageSize: 1024
producersPerTopic: 4
producerRate: 50000
subscriptionsPerTopic: 1
consumerPerSubscription: 4
consumerBacklogSizeGB: 10 # to measure the disk, it must exceed the broker's memory
warmupDurationMinutes: 1
testDurationMinutes: 1
