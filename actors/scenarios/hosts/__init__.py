"""Separate simulated hosts, for `cluster: {hosts: 3}`.

machine.py     one host: its power, its server, and the programs beside it
connector.py   its connector
network.py     what is between hosts
group.py       all of them on one clock, as the system of a scenario
event_log.py   their events as one log
visitors.py    what visitors are served
lost_data.py   which writes are gone
"""
