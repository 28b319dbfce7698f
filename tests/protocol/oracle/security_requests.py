"""Sequences about ACLs, quotas, SCRAM users, delegation tokens and authentication."""

from brokers import ADMIN, GUEST
from normal import HOUR_MS
from sequence import ALLOW, ANY_ACL, CLUSTER, DELEGATION_TOKEN, DENY, GROUP, LITERAL, PREFIXED, TOPIC, TRANSACTIONAL_ID, USER

ANY, MATCH = 1, 2


def acls(s):
    s.admit_guest()
    resources = [(TOPIC, s.name("a")), (TOPIC, s.name("ab")), (TOPIC, "*"), (GROUP, s.name("a")), (CLUSTER, "kafka-cluster"),
                 (TRANSACTIONAL_ID, s.name("a")), (DELEGATION_TOKEN, s.name("a")), (USER, "User:a")]

    def acl():
        kind, name = s.any(*resources)
        valid = {"resource_type": kind, "resource_name": name, "resource_pattern_type": s.any(LITERAL, LITERAL, PREFIXED),
                 "principal": s.any("User:a", "User:*", "Group:b"), "host": s.any("*", "10.0.0.1"), "operation": s.random.randrange(2, 15),
                 "permission_type": s.any(ALLOW, DENY)}
        return valid | s.mostly({}, {"resource_name": ""}, {"resource_type": CLUSTER, "resource_name": "other"}, {"principal": "a"},
                                {"principal": ""}, {"host": ""}, {"host": "10.0.0.0/8"}, {"host": "10.0.0.0/99"}, {"resource_type": ANY},
                                {"operation": ANY}, {"resource_pattern_type": MATCH}, {"permission_type": ANY}, {"operation": 99})

    def some_filter():
        kind, name = s.any(*resources)
        narrower = [{"resource_type_filter": kind}, {"resource_name_filter": name}, {"pattern_type_filter": s.any(MATCH, LITERAL, PREFIXED)},
                    {"principal_filter": s.any("User:a", "User:*")}, {"host_filter": "*"}, {"operation": s.any(2, 3)}, {"permission_type": DENY}]
        wrong = s.mostly({}, {"resource_type_filter": 0}, {"operation": 99}, {"pattern_type_filter": 0}, {"resource_name_filter": ""})
        return ANY_ACL | {name: value for field in s.some(narrower, 0) for name, value in field.items()} | wrong

    def create():
        s.ask("CreateAcls", creations=s.repeating([acl() for _ in range(3)]))

    def describe():
        s.ask("DescribeAcls", **some_filter())

    s.steps(20, create, create, describe, describe, lambda: s.ask("DeleteAcls", filters=s.repeating([some_filter()])))


def quotas(s):
    s.admit_guest()
    user, client, address = ("user", s.name("user")), ("client-id", s.name("client")), ("ip", "192.0.2.1")
    entities = [[user], [client], [user, client], [user, ("client-id", None)], [("user", None), client], [address]]

    def named(entity):
        return [{"entity_type": kind, "entity_name": name} for kind, name in entity]

    def alter():
        def entry(entity):
            keys = ["connection_creation_rate"] if entity == [address] else ["producer_byte_rate", "consumer_byte_rate", "request_percentage"]
            changes = [{"key": s.mostly(key, "no_such_rate", "connection_creation_rate"), "value": s.mostly(s.any(1000, 50), 0, -1, 0.5, 1e30),
                        "remove": s.chance(0.2)} for key in s.some(keys)]
            wrong = [[], [user, user], [user, address], [("colour", s.name("red"))], [("user", "")]]
            return {"entity": named(s.mostly(entity, *wrong)), "ops": s.repeating(changes)}

        s.ask("AlterClientQuotas", entries=[entry(entity) for entity in s.repeating(s.some(entities, 1, 2))], validate_only=s.chance(0.2))

    def describe():
        def component(kind, name):
            match_type, match = s.mostly(s.any((0, name), (0, name), (1, None), (2, None)), (0, None), (1, name), (9, None))
            return {"entity_type": s.mostly(kind, "colour", ""), "match_type": match_type, "match": match}

        entity = s.mostly(s.any([], [user], [client], [user, client], [address]), [user, user], [user, address])
        s.ask("DescribeClientQuotas", components=[component(*part) for part in entity], strict=s.chance(0.5))

    try:
        s.steps(20, alter, describe)
    finally:
        for side in s.sides:
            side.ask("AlterClientQuotas", 1, entries=[{"entity": named([address]), "ops": [{"key": "connection_creation_rate", "remove": True}]}])


