# Runs the primary.

promoted=0    # When its promotion began.
barrier=''    # The WAL position that a standby has to confirm before clients are admitted.
lags=''       # Such as 2:0,3:1234, for the standbys that can confirm commits.
accompanied=0 # When any standby was last connected.
maintained=0  # When `maintain` last ran.

# The standbys that count for the quorum. A copy has another name.
STANDBYS="pg_stat_replication join pg_replication_slots on pid = active_pid
    where application_name = 'raftyard' and state = 'streaming' and flush_lsn is not null"

# Only from the position for which it was elected, which also means: only once.
promote() {
    [ "$ordered_line" = "$line,$epoch:$offset" ] || return 0
    end_job
    line=$ordered_line trouble='' barrier='' promoted=$ticks
    remember
    become leading
    : >"$PGDATA/standby.signal" # A promotion fails if it cannot remove this file.
    renew_slots # Without a session, `lead` makes up for this.
    touch "$PGDATA/promote" && signal USR1 || stop QUIT
}

# Clients may only see what a standby has too, so one record of this epoch has to be confirmed first.
lead() {
    if [ -z "$barrier" ]; then
        if [ -e "$PGDATA/standby.signal" ] || ! is_promoted; then
            ! has_passed $STALL_S $promoted || stalled=1
            return
        fi
        renew_slots && create_roles && ask "select pg_current_wal_flush_lsn() as answer" || return 0
        barrier=$answer
    fi
    ask "select exists (select from $STANDBYS and flush_lsn >= '$barrier') as answer" || return 0
    if [ "$answer" = t ]; then serve; elif [ $haste = 0 ]; then maintain; fi
}

is_promoted() {
    ask "select pg_is_in_recovery() as answer" || { repair_roles; return 1; }
    [ "$answer" = f ]
}

serve() {
    ask "select coalesce((select setting from pg_file_settings where name = 'hba_file' order by seqno desc limit 1),
        '') as answer" || return 0
    users_hba=${users_hba:-$answer}
    fetch_client_rules
    admit clients
    reload && has_started=1 && become serving
    store_client_rules
    keep_wal_bounded
}

keep_serving() {
    apply_sharing
    rules=${users_hba:-$PGDATA/pg_hba.conf}
    if [ -e "$rules" ] && [ ! $RUN/hba.conf -nt "$rules" ]; then # Some shells only compare whole seconds.
        # `reload` would wait in vain while postgresql.conf has a mistake.
        admit clients && signal HUP && store_client_rules
    fi
    count_standbys
    [ $state != serving ] || maintain
}

count_standbys() {
    ask "select coalesce(string_agg(right(slot_name, 1) || ':' || greatest(pg_current_wal_flush_lsn() - flush_lsn, 0),
        ',' order by slot_name), '') as answer from $STANDBYS" || return 0
    lags=$answer
    case $lags in
        *,*) answer=2 ;;
        # Those that catch up or copy are connected, too, and so are those in `stay_in_touch`.
        *) ask "select count(distinct client_addr) as answer from pg_stat_activity where usename = 'raftyard'
            and (backend_type = 'walsender' or wait_event = 'PgSleep')" || return 0 ;;
    esac
    [ "$answer" -lt 2 ] || complete=$ticks
    [ "$answer$is_alone" = 0 ] || accompanied=$ticks
    # Safety does not depend on this. It ends the waiting and the stale reads of clients that are cut off with it.
    ! has_passed 5 $accompanied || { say "no standby is connected" && stop QUIT; }
}

# The heartbeat waits for this member's disk, but for no lock and no standby. `ask` reports it if that takes too long.
maintain() {
    has_passed 2 $maintained || return 0
    maintained=$ticks
    ask "select pg_logical_emit_message(true, 'raftyard', '') as answer" || { repair_roles; return; }
    repair_roles
    drop_costly_slots
    renew_slots
}

# Clients continue during this checkpoint, which leaves little to write while they are locked out.
checkpoint() {
    [ -n "$session" ] || return 0
    send checkpoint
    until [ "$answered" = $question ] || [ -z "$session" ] || has_passed 3 $asked; do next_event; done
}
