"""Users, and login modules as people write them in server.properties."""

PLAIN = "org.apache.kafka.common.security.plain.PlainLoginModule"
SCRAM = "org.apache.kafka.common.security.scram.ScramLoginModule"
OAUTH = "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule"
USERS = {"admin": "admin-secret", "node": "node-secret", "alice": "alice-secret", "bob": "bob-secret", "outsider": "outsider-secret", "quoted": 'semi;colon "quoted" = \\'}
# Each row of rights.py and each case about ACLs has users of its own.
MANY = [f"u{i:03}" for i in range(260)]


def jaas(module, **options):
    def quoted(text):
        return text.replace("\\", "\\\\").replace('"', '\\"')

    return f"{module} required " + " ".join(f'{key}="{quoted(value)}"' for key, value in options.items()) + ";"


def users(username, names):
    """Returns the options of PlainLoginModule: the credentials of the node itself, and the users with these names."""
    return {"username": username, "password": USERS[username], **{f"user_{name}": USERS.get(name, "p") for name in names}}
