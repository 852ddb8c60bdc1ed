"""ACLs, as requests contain them. An ACL of a test is (resource type, resource name, operation)."""

from enum import IntEnum

AUTHORIZER = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"
Op = IntEnum("Op", "ANY ALL READ WRITE CREATE DELETE ALTER DESCRIBE CLUSTER_ACTION DESCRIBE_CONFIGS ALTER_CONFIGS IDEMPOTENT_WRITE CREATE_TOKENS")
TOPIC, GROUP, CLUSTER, TRANSACTIONAL_ID, TOKEN, USER = range(2, 8)
DENY, ALLOW = 2, 3
ANY, MATCH, LITERAL, PREFIXED = range(1, 5)


def topic(operation, name="known"):
    return TOPIC, name, operation


def group(operation, name="gr"):
    return GROUP, name, operation


def transaction(operation):
    return TRANSACTIONAL_ID, "tx", operation


def cluster(operation):
    return CLUSTER, "kafka-cluster", operation


def creation(user, acl, permission=ALLOW, pattern=LITERAL, host="*"):
    """Returns an element of CreateAcls. `user` is a name, or a principal with its type."""
    resource_type, name, operation = acl
    return {"ResourceType": resource_type, "ResourceName": name, "ResourcePatternType": pattern, "Principal": user if ":" in user else f"User:{user}",
            "Host": host, "Operation": operation, "PermissionType": permission}


def acl_filter(user=None, resource_type=ANY, name=None, pattern=ANY):
    """Returns a filter of DescribeAcls and DeleteAcls."""
    return {"ResourceTypeFilter": resource_type, "ResourceNameFilter": name, "PatternTypeFilter": pattern, "PrincipalFilter": user and f"User:{user}",
            "HostFilter": None, "Operation": Op.ANY, "PermissionType": ANY}
