#!/bin/sh
# Prints the path of a Python for the service, and downloads one if necessary: provide_python.sh SECONDS [PYTHON]
# SECONDS is how long to wait for another apt. PYTHON is preferred, if it is suitable.
patience=$1 preferred=$2 scripts=$(dirname "$(readlink -f "$0")")
version=3.15
downloaded=/opt/raftyard/python$version
cd / || exit

# Root runs this Python at every start of the service, so no other user may be able to replace it.
belongs_to_root() { namei --owners "$1" | awk 'NR > 1 && $2 != "root" { exit 1 }'; }

# The service's user may not exist yet. Like `nobody`, it has no access to home directories.
# Without `env`, setpriv would still look for the program with root's capabilities.
works_for_all_users() {
    setpriv --reuid=65534 --regid=65534 --clear-groups env "$1" -I -c \
        "import ctypes, ensurepip, sqlite3, ssl, sys; print(sys.version_info >= (${version%.*}, ${version#*.}))" |
        grep -qx True
}

# Links are resolved first, because they may lead through a home directory, or later to another version.
exit_if_suitable() {
    python=$(readlink -e "$1") && belongs_to_root "$python" && works_for_all_users "$python" 2>/dev/null || return 0
    echo "$python"
    exit 0
}

exit_if_found() {
    exit_if_suitable "$preferred"
    exit_if_suitable /opt/raftyard/current/bin/python
    exit_if_suitable "$downloaded/bin/python$version"
    IFS=:
    for name in "python$version" python3; do
        for folder in $PATH /usr/local/bin; do exit_if_suitable "$folder/$name"; done
    done
    unset IFS
}

install_venv_module() {
    echo "installing python3-venv, as soon as apt is free"
    sh "$scripts/apt_update.sh" "$patience"
    DEBIAN_FRONTEND=noninteractive NEEDRESTART_SUSPEND=1 \
        apt-get install -qq --no-remove -o "DPkg::Lock::Timeout=$patience" python3-venv </dev/null >/dev/null
}

# The system's Python only has to run pip, so any version will do.
download() (
    environment=$(mktemp -d) || exit
    trap 'rm -rf "$environment"' EXIT
    trap 'exit 1' INT TERM HUP
    rm -f "$downloaded/release" # A Python that is already there is damaged, and must not count as up to date.
    python3 -m venv "$environment" && sh "$scripts/download_python.sh" "$downloaded" "$environment/bin/python"
)

exit_if_found
if ! python3 -I -c 'import ensurepip' 2>/dev/null && command -v apt-get >/dev/null; then
    install_venv_module >&2
    exit_if_found
fi
download >&2
exit_if_found
cat >&2 <<END
raftyard: $(uname -n) has no Python $version for the service, and could not download one; the reason is above.
The download needs a few hundred MB in /opt/raftyard. It comes from PyPI and releases.astral.sh, or from the mirrors
in /etc/pip.conf and /etc/uv/uv.toml. You can also install Python $version yourself, as /usr/local/bin/python$version.
It has to belong to root, and all users must be able to run it.
END
exit 1
