"""A gRPC server, run as `grpc_orders.py RECORD [PEM]`. `Die` adds a line to RECORD, and ends the process."""

import os
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import grpc


def refuse(_, context):
    context.abort(grpc.StatusCode.NOT_FOUND, "no such order")


def fail_later(request, context):
    yield request
    context.abort(grpc.StatusCode.DATA_LOSS, "the rest is gone")


def die(*_):
    with open(sys.argv[1], "a") as record:
        record.write("executed\n")
    os._exit(1)


METHODS = {
    "Get": grpc.unary_unary_rpc_method_handler(lambda request, _: request),
    "Refuse": grpc.unary_unary_rpc_method_handler(refuse),
    "List": grpc.unary_stream_rpc_method_handler(lambda request, _: iter(request.split())),
    "FailLater": grpc.unary_stream_rpc_method_handler(fail_later),
    "Upload": grpc.stream_unary_rpc_method_handler(lambda requests, _: b"".join(requests)),
    "Chat": grpc.stream_stream_rpc_method_handler(lambda requests, _: requests),
    "RefuseChat": grpc.stream_stream_rpc_method_handler(refuse),
    "Die": grpc.unary_unary_rpc_method_handler(die),
}

if __name__ == "__main__":
    server = grpc.server(ThreadPoolExecutor(4), [grpc.method_handlers_generic_handler("Orders", METHODS)])
    address = "127.0.0.1:0"
    if len(sys.argv) > 2:
        pem = Path(sys.argv[2]).read_bytes()
        port = server.add_secure_port(address, grpc.ssl_server_credentials([(pem, pem)]))
    else:
        port = server.add_insecure_port(address)
    server.start()
    print(port, flush=True)
    sys.stdin.read()
