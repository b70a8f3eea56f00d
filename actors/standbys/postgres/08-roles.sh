# Creates the driver's roles and database, and repairs them after a user has dropped them or restored a dump.

role_digest='' # Of these roles and that database, when they were last known to be right.

ROLE_DIGEST="select md5(concat(array_agg((a, datallowconn, datconnlimit, datacl) order by rolname))) as answer
    from pg_authid a, pg_database where rolname in ('raftyard', '$DRIVER') and datname = '$DRIVER'"

open_superuser_session() {
    superuser=${POSTGRES_USER:-$(cat "${POSTGRES_USER_FILE:-/dev/null}")}
    for database in template1 postgres; do
        for name in "${superuser:-postgres}" $DRIVER postgres; do
            close_session
            open_session "$name" $database && ask "select current_setting('is_superuser') as answer" &&
                [ "$answer" = on ] && return
        done
    done
    return 1
}

# Nobody can drop these roles by accident while they own, or have a right to, the database.
# An interrupted DROP DATABASE leaves a connection limit of -2.
create_roles() {
    ask "select format('create role %I', name) from unnest(array['raftyard', '$DRIVER']) name
            where to_regrole(name) is null \\gexec
        alter role $DRIVER login superuser password $(print_driver_password);
        alter role raftyard login replication password '$password' valid until 'infinity' connection limit -1;
        select 'drop database $DRIVER' from pg_database where datname = '$DRIVER' and datconnlimit = -2 \\gexec
        select 'create database $DRIVER owner $DRIVER template template0'
            where not exists (select from pg_database where datname = '$DRIVER') \\gexec
        alter database $DRIVER allow_connections true connection limit -1;
        grant connect on database $DRIVER to raftyard;
        $ROLE_DIGEST" && role_digest=$answer
}

repair_roles() {
    if ask "$ROLE_DIGEST"; then
        [ "$answer" = "$role_digest" ] || create_roles
    elif [ -z "$stalled" ]; then
        open_superuser_session && create_roles
        close_session
    fi
}
