name: small records with keys, and two groups
topics: 1
partitionsPerTopic: 100
keyDistributor: RANDOM_NANO
messageSize: 200
producersPerTopic: 4
producerRate: 20000
subscriptionsPerTopic: 2
consumerPerSubscription: 4
warmupDurationMinutes: 1
testDurationMinutes: 5
