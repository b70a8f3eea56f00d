# Decides who may connect. A table carries edits of pg_hba.conf to later primaries, because the WAL does not.

# Names are cached and pools keep their connections, so the server itself refuses clients unless it serves.
admit() {
    {
        echo "local $DRIVER,template1,postgres $DRIVER trust"
        echo "host replication,$DRIVER raftyard all scram-sha-256"
        print_sharing_rules
        [ "$1" = clients ] || echo "host all all all reject"
        cat "${users_hba:-$PGDATA/pg_hba.conf}"
    } >$RUN/hba.new
    mv $RUN/hba.new $RUN/hba.conf
}

# The check also holds for roles that may write all tables.
RULES_TABLE="create schema if not exists raftyard; create table if not exists raftyard.client_rules
    (group_id text, edited bigint, content bytea, check (current_setting('is_superuser') = 'on'))"

# A file that the user has mounted is the same for all members anyway.
has_own_rules() { [ "${users_hba:-$PGDATA/pg_hba.conf}" = "$PGDATA/pg_hba.conf" ] && [ ! -L "$PGDATA/pg_hba.conf" ]; }

# A file with mistakes would keep the next primary from admitting anybody.
store_client_rules() {
    has_own_rules || return 0
    ask "select count(error) as answer from pg_hba_file_rules" && [ "$answer" = 0 ] || return 0
    ask "$RULES_TABLE;
        with former as (delete from raftyard.client_rules) insert into raftyard.client_rules
            select '$group', $(stat -c %Y "$PGDATA/pg_hba.conf"), pg_read_binary_file('pg_hba.conf') returning edited"
}

# The later edit wins. Rows of other groups come from restored dumps.
fetch_client_rules() {
    has_own_rules || return 0
    rm -f $RUN/rules
    ask "$RULES_TABLE;
        select encode(content, 'base64') from raftyard.client_rules where group_id = '$group'
            and edited >= $(stat -c %Y "$PGDATA/pg_hba.conf") and content <> pg_read_binary_file('pg_hba.conf')
            order by edited desc limit 1 \\g $RUN/rules
        select 1 as answer" && [ -s $RUN/rules ] || return 0
    if base64 -d $RUN/rules >"$OWN/rules" && give_to_server "$OWN/rules" && sync "$OWN/rules"; then
        say "taking over pg_hba.conf from the former primary"
        mv "$OWN/rules" "$PGDATA/pg_hba.conf"
    fi
}
