#!/bin/sh
# Installs or updates a Python for the service, with uv: download_python.sh FOLDER PYTHON
# FOLDER ends with the version, as in python3.15. PYTHON is any Python that has pip.
set -e
umask 022
cd /
folder=$1 helper=$2 version=${1##*python} work=$1.new

uv() { "$work/uv/bin/uv" --no-cache --system-certs "$@"; }

# If the first download fails, the parent folder is empty, and goes too.
clean_up() {
    trap '' INT TERM HUP # A repeated signal would also end `rm`.
    rm -rf "$work"
    rmdir "${folder%/*}" 2>/dev/null || true
}

# The service and a user may both try to repair it.
mkdir -p "${folder%/*}"
exec 9<"${folder%/*}"
flock 9
trap clean_up EXIT
trap 'exit 1' INT TERM HUP
rm -rf "$work"

# Each release of uv contains the list of Python's builds, with their checksums. So we always need the newest one.
"$helper" -I -m pip --disable-pip-version-check install --quiet --retries 1 --only-binary=:all: \
    --target "$work/uv" 'uv>=0.14'
uv python list --only-downloads --show-urls "$version" >"$work/release"
! cmp -s "$work/release" "$folder/release" || exit 0

echo "downloading Python $version to $folder"
# The service's user cannot write bytecode there.
uv python install --quiet --no-bin --compile-bytecode --install-dir "$work" "$version"
build=$(echo "$work/cpython-$version".*)
sync -f "$work"
if [ -e "$folder" ]; then
    # Like apt, replace single files. Containers have mounted the folder, and daemons notice that their code is replaced.
    cp --archive --link --remove-destination "$build/." "$folder"
else
    mv "$build" "$folder"
fi
sync -f "$folder"
mv "$work/release" "$folder/release"
