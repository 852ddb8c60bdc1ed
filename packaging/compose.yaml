# Three nodes, each a broker and a controller, that keep three copies of every topic.
#
#     docker build -f packaging/Dockerfile -t kraftig .
#     docker compose -f packaging/compose.yaml up --wait
#
# Clients on this machine connect to localhost:19092,localhost:29092,localhost:39092, and those in
# containers of the same network to kafka-1:9092,kafka-2:9092,kafka-3:9092.
name: kraftig

x-node: &node
  image: kraftig
  restart: unless-stopped
  # A broker hands over its partitions and flushes them before it exits.
  stop_grace_period: 1m
  healthcheck:
    test: [CMD, wget, -qO-, "http://127.0.0.1:9404/ready"]
    interval: 2s
    retries: 30

x-variables: &variables
  # `kraftig storage random-uuid` generates other ids for the cluster and the three directories.
  CLUSTER_ID: wJ0gy-x3QXGD6kgDzMe-Ww
  KAFKA_INITIAL_CONTROLLERS: 1@kafka-1:9093:v4QlF53pRZi_cDhtmzX9Pw,2@kafka-2:9093:eo-VsSoUQlCAl1980lUUgw,3@kafka-3:9093:0ol4jOnvQLK69t59CPdTsA
  KAFKA_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS: kafka-1:9093,kafka-2:9093,kafka-3:9093
  KAFKA_PROCESS_ROLES: broker,controller
  KAFKA_LISTENERS: INTERNAL://:9092,CONTROLLER://:9093,HOST://:9094
  KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: INTERNAL:PLAINTEXT,CONTROLLER:PLAINTEXT,HOST:PLAINTEXT
  KAFKA_INTER_BROKER_LISTENER_NAME: INTERNAL
  KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER
  KAFKA_LOG_DIRS: /var/lib/kafka/data
  KAFKA_DEFAULT_REPLICATION_FACTOR: 3
  KAFKA_MIN_INSYNC_REPLICAS: 2
  KAFKA_KRAFTIG_METRICS_LISTENER: ":9404"

services:
  kafka-1:
    <<: *node
    hostname: kafka-1
    ports: ["127.0.0.1:19092:9094"]
    volumes: ["data-1:/var/lib/kafka/data"]
    environment:
      <<: *variables
      KAFKA_NODE_ID: 1
      KAFKA_ADVERTISED_LISTENERS: INTERNAL://kafka-1:9092,CONTROLLER://kafka-1:9093,HOST://localhost:19092

  kafka-2:
    <<: *node
    hostname: kafka-2
    ports: ["127.0.0.1:29092:9094"]
    volumes: ["data-2:/var/lib/kafka/data"]
    environment:
      <<: *variables
      KAFKA_NODE_ID: 2
      KAFKA_ADVERTISED_LISTENERS: INTERNAL://kafka-2:9092,CONTROLLER://kafka-2:9093,HOST://localhost:29092

  kafka-3:
    <<: *node
    hostname: kafka-3
    ports: ["127.0.0.1:39092:9094"]
    volumes: ["data-3:/var/lib/kafka/data"]
    environment:
      <<: *variables
      KAFKA_NODE_ID: 3
      KAFKA_ADVERTISED_LISTENERS: INTERNAL://kafka-3:9092,CONTROLLER://kafka-3:9093,HOST://localhost:39092

volumes:
  data-1:
  data-2:
  data-3:
