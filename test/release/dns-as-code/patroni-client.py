"""Uses Patroni's own client for etcd. Its argument is the `etcd3` section of Patroni's settings, as JSON."""
import json
import sys

from patroni.dcs.etcd3 import Etcd3

settings = {"scope": "demo", "name": "pg0", "ttl": 30, "retry_timeout": 30, **json.loads(sys.argv[1])}
store = Etcd3(settings)
if not store.attempt_to_acquire_leader():
    sys.exit("Patroni did not get the leader key")
