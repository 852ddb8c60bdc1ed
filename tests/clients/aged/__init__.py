"""Each client library reads topics that are compacted, truncated, tiered, restarted or repaired."""
