"""Sends a directory with tar through a connection like those between hosts: ZeroMQ, encrypted with CURVE.

`python -m benchmarks._tar_stream receive|send HOST DIRECTORY` ends once everything is on disk.
"""

import subprocess
import sys

lazy import zmq

PORT = 7555
SECRET = b"JTKVSB%%)wK0E.X)V>+}o?pNmC{O&4W4b!Ni{Lh6"
"""The example of ZeroMQ's documentation, since the data is worthless."""
CHUNK, WINDOW = 1 << 18, 32
TAR = ("tar", "--xattrs", "--acls", "--numeric-owner")


def receive(host: str, folder: str) -> None:
    """Extract what arrives."""
    socket = zmq.Context().socket(zmq.ROUTER)
    socket.curve_server, socket.curve_secretkey = True, SECRET
    socket.bind(f"tcp://{host}:{PORT}")
    with subprocess.Popen([*TAR, "-C", folder, "-xpf", "-"], stdin=subprocess.PIPE) as tar:
        assert tar.stdin is not None
        while True:
            sender, data = socket.recv_multipart()
            if not data:
                break
            tar.stdin.write(data)
            socket.send_multipart([sender, b""])
        tar.stdin.close()
        tar.wait()
    subprocess.run(["sync", "--file-system", folder], check=True)
    socket.send_multipart([sender, b"end"])


def send(host: str, folder: str) -> None:
    """Wait for the end of the receiver, too."""
    socket = zmq.Context().socket(zmq.DEALER)
    socket.curve_publickey, socket.curve_secretkey = zmq.curve_keypair()
    socket.curve_serverkey = zmq.curve_public(SECRET)
    socket.connect(f"tcp://{host}:{PORT}")
    waiting = 0
    with subprocess.Popen([*TAR, "--sparse", "-C", folder, "-cf", "-", "."], stdout=subprocess.PIPE) as tar:
        assert tar.stdout is not None
        while data := tar.stdout.read(CHUNK):
            socket.send(data)
            waiting += 1
            if waiting == WINDOW:
                socket.recv()
                waiting -= 1
    socket.send(b"")
    while socket.recv() != b"end":
        pass


if __name__ == "__main__":
    {"receive": receive, "send": send}[sys.argv[1]](*sys.argv[2:])
