"""Calls the echo service with grpcio in every call style, and prints one line per result."""
import sys

import grpc

SAME = lambda message: message
address = sys.argv[1]


def connect(**options):
    return grpc.insecure_channel(address, options=[("grpc.max_receive_message_length", -1)], **options)


def method(channel, kind, name):
    return getattr(channel, kind)(f"/test.Echo/{name}", request_serializer=SAME, response_deserializer=SAME)


def refused(call, *args, **kwargs):
    try:
        call(*args, **kwargs)
    except grpc.RpcError as error:
        return f"{error.code().name}: {error.details()}"


channel = connect()
echo = method(channel, "unary_unary", "Echo")
sent = method(channel, "unary_unary", "Metadata")(b"", metadata=(("token", "one"), ("token", "two")))
print("echo", len(echo(b"x" * 1_000_000)), sent.decode())
print("later", method(channel, "unary_unary", "Later")(b"later").decode())
print("fail", refused(method(channel, "unary_unary", "Fail"), b"12"))
print("unknown", refused(method(channel, "unary_unary", "Nothing"), b""))
print("deadline", refused(method(channel, "unary_unary", "Never"), b"", timeout=0.1))
print("too long", refused(echo, b"x" * 2_097_153))
print("many", sum(map(len, method(channel, "unary_stream", "Many")(b"y" * 10_000))))
print("count", method(channel, "stream_unary", "Count")(iter([b"z" * 100_000] * 30)).decode())
print("chat", [len(each) for each in method(channel, "stream_stream", "Chat")(iter([b"z" * n for n in (0, 1, 70_000, 2_000_000)]))])
packed = connect(compression=grpc.Compression.Gzip)
print("gzip", len(method(packed, "unary_unary", "Echo")(b"x" * 100_000)))
pending = [echo.future(b"%d" % n) for n in range(2000)]
print("at once", all(future.result() == b"%d" % n for n, future in enumerate(pending)))
cancelled = method(channel, "unary_unary", "Never").future(b"")
cancelled.cancel()
print("cancelled", cancelled.cancelled())
