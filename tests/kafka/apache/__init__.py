"""Apache Kafka itself: `kafka` runs its server and tools. The tests compare our schemas, codec and authorizer with its classes."""
