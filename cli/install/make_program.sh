#!/bin/sh
# Installs a wheel of Raftyard for the service, unless it is there and intact: make_program.sh PYTHON FOLDER WHEEL
set -e
umask 022
cd /
python=$1 folder=$2 wheel=$3 damaged=$2.damaged

# Python writes its caches again when it needs to.
list_files() { find "$folder" ! -type d ! -name '*.pyc' ! -name files.txt ! -name incomplete -printf '%s %P\n'; }

# A power cut or a full disk leaves files that are missing, short or empty, and a shell runs empty ones with success.
is_intact() {
    [ ! -e "$folder/incomplete" ] && [ -n "$("$folder/bin/raftyard" --version)" ] || return 1
    [ ! -e "$folder/files.txt" ] || list_files | awk '
        { size = $1 + 0; sub(/^[0-9]+ /, "") }
        NR == FNR { found[$0] = size; next }
        !($0 in found) || found[$0] < size { exit 1 }
    ' - "$folder/files.txt" || return 1
    "$folder/bin/python" -I -c 'import raftyard.cli.server.serve, zmq'
}

# A damaged program may still be running, so it returns if it cannot be replaced.
undo() {
    rm -rf "$folder"
    [ ! -e "$damaged" ] || mv "$damaged" "$folder"
}

! is_intact >/dev/null 2>&1 || exit 0
[ ! -e "$folder/incomplete" ] || rm -rf "$folder"
if [ -e "$folder" ]; then
    echo "repairing $folder"
    rm -rf "$damaged"
    mv "$folder" "$damaged"
fi
code=0
trap 'code=$?; [ "$code" = 0 ] || undo; exit "$code"' EXIT
trap 'exit 1' INT TERM HUP
mkdir -p "$folder"
touch "$folder/incomplete"
sync "$folder"
"$python" -m venv "$folder"
"$folder/bin/python" -m pip --disable-pip-version-check install --quiet "raftyard[hosts,notify] @ file://$wheel"
# With this copy, the installed command can repair itself.
cp "$wheel" "$folder/"
list_files >"$folder/files.txt"
# With SELinux, systemd only starts programs with the label of their folder.
! command -v restorecon >/dev/null || restorecon -R "$folder"
sync -f "$folder"
rm "$folder/incomplete"
sync "$folder"
rm -rf "$damaged"
