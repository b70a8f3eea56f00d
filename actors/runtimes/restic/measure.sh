#!/bin/sh
# Prints the history of $SOURCE, or $1 if it is empty, its size in MiB, and `sparse` if a large file has holes.
# A history is the life of one directory, identified by when it was created, or else by its inode. The size counts even
# if files disappear meanwhile.
born=$(stat -c %W "$SOURCE") || exit 1
case $born in 0 | *[!0-9]*) born=$(stat -c i%i "$SOURCE") ;; *) born=$(stat -c %.3W "$SOURCE") ;; esac
[ -n "$(ls -A "$SOURCE")" ] || born=$1
sparse=$(find "$SOURCE" -type f -size +1M -printf '%S\n' 2>/dev/null | grep -qE '^0|e-' && echo sparse)
echo "$born $(du -sm "$SOURCE" 2>/dev/null | cut -f 1) $sparse"
