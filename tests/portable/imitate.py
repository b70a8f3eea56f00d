"""Runs Python on Linux without the names that another system lacks: `python imitate.py macos|windows ARGUMENT...`.

Programs that are started with `sys.executable` lack them, too. The kernel still behaves like Linux's.
"""

import os
import runpy
import select
import signal
import socket
import sys
import tempfile
from importlib import import_module

LINUX_ONLY = {
    os: """splice pipe2 memfd_create pidfd_open eventfd sched_getaffinity fdatasync posix_fallocate posix_fadvise
        copy_file_range getxattr setxattr listxattr removexattr waitid O_PATH O_NOATIME O_TMPFILE""",
    select: "epoll EPOLLIN EPOLLOUT EPOLLERR EPOLLHUP EPOLLRDHUP EPOLLET POLLRDHUP",
    signal: "pidfd_send_signal",
    socket: "SOCK_NONBLOCK SOCK_CLOEXEC TCP_KEEPIDLE TCP_USER_TIMEOUT TCP_CORK TCP_QUICKACK SO_PEERCRED AF_NETLINK",
}
UNIX_ONLY = {
    os: "fork register_at_fork geteuid getegid chown fchown fchmod killpg sysconf uname mkfifo O_NONBLOCK",
    select: "poll POLLIN POLLOUT",
    signal: "SIGHUP SIGQUIT SIGKILL SIGPIPE SIGWINCH SIGSTOP SIGCONT pthread_sigmask",
}
UNIX_MODULES = ("fcntl", "grp", "pty", "pwd", "resource", "termios", "tty")


def hide_names(names):
    for module, text in names.items():
        for name in text.split():
            vars(module).pop(name, None)
    sys.modules.pop("selectors", None)  # It has chosen the best call.


def hide_proc(event, arguments):
    if event in ("open", "os.listdir", "os.scandir") and str(arguments[0]).startswith("/proc"):
        raise FileNotFoundError(2, "No such file or directory", arguments[0])


def imitate(system):
    if system == "windows":
        # The standard library takes these from Windows' own modules.
        for name in ("asyncio", "concurrent.futures.thread", "uuid", "click", "numpy", "waitress"):
            import_module(name)
        hide_names(UNIX_ONLY)
        sys.modules.update(dict.fromkeys(UNIX_MODULES))
    hide_names(LINUX_ONLY)
    os.process_cpu_count = os.cpu_count  # As on every system without sched_getaffinity.
    tempfile._O_TMPFILE_WORKS = False
    sys.modules["shutil"]._copyxattr = lambda *_, **__: None
    sys.addaudithook(hide_proc)
    stat = os.stat  # It has no audit event.
    os.stat = lambda path, **options: hide_proc("open", [path]) or stat(path, **options)
    for abilities in (os.supports_dir_fd, os.supports_fd, os.supports_follow_symlinks):
        abilities.add(os.stat)
    if "IMITATED_PYTHON" not in os.environ:
        descriptor, os.environ["IMITATED_PYTHON"] = tempfile.mkstemp(prefix="python-")
        with open(descriptor, "w") as script:
            script.write(f'#!/bin/sh\nexec "{sys.executable}" "{os.path.abspath(__file__)}" {system} "$@"\n')
        os.chmod(os.environ["IMITATED_PYTHON"], 0o755)
    sys.executable = os.environ["IMITATED_PYTHON"]


def run_python(words):
    while words[0] in ("-B", "-E", "-I", "-P", "-S", "-u"):
        words = words[1:]
    sys.argv = words[1:] if words[0] in ("-c", "-m") else words
    if words[0] == "-c":
        exec(words[1], {"__name__": "__main__"})
    elif words[0] == "-m":
        runpy.run_module(words[1], run_name="__main__", alter_sys=True)
    else:
        runpy.run_path(words[0], run_name="__main__")


if __name__ == "__main__":
    imitate(sys.argv[1])
    run_python(sys.argv[2:])
