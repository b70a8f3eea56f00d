"""An order writes an upload (without fsync, as PHP does), and then commits to MariaDB, SQLite and Redis in turn.

POST places an order. GET checks all data, and returns the keys of the orders and any damage. As process 1, this program
ignores SIGTERM, as many applications do.
"""

import hashlib
import json
import os
import random
import sqlite3
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from threading import Lock

import pymysql
import redis

ROWS = 10_000
MARIADB_TABLES = (
    "orders (number int primary key, name text)",
    f"accounts (id int primary key) select seq id, 0 balance, hex(random_bytes(450)) pad from seq_1_to_{ROWS}",
)
SQLITE_TABLES = """pragma journal_mode = wal; pragma synchronous = full;
    create table if not exists orders (number integer primary key);
    create table if not exists pages (id integer primary key, body)"""


def make_upload(key):
    return hashlib.shake_128(key.encode()).digest(20_000)


class Stores:
    """The connections to all databases."""

    def __init__(self):
        login = {"user": "kiosk", "password": "not-a-real-password", "database": "kiosk"}
        self._mariadb = pymysql.connect(host="db", connect_timeout=1, autocommit=True, **login).cursor()
        self._redis = redis.Redis("redis", socket_connect_timeout=1)
        self._sqlite = sqlite3.connect("/sqlite/db", check_same_thread=False)
        self._sqlite.executescript(SQLITE_TABLES)
        for table in MARIADB_TABLES:
            self._query(f"create table if not exists {table}")
        [(self._last,)] = self._query("select coalesce(max(number), 0) from orders")
        # Only the last order can have been interrupted. Any other gap stays, and `check` finds it.
        if self._last:
            self._write_sqlite()
            self._redis.sadd("orders", self._last)

    def order(self, key):
        self._last += 1
        Path("/uploads", key).write_bytes(make_upload(key))
        self._query("begin")
        for change in (1, -1):
            self._query("update accounts set balance = balance + %s where id = %s", change, random.randint(1, ROWS))
        self._query("insert into orders values (%s, %s)", self._last, key)
        self._query("commit")
        self._write_sqlite()
        self._redis.sadd("orders", self._last)
        return os.environ["NODE"]

    def check(self):
        orders = dict(self._query("select number, name from orders"))
        numbers = set(range(1, len(orders) + 1))
        checks = {
            "MariaDB's tables": all(row[3] == "OK" for row in self._query("check table orders, accounts")),
            "MariaDB's orders": set(orders) == numbers,
            "MariaDB's balances": self._query("select sum(balance), count(*) from accounts") == ((0, ROWS),),
            "SQLite's file": self._sqlite.execute("pragma integrity_check").fetchall() == [("ok",)],
            "SQLite's orders": {number for (number,) in self._sqlite.execute("select * from orders")} == numbers,
            "Redis's orders": set(map(int, self._redis.smembers("orders"))) == numbers,
        }
        for key in orders.values():
            upload = Path("/uploads", key)
            checks[f"upload {key}"] = upload.exists() and upload.read_bytes() == make_upload(key)
        return json.dumps({"keys": list(orders.values()), "damage": [name for name in checks if not checks[name]]})

    def _query(self, statement, *values):
        self._mariadb.execute(statement, values)
        return self._mariadb.fetchall()

    def _write_sqlite(self):
        with self._sqlite:
            self._sqlite.execute("replace into orders values (?)", (self._last,))
            self._sqlite.execute("replace into pages values (?, hex(randomblob(450)))", (random.randint(1, ROWS),))


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    lock, stores = Lock(), None

    def do_GET(self):
        self._answer(Stores.check)

    def do_POST(self):
        key = self.rfile.read(int(self.headers["Content-Length"])).decode().removeprefix("key=")
        self._answer(lambda stores: stores.order(key))

    def log_request(self, *_):
        pass

    def _answer(self, action):
        with self.lock:
            try:
                Handler.stores = Handler.stores or Stores()
                status, body = 200, action(Handler.stores)
            except (OSError, pymysql.Error, redis.RedisError, sqlite3.Error) as error:
                status, body, Handler.stores = 500, repr(error), None
        self.send_response(status)
        self.send_header("Content-Length", str(len(body.encode())))
        self.end_headers()
        self.wfile.write(body.encode())


if __name__ == "__main__":
    ThreadingHTTPServer.request_queue_size = 128
    ThreadingHTTPServer(("", 80), Handler).serve_forever()
