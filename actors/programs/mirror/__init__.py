"""The program that copies a directory to another one in rounds. Each round transfers only what has changed.

It runs beside the data, usually in a container, with nothing but Python's standard library. Raftyard carries its output
to the other host.

# General layout:
#   frames.py      what the two programs tell Raftyard
#   records.py     what they tell each other
#   sender.py      finds what has changed; large_files.py   the same for the parts of large files
#   receiver.py    makes the other directory equal
# For a backup:
#   local_copy.py   joins the two on one host
#   last_backup.py  knows which files need no copy; copy_sender.py   sends placeholders for them
#   watcher.py      finds out what a round has to examine; file_events.py   asks the kernel
"""
