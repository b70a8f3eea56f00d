#!/bin/sh
# measure.sh EMPTY VOLUME [NESTED...] prints the history of the volume, or EMPTY if all these directories are empty,
# their size in MiB, and `sparse` if a large file has holes.
# A history is the life of one directory, identified by when it was created, or else by its inode. The size counts even
# if files disappear meanwhile. Both programs print a line for each file, so that their work counts as progress.
empty=$1
shift
born=$(stat -c %W "$1") || exit 1
case $born in 0 | *[!0-9]*) born=$(stat -c i%i "$1") ;; *) born=$(stat -c %.3W "$1") ;; esac
[ -n "$(find "$@" -mindepth 1 -print -quit)" ] || born=$empty
sparse=$(find "$@" -type f -printf '%s %S\n' 2>/dev/null | grep -qE '^[0-9]{7,} (0|.*e-)' && echo sparse)
echo "$born $(du -acm "$@" 2>/dev/null | tail -n 1 | cut -f 1) $sparse"
