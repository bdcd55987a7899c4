"""Writes a key with grpcio and the variables of `quorate credentials`, and prints the status."""
import os
import sys

import grpc

files = [open(os.environ[f"ETCDCTL_{name}"], "rb").read() for name in ("CACERT", "KEY", "CERT")]
channel = grpc.secure_channel(os.environ["ETCDCTL_ENDPOINTS"].removeprefix("https://"), grpc.ssl_channel_credentials(*files))
key = sys.argv[1].encode()
try:
    # A PutRequest that has only field 1, the key.
    channel.unary_unary("/etcdserverpb.KV/Put")(bytes([0x0A, len(key)]) + key, timeout=30)
    print("OK")
except grpc.RpcError as error:
    print(error.details())
