# Fills an empty member of a new major version from the old primary at ADDRESS.
#
#   rehearse   check for room. Member 1 also restores the settings and the schema, and deletes them again.
#   import     restore everything, and then found the group

owner='' # The role that initdb has created in the old database. Grants of roles depend on it.

UPGRADE_WAL_MIB=512
UPGRADE_OPTIONS='-c statement_timeout=0 -c lock_timeout=0 -c default_transaction_read_only=off -c role=none
    -c client_min_messages=error -c log_statement=none -c log_min_duration_statement=-1
    -c log_min_error_statement=panic'

# A dump would lose these without a word.
UPGRADE_OBSTACLES="select format('the database %I allows no connections; allow them, or drop it', datname)
        from pg_database where (not datallowconn or datconnlimit = -2) and datname <> 'template0'
    union all select format('the transaction %L is prepared; commit it, or roll it back', gid) from pg_prepared_xacts
    union all select format('the subscription %I would lose its position; drop it first', subname) from pg_subscription
    limit 1"

rehearse() {
    [ -z "$upgrade" ] || return 0
    upgrade=working
    check_upgrade || return 0
    if [ "$member" = 1 ]; then
        load_database --schema-only "$@" || return 0
        delete_data
    fi
    upgrade=ready
}

import_database() {
    [ "$upgrade" = ready ] || return 0
    upgrade=working
    check_upgrade && load_database '' "$@" && found "$@" && upgrade=''
}

# The member waits to be removed, so that Raftyard hears the reason.
fail_upgrade() {
    say "$*"
    stop QUIT
    set_error "$*"
    upgrade=failed
    return 1
}

fail_with_cause() { # WHAT FILE
    cause=$(grep -aoE '(ERROR|FATAL|PANIC|error): .*|(unrecognized configuration|invalid value for) parameter.*' "$2" |
        grep -avE "$HARMLESS" | head -n 1)
    fail_upgrade "$1: ${cause:-$(tail -n 1 "$2")}"
}

on_old() { # PROGRAM ARGUMENT…
    program=$1 && shift
    PGPASSWORD=$password PGOPTIONS=$UPGRADE_OPTIONS "$bin/$program" -w "$@" -d "host=$address port=$port user=$DRIVER
        dbname=$DRIVER connect_timeout=20 keepalives_idle=10 keepalives_interval=5 keepalives_count=4"
}

on_new() { # PROGRAM ARGUMENT…
    program=$1 && shift
    PGDATABASE=postgres PGOPTIONS=$UPGRADE_OPTIONS "$bin/$program" -w -h "$socket" -p "$own_port" -U "$owner" "$@"
}

# Writes the rows to $RUN/output, and sets $reply to the first of them.
ask_old() {
    patiently on_old psql -XqAt -c "$1" >$RUN/output 2>$RUN/failure ||
        fail_with_cause "cannot read the old version" $RUN/failure || return
    read -r reply <$RUN/output || :
}

check_upgrade() {
    [ "$(readlink -f "$RAFTYARD_VOLUME")" = "$volume" ] ||
        fail_upgrade "this image keeps its data in $volume; add --mount $volume" || return
    [ -z "$(ls -A "$PGDATA" 2>/dev/null)" ] || fail_upgrade "the new volume is not empty" || return
    ask_old "select current_setting('server_version_num')::int / 10000" || return
    [ "$reply" -lt "$version" ] ||
        fail_upgrade "the image has PostgreSQL $version, and the database has $reply; choose a newer image" || return
    ask_old "$UPGRADE_OBSTACLES" || return
    [ -z "$reply" ] || fail_upgrade "$reply" || return
    ask_old "select sum(pg_database_size(oid))::bigint / 1048576 + $UPGRADE_WAL_MIB from pg_database" || return
    free=$(($(free_kib) / 1024))
    [ $free -ge "$reply" ] ||
        fail_upgrade "the new version needs $reply MiB, and the disk has $free MiB left; free some space" || return
    ask_old "select rolname from pg_roles where oid = 10" && owner=$reply
}

