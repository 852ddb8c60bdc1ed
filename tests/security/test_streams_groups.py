"""The ACLs of streams groups. test_required_operations.py shows which ones suffice."""

from tests.harness.node import Node
from tests.security.acls import AUTHORIZER, Op, creation, group
from tests.security.checks import GROUP_DENIED, becomes, errors


def test_a_user_who_may_describe_a_group_cannot_act_as_its_member(server, tmp_path):
    node = Node(server, tmp_path / "node", authorizer_class_name=AUTHORIZER, allow_everyone_if_no_acl_found="true")
    node.format()
    with node.start().connect() as client:
        assert not errors(client.send("CreateAcls", 3, Creations=[creation("ANONYMOUS", group(Op.DESCRIBE, "watched"))]))
        becomes(lambda: errors(client.send("StreamsGroupTopologyDescriptionUpdate", 0, GroupId="watched")), [GROUP_DENIED])
        assert errors(client.send("StreamsGroupHeartbeat", 0, GroupId="watched", MemberId="m", MemberEpoch=-1)) == [GROUP_DENIED]
        assert GROUP_DENIED not in errors(client.send("StreamsGroupDescribe", 0, GroupIds=["watched"]))
    node.stop()