def scram_users(s):
    s.admit_guest()
    names = [s.name(suffix) for suffix in "abc"]

    def credential(name):
        return {"name": s.mostly(name, ""), "mechanism": s.mostly(s.any(1, 2), 0, 9)}

    def alter():
        def upsertion(name):
            fields = credential(name)
            return fields | {"iterations": s.mostly(s.any(4096, 8192), 100, 20_000, -1), "salt": b"salt",
                             "salted_password": bytes(64 if fields["mechanism"] == 2 else 32)}

        s.ask("AlterUserScramCredentials", deletions=[credential(name) for name in s.some(names, 0, 1)],
              upsertions=[upsertion(name) for name in s.repeating(s.some(names, 0, 2))])

    def describe():
        s.ask("DescribeUserScramCredentials", users=[{"name": s.mostly(name, "")} for name in s.repeating(s.some(names))])

    def describe_all():
        """Kafka never answers this request of a user who may not describe the cluster."""
        s.ask("DescribeUserScramCredentials", user=ADMIN, users=None)

    s.steps(15, alter, alter, describe, describe_all)


def tokens(s):
    hmacs = []

    def principal(name):
        return {"principal_type": s.mostly("User", "Group"), "principal_name": name}

    def ask(api, **fields):
        return s.ask(api, user=s.any(ADMIN, GUEST), **fields)

    def create():
        owner = s.any(None, None, GUEST, "other")
        # Only the owner or a renewer can remove the token at the end.
        renewers = [ADMIN] if owner == "other" else s.some([ADMIN, GUEST, "other"], 0, 2)
        answer = ask("CreateDelegationToken", owner_principal_type=owner and "User", owner_principal_name=owner,
                     renewers=[principal(name) for name in renewers], max_lifetime_ms=s.any(-1, 0, 5 * HOUR_MS, 2**50))
        if answer.is_ok:
            hmacs.append(answer["hmac"])

    def hmac():
        return s.mostly(s.any(*hmacs or [b"unknown"]), b"unknown", b"")

    def describe():
        ask("DescribeDelegationToken", owners=s.any(None, None, [principal(name) for name in s.some([ADMIN, GUEST, "other"], 0, 2)]))

    try:
        s.steps(15, create, describe, lambda: ask("RenewDelegationToken", hmac=hmac(), renew_period_ms=s.any(-1, 2 * HOUR_MS, 2**50)),
                lambda: ask("ExpireDelegationToken", hmac=hmac(), expiry_time_period_ms=s.any(-1, 2 * HOUR_MS, 2**50)))
    finally:
        for side in s.sides:
            for token in side.ask("DescribeDelegationToken", 3, owners=None)["tokens"]:
                for user in [ADMIN, GUEST]:
                    side.ask("ExpireDelegationToken", 2, user=user, hmac=token["hmac"], expiry_time_period_ms=-1)


def authentication(s):
    for attempt in range(6):
        def ask(api, version=None, attempt=attempt, **fields):
            return s.ask(api, version, user=None, connection=attempt, **fields)

        if s.chance(0.5):
            ask("ApiVersions", client_software_name="oracle", client_software_version="1")
        version, mechanism = s.version("SaslHandshake"), s.any("PLAIN", "PLAIN", "PLAIN", "SCRAM-SHA-256", "GSSAPI", "plain")
        # After version 0, tokens have no frames of Kafka's protocol.
        if not ask("SaslHandshake", version, mechanism=mechanism).is_ok or version == 0:
            continue
        valid = f"\0{GUEST}\0{GUEST}"
        token = s.any(valid, valid, valid, f"\0{GUEST}\0wrong", f"{ADMIN}{valid}", "\0\0", "n,,n=nobody,r=abc" if mechanism == "PLAIN" else "")
        if ask("SaslAuthenticate", auth_bytes=token.encode()).is_ok:
            ask("DescribeCluster", include_cluster_authorized_operations=True)
            ask("SaslAuthenticate", auth_bytes=valid.encode())