load_database() { # OPTION ENTRYPOINT… COMMAND…
    dump_option=$1 && shift
    start_loader "$@" && stop_loader && copy_configuration && start_loader "$@" || return
    restore_dump >/dev/null 2>$RUN/failure &
    restorer=$!
    while runs $restorer; do
        # The old version needs the same disk.
        [ "$(free_kib)" -ge 131072 ] || fail_upgrade "the disk is almost full; free some space" || return
        pause
    done
    wait $restorer || fail_with_cause "PostgreSQL $version cannot restore the database" $RUN/failure || return
    stop_loader
}

# The image creates the cluster, without its init scripts, which Raftyard has hidden. No worker may change the data.
start_loader() {
    become busy
    : >$RUN/messages
    echo "local all all trust" >$RUN/hba.conf
    launch env POSTGRES_USER="$owner" POSTGRES_DB=postgres POSTGRES_PASSWORD="$password" POSTGRES_USER_FILE= \
        POSTGRES_DB_FILE= POSTGRES_PASSWORD_FILE= "$@" -c listen_addresses=127.0.0.1 -c ssl=off -c archive_mode=off \
        -c synchronous_standby_names= -c synchronous_commit=off -c max_wal_size=256MB -c max_worker_processes=0 \
        -c logging_collector=off
    until is_ready && [ -n "$listens" ]; do
        runs "$server" || { sleep 0.2 && fail_with_cause "PostgreSQL $version does not start" $RUN/messages; } || return
        pause
    done
}

# `stop` does not wait for a slow disk, and the last commits may only be in memory.
stop_loader() {
    patiently on_new psql -Xqc checkpoint 2>$RUN/failure ||
        fail_with_cause "cannot save the data" $RUN/failure || return
    stop INT
}

copy_configuration() {
    copy_settings postgresql.conf '<>' && copy_settings postgresql.auto.conf = || return
    ask_old "select name || ' ' || translate(encode(pg_read_binary_file(name), 'base64'), chr(10), '')
        from pg_ls_dir('.') name
        where name ~ '^[[:alnum:]_.-]+[.](conf|crt|crl|key|pem)$' and name !~ '^postgresql([.]auto)?[.]conf$'" || return
    while read -r name content; do
        (umask 077 && echo "$content" | base64 -d >"$PGDATA/$name") && give_to_server "$PGDATA/$name" || cannot_write
    done <$RUN/output
    : >$RUN/output
}

# Settings of included files end up in postgresql.conf.
copy_settings() { # FILE OPERATOR
    ask_old "select format('%s = %s', name, ltrim(quote_literal(setting), 'E'))
        from pg_file_settings, concat(current_setting('data_directory'), '/') directory
        where starts_with(sourcefile, directory) and sourcefile $2 directory || 'postgresql.auto.conf'
            and name <> 'data_directory' order by seqno" || return
    cat $RUN/output >>"$PGDATA/$1" || cannot_write
}

# psql cannot tell whether a dump is complete. With --clean, postgres and template1 keep their encodings, too.
restore_dump() {
    rm -f $RUN/dumped $RUN/filtered
    {
        on_old pg_dumpall -l $DRIVER --exclude-database=$DRIVER --clean --if-exists --no-tablespaces \
            --quote-all-identifiers --lock-wait-timeout=60s $dump_option && : >$RUN/dumped
    } | keep_owner | omit_column_versions | on_new psql -Xq -v ON_ERROR_STOP=1 || return
    [ -e $RUN/dumped ] && [ -e $RUN/filtered ] || return
    [ -n "$dump_option" ] || on_new vacuumdb --all --analyze-only
}

# The owner can neither be dropped nor created. Only the head of the dump is examined, which has no rows.
keep_owner() {
    while IFS= read -r statement; do
        case $statement in
            "CREATE ROLE \"$owner\";") echo "alter role current_user password null;" && break ;;
            'DROP ROLE '*) ;;
            *) printf '%s\n' "$statement" ;;
        esac
    done
    cat
}

# PostgreSQL 15.20 marks columns with the internal option pg_attver, which 18.6 dumps and then rejects. Rows pass as
# they are.
omit_column_versions() {
    if grep -q pg_attver "$bin/postgres"; then
        cat
    else
        LC_ALL=C sed -e '/ FROM stdin;$/,/^\\\.$/b' -e '/^ALTER .* ALTER COLUMN .* SET (.*);$/!b' \
            -e '/ SET (pg_attver=[^,]*);$/d' -e 's/, pg_attver=[^,)]*//' -e 's/(pg_attver=[^,]*, /(/'
    fi && : >$RUN/filtered
}
