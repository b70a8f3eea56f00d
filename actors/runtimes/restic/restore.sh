#!/bin/sh
# The steps that replace the data in a directory by a backup: restore.sh DIRECTORY STEP [ARGUMENT...]
set -eu
DATA=$1
shift
new=$DATA/.raftyard-new old=$DATA/.raftyard-old moved=$DATA/.raftyard-moved path=$DATA/.raftyard-new/.raftyard-path

# Prints `replacing` if an earlier attempt has begun to replace the data, and otherwise the free space in MiB. An
# earlier download is discarded, because replicas may have written since.
begin() {
    if [ -e "$old" ] || [ -e "$moved" ]; then
        echo replacing
    else
        discard_download
        blocks=$(stat -f -c %a "$DATA") && bytes=$(stat -f -c %S "$DATA")
        echo $((blocks * bytes / 1048576))
    fi
}

discard_download() {
    rm -rf "$new"
}

# cp of coreutils 9.10 keeps the ACLs of its target, and few machines have setfacl. A remote engine may lack Python.
remove_acls() {
    [ ! -x "$PYTHON" ] || "$PYTHON" -I -S -c '
import contextlib, os, sys
for kind in ("access", "default"):
    with contextlib.suppress(OSError):
        os.removexattr(sys.argv[1], "system.posix_acl_" + kind)
' "$1"
}

# download SNAPSHOT PATH [OPTION...]. New files must not inherit the default ACL or the group of the present directory.
download() {
    id=$1 source=$2
    shift 2
    mkdir "$new"
    remove_acls "$new"
    chmod go=,g-s "$new"
    restic restore "$id" --quiet --no-lock --target "$new" "$@" >/dev/null
    [ -d "$new$source" ] || { echo "the backup contains no directory" >&2; exit 1; }
    printf %s "$source" >"$path"
    touch -r "$new$source" "$new/.raftyard-time"
    sync -f "$new"
}

move_entries() {
    find "$1" -mindepth 1 -maxdepth 1 ! -name .raftyard-new ! -name .raftyard-old ! -name .raftyard-moved \
        -exec mv -t "$2" {} +
}

# From now on, `begin` prints `replacing`, and the downloads are kept.
commit() {
    mkdir -p "$old"
    sync -f "$DATA"
}

# Can be repeated after an interruption at any point. A directory without a download stays as it is.
replace_data() {
    [ -e "$path" ] || [ -e "$moved" ] || return 0
    if [ ! -e "$moved" ]; then
        mkdir -p "$old"
        move_entries "$DATA" "$old"
        touch "$moved"
    fi
    time=$(stat -c %y "$new/.raftyard-time" 2>/dev/null) || time=now
    if [ -e "$path" ] && from=$new$(cat "$path") && [ -e "$from" ]; then
        move_entries "$from" "$DATA"
        rm -rf "$from"/.raftyard-*
        chown --reference="$from" "$DATA"
        remove_acls "$DATA"
        cp -a --attributes-only "$from/." "$DATA"
    fi
    sync -f "$DATA"
    rm -rf "$new" "$old"
    rm "$moved"
    touch -d "$time" "$DATA"
    sync -f "$DATA"
}

"$@"
