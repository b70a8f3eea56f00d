#!/bin/sh
# Prints the history of $DATA, or $1 if it is empty, and its size in MiB.
# A history is the life of one directory, identified by when it was created, or else by its inode. The size counts even
# if files disappear meanwhile.
born=$(stat -c %W "$DATA") || exit 1
case $born in 0 | *[!0-9]*) born=$(stat -c i%i "$DATA") ;; *) born=$(stat -c %.3W "$DATA") ;; esac
[ -n "$(ls -A "$DATA")" ] || born=$1
echo "$born $(du -sm "$DATA" 2>/dev/null | cut -f 1)"
