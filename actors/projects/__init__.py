"""Reads the files of a Compose project, without a server. `raftyard.projects` adds the steps that need one."""
