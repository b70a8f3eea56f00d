# Finds out how much WAL a member has.

offset=0        # The result, while it is sealed.
doubts=0        # How often in this state it has seemed to be stuck.
replay_seen=0   # When the server was last not known to have replayed everything.
is_measuring='' # It shuts down for `seal_without_sql`.
checkpointed='' # The last checkpoint after the previous such shutdown.
measured=''     # The offset that these shutdowns have found.

# The offset is exact once nothing arrives any more, and all that has arrived is replayed. A standby answers queries
# long before that.
POSITION="select case
    when pg_is_wal_replay_paused() then 'paused'
    when not exists (select from pg_stat_activity where backend_type = 'startup'
        and wait_event = 'RecoveryRetrieveRetryInterval') then 'replaying'
    when current_setting('primary_conninfo') <> '' or exists (select from pg_stat_wal_receiver) then 'receiving'
    when pg_last_wal_receive_lsn() > pg_last_wal_replay_lsn() then 'incomplete'
    else (pg_last_wal_replay_lsn() - '0/0')::text end as answer"

seal() {
    if [ -n "$source" ]; then
        # After the second reload, the first one has reached every process.
        set_source ''
        reload && reload || { stop INT && return; }
        source=''
    fi
    [ -z "$is_measuring" ] || return
    ask "$POSITION" || { seal_without_sql; return; }
    note_start
    case $answer in
        replaying) ;;
        paused) stop INT && raise_limits "$@" ;;
        # A reload makes it look at its WAL again. Half a record at the end is only dropped by a restart.
        receiving | incomplete) doubts=$((doubts + 1)) && if [ $doubts -lt 5 ]; then reload; else stop INT; fi ;;
        *) settle "$answer" ;;
    esac
}

# The server has read standby.signal, and the plain image must not find it. Without postmaster.opts, `pg_ctl restart`
# only stops the server, instead of starting one that is not sealed.
note_start() {
    [ -n "$has_started" ] || { rm -f "$PGDATA/standby.signal" "$PGDATA/postmaster.opts" && has_started=1; }
}

settle() {
    offset=$1 checkpointed='' measured=''
    if [ "$offset" -gt "${line##*:}" ]; then become sealed; else forget_epoch; fi
}

# A standby admits no session while a transaction with more than 64 subtransactions is open in its WAL. But if it shuts
# down without a new checkpoint, it records how far it has replayed (CreateRestartPoint in PostgreSQL's xlog.c).
seal_without_sql() {
    if [ ! -e $RUN/requests ]; then
        stop INT # It has had a source since its start.
    elif ! has_replayed_all; then
        replay_seen=$ticks
    elif [ -z "$checkpointed" ] && ! has_passed 2 $replay_seen; then
        return # Most servers admit a session within a moment.
    elif ! has_wal_at "Latest checkpoint's REDO location" || ! has_wal_at 'Minimum recovery ending location'; then
        # It may lack commits that it has confirmed, so it must not count in elections.
        say "files are missing in $PGDATA/pg_wal"
        stop QUIT
        failed_starts=3
    elif [ -n "$measured" ]; then
        note_start
        settle "$measured"
    else
        say "PostgreSQL admits no session, so it restarts to record the end of its WAL"
        signal INT && is_measuring=1
        hurry
    fi
}

note_measurement() {
    before=$checkpointed
    clear_server
    [ "$(control_data "$PGDATA" 'Database cluster state')" = 'shut down in recovery' ] || return 0
    checkpointed=$(control_data "$PGDATA" 'Latest checkpoint location')
    place=$(control_data "$PGDATA" 'Minimum recovery ending location')
    [ "$checkpointed" != "$before" ] || measured=$(offset_of "$place")
}

has_wal_at() { # FIELD
    read_timelines && place=$(offset_of "$(control_data "$PGDATA" "$1")") || return 1
    set -- "$PGDATA"/pg_wal/????????"$(segment_at $((place - 1)))"
    [ "$place" = 0 ] || [ -e "$1" ]
}

# A standby asks its restore_command for the history of the next timeline once at its start, and then whenever it has
# replayed all WAL that it can find (WaitForWALToBecomeAvailable in xlogrecovery.c).
NOTE_REQUEST="[ -e pg_wal/%f ] || [ ! -e $RUN/requests ] || echo %f >>$RUN/requests; exit 1"

watch_replay() {
    rm -f $RUN/requests
    : >$RUN/requests && chmod 666 $RUN/requests
    replay_seen=$ticks
}

has_replayed_all() {
    last='' times=0
    while read -r file; do
        case $file in
            "$last") times=$((times + 1)) ;;
            *.history) last=$file times=1 ;;
        esac
    done <$RUN/requests
    [ $times -ge 3 ]
}
