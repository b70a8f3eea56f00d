"""The request log of domains. HAProxy passes its lines to `programs/request_log.py`, which describes the files."""
