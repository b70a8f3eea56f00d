"""The fence program. It outlives the server of a source, and stops its stacks before another host can take over.

    __main__   follows the server, and knocks while that reports no leases       guard    when the fence closes
    knocking   whether another machine answers                                   engine   stops the containers

Its directory is inside the directory of the pools' notes, and has its socket, a lock with its ID, its log, and an empty
file for each container that it has stopped. It uses only the standard library.
"""

SOCKET, LOCK, STOPPED = "socket", "lock", "stopped"
