"""Log directories that are switched between Kafka and kraftig: each continues with the data of the other."""
