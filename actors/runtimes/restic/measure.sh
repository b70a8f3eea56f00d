#!/bin/sh
# measure.sh EMPTY VOLUME [NESTED...] prints the history of the volume, or EMPTY if all these directories are empty,
# their size in MiB, and `sparse` if a large file has holes.
# A history is the life of one directory, identified by when it was created, or else by its inode. It also ends with
# the oldest nested volume, which may have all the data. The size counts even if files disappear meanwhile. Both
# programs print a line for each file, so that their work counts as progress.
identify() {
    created=$(stat -c %W "$1") || exit 1
    case $created in 0 | *[!0-9]*) stat -c i%i "$1" ;; *) stat -c %.3W "$1" ;; esac
}

identify_oldest_nested() {
    shift
    for nested; do identify "$nested"; done | sort | head -n 1
}

empty=$1
shift
born=$(identify "$1") || exit 1
[ $# = 1 ] || born=$born+$(identify_oldest_nested "$@")
[ -n "$(find "$@" -mindepth 1 -print -quit)" ] || born=$empty
sparse=$(find "$@" -type f -printf '%s %S\n' 2>/dev/null | grep -qE '^[0-9]{7,} (0|.*e-)' && echo sparse)
echo "$born $(du -acm "$@" 2>/dev/null | tail -n 1 | cut -f 1) $sparse"
