#!/bin/sh
# The steps that replace the data in $DATA by a backup: restore.sh STEP [ARGUMENT...]
set -eu
new=$DATA/.raftyard-new old=$DATA/.raftyard-old moved=$DATA/.raftyard-moved path=$DATA/.raftyard-new/.raftyard-path

# Prints `replacing` if an earlier attempt has begun to replace the data, and otherwise the free space. An earlier
# download is discarded, because replicas may have written since.
begin() {
    if [ -e "$old" ] || [ -e "$moved" ]; then
        echo replacing
    else
        discard_download
        df -m --output=avail "$DATA"
    fi
}

discard_download() {
    rm -rf "$new"
}

# download SNAPSHOT PATH [OPTION...]. New files must not inherit the default ACL or the group of the present directory.
download() {
    plain=$(mktemp -d) id=$1 source=$2
    shift 2
    mkdir "$new" && cp -r --attributes-only --preserve=mode "$plain/." "$new" && rmdir "$plain"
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

# Can be repeated after an interruption at any point.
replace_data() {
    if [ ! -e "$moved" ]; then
        mkdir -p "$old"
        move_entries "$DATA" "$old"
        touch "$moved"
    fi
    time=$(stat -c %y "$new/.raftyard-time" 2>/dev/null) || time=now
    if [ -e "$path" ] && from=$new$(cat "$path") && [ -e "$from" ]; then
        move_entries "$from" "$DATA"
        rm -rf "$from"/.raftyard-*
        chown --reference "$from" "$DATA"
        cp -a --attributes-only "$from/." "$DATA"
    fi
    sync -f "$DATA"
    rm -rf "$new" "$old"
    rm "$moved"
    touch -d "$time" "$DATA"
    sync -f "$DATA"
}

"$@"
