"""Tests against Apache Kafka."""
