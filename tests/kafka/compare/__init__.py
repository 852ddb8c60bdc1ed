"""The same commands and requests must have the same results with Kafka and with kraftig.

The cases are rows of tables (table.py), and each table is a test (comparison.py).
"""
