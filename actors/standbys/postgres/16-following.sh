# Runs a standby.

source=''           # The address from which the server is told to stream.
written_password='' # That in $RUN/password.
streams=''          # It hears from the primary.
in_touch=''         # It does not, but reaches the primary, and has recently made progress.
received='' fed=0   # How much it has received, and since when.
starved=''          # Not even a heartbeat has arrived for STALL_S.
replayed=''         # How far it had replayed when it last did not stream.
progressed=0        # When it last received, stored or replayed something.
replied=-99         # When the primary last answered a question,
slot_used=-99       # and when it said that this member's slot is in use.

# An idle standby asks its primary for a sign of life after half of wal_receiver_timeout.
# An empty password makes the file count, even if the user has set PGPASSWORD.
set_source() {
    add_setting "include_if_exists = '$RUN/source.conf'" # ALTER SYSTEM removes this line.
    if [ -z "$1" ]; then
        echo "primary_conninfo = ''"
    else
        echo "primary_conninfo = 'host=$1 port=$port user=raftyard password='''' passfile=$RUN/password" \
            "application_name=raftyard tcp_user_timeout=4000 options=-cwal_sender_timeout=5s'"
        echo "primary_slot_name = '$slots$member'"
        echo "wal_receiver_timeout = 2s"
        echo "wal_retrieve_retry_interval = 100ms"
    fi >$RUN/source.conf
}

write_password() {
    [ "$password" != "$written_password" ] || return 0
    rm -f $RUN/password
    (umask 077 && echo "*:*:*:raftyard:$password" >$RUN/password) && give_to_server $RUN/password &&
        written_password=$password
}

# Whether its history is a beginning of the primary's.
can_stream() {
    case $ordered_line in
        "$line") ;;
        "$line",*) next=${ordered_line#"$line",} && next=${next%%,*} && [ "$offset" -le "${next#*:}" ] ;;
        *) return 1 ;;
    esac
}

attach() {
    end_job
    [ "$line" = "$ordered_line" ] || { line=$ordered_line && remember; }
    write_password
    rm -f $RUN/requests
    source=$address progressed=$ticks replied=-99 slot_used=-99 received=''
    become following
    set_source "$address"
    signal HUP || become busy
}

# Both times are equal until the first message arrives.
PROGRESS="select case when pg_is_wal_replay_paused() then 'paused'
    when exists (select from pg_stat_wal_receiver where status = 'streaming'
        and last_msg_receipt_time <> last_msg_send_time and last_msg_receipt_time > now() - interval '1.4 s')
        then concat('streams:', pg_last_wal_receive_lsn())
    when exists (select from pg_stat_activity where backend_type in ('startup', 'walreceiver')
        and wait_event_type = 'IO' and lower(wait_event) <> 'walread') then 'writes'
    else pg_last_wal_replay_lsn()::text end as answer"

keep_following() {
    ask "$PROGRESS" || answer=closed
    case $answer in
        paused) end_job && stop INT && raise_limits "$@" ;;
        streams:*) note_received "$answer" && end_job && note_streaming ;;
        closed)
            # Without a session, only the primary can tell.
            if has_passed 3 $slot_used; then streams=''; else note_streaming; fi
            stay_in_touch
            ;;
        "$replayed") streams='' && stay_in_touch ;;
        *)
            [ "$answer" = writes ] || replayed=$answer
            streams='' doubts=0 progressed=$ticks
            stay_in_touch
            ;;
    esac
}

note_received() {
    [ -n "$received" ] || drop_users_slots
    [ "$1" = "$received" ] || received=$1 fed=$ticks
    if has_passed $STALL_S $fed; then starved=1; else starved=''; fi
}

note_streaming() { streams=1 in_touch='' doubts=0 progressed=$ticks trouble='' failed_copies=0; }

# A slow standby loses its connection, and replays its backlog before it opens another. That is no fault of the
# primary. The question lasts longer than a tick, so that the primary sees it.
stay_in_touch() {
    if ask_primary "select active from pg_sleep(0.6), $OWN_SLOT = '$slots$member'"; then
        replied=$ticks
        if [ "$reply" = t ]; then slot_used=$ticks; else doubts=$((doubts + 1)); fi
    fi
    if [ -n "$streams" ] || has_passed 3 $replied || has_passed 15 $progressed; then in_touch=''; else in_touch=1; fi
    # The primary offers the slot, and yet nothing arrives: the WAL that this member needs is gone.
    [ $doubts -lt 5 ] || { needs_copy=1 && end_job && become busy; }
}
