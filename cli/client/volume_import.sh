#!/bin/sh
# Runs in the importer, before and after the copy: volume_import.sh prepare|finish
set -eu
cd /import
# Exists while the volume is being filled. Only such a volume is ever cleared.
mark=.raftyard-import

# Exits with 3 if the volume has other data.
prepare() {
    if [ ! -e "$mark" ] && [ -n "$(ls -A)" ]; then
        exit 3
    fi
    touch "$mark"
    find . -mindepth 1 -maxdepth 1 ! -name "$mark" -exec rm -rf {} +
}

finish() {
    sync -f .
    rm "$mark"
    sync .
}

"$@"
