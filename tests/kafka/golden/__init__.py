"""Output of Kafka's own classes that the Rust tests include, and the programs that generate it."""
