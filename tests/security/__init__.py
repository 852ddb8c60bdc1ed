"""Tests the security of nodes from outside: TLS, SASL, ACLs, delegation tokens and quotas. Needs openssl, and a JDK for keytool.

Apache Kafka 4.2 passes the tests that take `--server`.
"""
