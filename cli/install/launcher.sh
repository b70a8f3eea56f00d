#!/bin/sh
# The command `raftyard` of an installed server. It rebuilds the program if its Python is gone, for example after an
# upgrade of the system. The service calls it with --before-start, which does nothing else.
programs=/opt/raftyard action=$1

is_python_intact() {
    "$programs/current/bin/python" -I -c 'import ctypes, sqlite3, ssl; print("intact")' 2>/dev/null | grep -qx intact
}

can_start() {
    # Debian can remove Python's library without its interpreter.
    [ -x "$programs/current/bin/python" ] && [ -e "$programs/current/python-library" ] || return 1
    [ ! -e "$programs/current/incomplete" ] || return 1
    # This check takes a moment, so only the command that repairs the installation makes it.
    [ "$action" != install ] || is_python_intact
}

rebuild() (
    flock 8
    ! can_start || exit 0
    echo "the Python that Raftyard was installed with is gone or damaged; repairing the installation"
    export HOME=/root # The service has the home of its user.
    folder=$programs/$(readlink "$programs/current")
    copy=$(mktemp -d) || exit
    trap 'rm -rf "$copy"' EXIT
    # The first folder only exists after an interrupted attempt.
    cp "$folder.damaged"/*.whl "$copy" 2>/dev/null || cp "$folder"/*.whl "$copy" || exit
    # Only a short wait, because apt itself may be waiting for the service to start.
    python=$(sh "$programs/bin/provide_python.sh" 10) || exit
    sh "$programs/bin/make_program.sh" "$python" "$folder" "$copy"/*.whl
) 8<"$programs/bin" </dev/null >&2

if ! can_start; then
    if [ "$(id -u)" != 0 ]; then
        echo "raftyard: the Python that Raftyard was installed with is gone or damaged; run: sudo raftyard install" >&2
        exit 1
    elif ! rebuild; then
        echo "raftyard: the installation could not be repaired; your data is unchanged." \
            "Fix the error above, check that pip can reach PyPI, and run: sudo raftyard install" >&2
        [ "$action" != --before-start ] || sleep 20 # The service keeps trying.
        exit 1
    fi
fi
[ "$action" = --before-start ] || exec "$programs/current/bin/raftyard" "$@"
