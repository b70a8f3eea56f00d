# Refuses images, mounts and data that cannot have standbys.

bin='' version=''    # The directory of PostgreSQL's programs, and their major version.
volume=''            # The mount that contains the data.
port='' users_hba='' # The user's settings.
users_wal_bound=''   # The user's flags contain max_slot_wal_keep_size.

check_image() {
    advice="use the official postgres image, or one that is built on it"
    [ -n "${PGDATA:-}" ] || give_up "standbys need the variable PGDATA, which this image does not set; $advice"
    # Not through PATH, where Debian has slow wrappers.
    bin=$(command -v postgres) && bin=$(readlink -f "$bin") && bin=${bin%/*} ||
        give_up "standbys need the program postgres, which this image lacks; $advice"
    for program in "$bin/pg_basebackup" "$bin/pg_controldata" "$bin/pg_isready" "$bin/psql" setsid; do
        [ -x "$(command -v "$program")" ] ||
            give_up "standbys need the program ${program##*/}, which this image lacks; $advice"
    done
    version=$("$bin/postgres" -V) && version=${version#*) } && version=${version%%[!0-9]*}
    [ "${version:-0}" -ge 13 ] || give_up "standbys need PostgreSQL 13 or later, and this is $version; upgrade it first"
}

check_volume() {
    data=$(readlink -f "$PGDATA") || data=$PGDATA
    while read -r _ _ _ _ target _; do
        case $target in "$data"/*) give_up "standbys need all data in one volume; remove the mount at $target" ;; esac
        case $data/ in "$target"/*) [ ${#target} -lt ${#volume} ] || volume=$target ;; esac
    done </proc/self/mountinfo
    [ -n "$volume" ] || give_up "standbys need the data in a named volume; mount one at $PGDATA"
}

# Only a founder checks this. A group that exists keeps running, so that its members can move their data in turn.
check_named_volume() {
    [ "$(readlink -f "$RAFTYARD_VOLUME")" != "$volume" ] || return 0
    advice="mount that volume at $volume instead of $RAFTYARD_VOLUME"
    [ ! -s "$PGDATA/PG_VERSION" ] || advice="remove the standbys, run pg_dumpall, $advice, and restore the dump"
    give_up "standbys need the data in the named volume; $advice"
}

check_data() {
    [ -z "${POSTGRES_INITDB_WALDIR:-}" ] && [ ! -L "$PGDATA/pg_wal" ] ||
        give_up "standbys cannot have a separate WAL directory; keep pg_wal in $PGDATA"
    # From version 18 on, the image has a directory for each major version.
    for file in "$PGDATA/PG_VERSION" "${PGDATA%/*/docker}"/*/docker/PG_VERSION; do
        [ -s "$file" ] || continue
        read -r written_by <"$file"
        [ "$written_by" != "$version" ] || break
        give_up "the data is from PostgreSQL $written_by, and the image has $version; use an image of version" \
            "$written_by, and then run 'raftyard service upgrade SERVICE IMAGE'"
    done
}

# The driver's flags override the user's, so it has to know these.
read_flags() {
    port=${PGPORT:-5432} previous=''
    for word; do
        [ "$previous" != -p ] || port=$word
        case $word in
            port=* | -cport=* | --port=*) port=${word#*=} ;;
            -p[0-9]*) port=${word#-p} ;;
            hba[_-]file=* | -chba[_-]file=* | --hba[_-]file=*) users_hba=${word#*=} ;;
            *max[_-]slot[_-]wal[_-]keep[_-]size=*) users_wal_bound=1 ;;
        esac
        previous=$word
    done
}
