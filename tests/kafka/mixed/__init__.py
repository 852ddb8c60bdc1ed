"""Clusters with nodes of both Kafka and kraftig."""
