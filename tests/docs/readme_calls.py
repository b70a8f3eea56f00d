"""The requests of the original program, as docs/original.md lists them."""

JSON = 'curl -X POST -H "Content-Type: application/json" -d '
# The command lines of the documentation, in their order. tests/docs/test_readme.py compares.
LINES = (
    "curl localhost:8000/clusters",
    "curl localhost:8000/clusters/0/stats",
    JSON + """'{"container": {"id": 5, "replicas": 25}}' localhost:8000/clusters/0/service""",
    JSON
    + """'{"containers": [{"description": "container 0", "replicas": 10}, """
    + """{"description": "container 1", "replicas": 10}]}' localhost:8000/clusters/0/service""",
    JSON
    + """'{"container": {"uniq_id": 0, "label": "description"}, "replicas": 99}' """
    + "localhost:8000/clusters/0/service",
    "curl localhost:8000/clusters/0/state",
    JSON + """'{"localhost:8002": 0}' localhost:8004/connections/""",
    "curl localhost:8004/connections",
    "curl localhost:8001/",
    "curl localhost:8001/stats",
    JSON
    + """'{"id": "custom0", "host":"localhost", "port":8099, "capacity":100, "spawn":true}' """
    + "localhost:8000/clusters/0/nodes",
    'curl -X DELETE -H "Content-Type: application/json" '
    + """-d '{"host": "localhost", "port": "8001"}' localhost:8000/clusters/0/nodes""",
)
