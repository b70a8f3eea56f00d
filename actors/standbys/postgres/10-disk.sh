# Watches the free space, and keeps tablespaces in the volume.

cramped='' # A second copy of the data would not fit.
strays=''  # A tablespace is outside the volume.
space=''   # `low` below 64 MiB, and `none` if less than 1 MiB was free twice in a row.

free_kib() { stat -f -c '%a %S' "$volume" | { read -r blocks size && echo $((blocks * size / 1024)); }; }

# Its own data is the best estimate, because the file system may compress it. 64 MiB are for the WAL.
has_room_for_copy() {
    used=$(du -skLc "$PGDATA/base" "$PGDATA/pg_tblspc" 2>/dev/null | tail -n 1) && used=${used%%[!0-9]*}
    [ "$(free_kib)" -ge $((${used:-0} + 65536)) ]
}

has_stray_tablespace() {
    for link in "$PGDATA"/pg_tblspc/*; do
        [ -L "$link" ] || continue
        case $(readlink -f "$link")/ in "$volume"/*) ;; *) return 0 ;; esac
    done
    return 1
}

# One outside the volume is lost with its container.
has_lost_tablespace() {
    for link in "$PGDATA"/pg_tblspc/*; do
        if [ -L "$link" ] && [ -z "$(ls -A "$link/" 2>/dev/null)" ]; then return 0; fi
    done
    return 1
}

watch_disk() {
    rounds=0 free=65536
    while sleep 4; do
        before=$free free=$(free_kib)
        if [ "$free" -lt 1024 ] && [ "$before" -lt 1024 ]; then
            echo space none
        elif [ "$free" -lt 65536 ]; then
            echo space low
        else
            echo space
        fi
        rounds=$((rounds + 1))
        [ $((rounds % 8)) = 1 ] || continue
        if [ -d "$OWN/new" ] || has_room_for_copy; then room=enough; else room=cramped; fi
        if has_stray_tablespace; then echo "disk $room strays"; else echo "disk $room"; fi
    done
}

note_disk() {
    cramped='' strays=${2:+1}
    [ "$1" = enough ] || cramped=1
}

# A standby ends at a CREATE TABLESPACE whose directory the user has only made on the primary.
# The error's context is the same in all languages, but terse logs omit it.
provide_tablespace() {
    message=$(print_messages | LC_ALL=C grep -aoE '(Tablespace/CREATE: [0-9]+|FATAL:  directory) "/.*"' | tail -n 1)
    [ -n "$message" ] || return 0
    place=${message#*\"} && place=${place%\"*}
    if [ ! -e "$place" ] && mkdir -p "$place" && give_to_server "$place" && patiently sync -f "$place"; then
        say "created $place for a tablespace"
        failed_starts=0
    fi
}
