"""Rehearsals: what failures and releases would do to a Compose project. Each event is a scenario with simulated hosts.

project.py        the project and its hosts, reduced to what decides a rehearsal
known_images.py   what the names of images and services say
guesses.py        which services are assumed to have no data, and which may run twice
one_offs.py       which services are assumed to run once
hosts.py          the hosts, and which of them satisfy a constraint
events.py         the events, as steps
performance.py    plays those steps, and watches who is served
pending.py        what the cluster is still going to do
branches.py       continues one simulation in several ways, on all processors
verdicts.py       what that means for services, domains and data
proposals.py      the lines that might remove a weakness, with overrides.py for those about volumes
advice.py         what these lines have changed
rehearsal.py      all of this, over several seeds
"""
