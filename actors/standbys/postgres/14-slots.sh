# Keeps WAL for the standbys, for as long as the disk allows.

slots=''      # How the names of this epoch's slots begin.
bounds_wal='' # The user has set no bound, so the driver applies its own.
complete=0    # When both standbys were last connected.

PLAIN_WAL_BOUND="max_slot_wal_keep_size = '1GB'"

# PostgreSQL's bound would also cut off standbys that are merely slower than a bulk load.
choose_wal_bound() {
    bounds_wal=''
    if [ -z "$users_wal_bound" ] && grep -qsxF "$PLAIN_WAL_BOUND" "$PGDATA/postgresql.auto.conf"; then bounds_wal=1; fi
}

# ALTER SYSTEM RESET ALL removes the founder's setting.
keep_wal_bounded() {
    ask "select source as answer from pg_settings where name = 'max_slot_wal_keep_size'" || return 0
    [ "$answer" != default ] || bounds_wal=1
}

# Their clients cannot reach a standby, so the slots that users have made on a former primary would keep WAL for ever.
drop_users_slots() {
    ask "select coalesce(string_agg(slot_name, ' '), '') as answer, count(pg_drop_replication_slot(slot_name))
        from pg_replication_slots where not active" || return 0
    [ -z "$answer" ] || say "dropped replication slots that only a primary can serve: $answer"
}

# Slots exist only on the primary of this epoch, so no standby can stream from any other. Lost ones are renewed.
renew_slots() {
    ask "select pg_drop_replication_slot(slot_name) from pg_replication_slots
            where starts_with(slot_name, '$slots') and wal_status = 'lost' and not active;
        select count(pg_create_physical_replication_slot('$slots' || n, true)) from generate_series(1, 3) n
            where n <> $member and '$slots' || n not in (select slot_name from pg_replication_slots)"
}

# A standby that has been away for a minute may hold 1 GiB. One that is connected may hold 80 % of the room for WAL.
drop_costly_slots() {
    [ -n "$bounds_wal" ] || return 0
    holding="pg_replication_slots, pg_control_checkpoint()
        where starts_with(slot_name, '$slots') and (redo_lsn - restart_lsn) / 1024 >"
    ask "select count(*) as answer from $holding 131072" && [ "$answer" != 0 ] && free=$(free_kib) || return 0
    most=$free
    if has_passed 60 $complete && [ "$most" -gt 1048576 ]; then most=1048576; fi
    ask "select count(pg_terminate_backend(active_pid)), pg_sleep(0.05) from $holding greatest($((4 * free)), 131072);
        select count(pg_drop_replication_slot(slot_name)) as answer
            from $holding greatest($most, 131072) and not active" || return 0
    [ "$answer" = 0 ] || say "no longer keeping WAL for a standby that is too far behind"
}
