"""All client features, with confluent-kafka and kafka-python. Each test creates its own topics and groups."""
