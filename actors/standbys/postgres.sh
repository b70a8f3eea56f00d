#!/bin/sh
# Runs one member of a PostgreSQL service with standbys, in the user's image. Needs PostgreSQL 13, and dash or BusyBox.
#
#   postgres.sh run ENTRYPOINT… COMMAND…   the container's first process: starts, stops and promotes the server
#   postgres.sh talk                       passes orders from stdin to `run`, and its reports to stdout
#
# Order    GROUP DISK MEMBER EPOCH VERB ADDRESS LINE PASSWORD    VERB is found, seal, lead or follow.
# Report   GROUP DISK EPOCH STATE OFFSET LINE [streams=1] [copies=1] [lags=2:0,3:1234] [trouble=foreign|copy|limits]
#
# A LINE such as 0:0,1:2400,4:9100 lists the epochs of a history, each with the WAL offset at which it began.
#
#   empty       has no data of this group
#   busy        starts, or replays what it has received
#   sealed      is a standby without a source, so its OFFSET and LINE are final
#   following   is a standby of this epoch's primary
#   leading     is promoted, and waits for a standby to confirm that
#   serving     admits clients
#   stopping    shuts down, and sends its standbys the rest of its WAL
#
# After epoch 0, the server always starts sealed. What makes it a member is in flags and in $RUN, and not in its data,
# so the plain image can start on the same volume.
set -u
umask 022

RUN=/var/run/postgresql/raftyard
OWN=${PGDATA:-}/.raftyard # The file `member`, and a copy while it is `new` or `ready` to be installed.
# The driver's superuser, which has no password, and its database. A session in any other database would keep users
# from dropping that database, or from using it as a template.
DRIVER=raftyard_standbys
TICKS_PER_S=2

say() { echo "raftyard: $*" >&2; }
give_up() { say "$*" && exit 1; }

# -- Talking to Raftyard ---------------------------------------------------------------------------------------------

# Both commands do this, in any order. A pipe forgets its contents when the container stops.
make_event_pipe() {
    mkdir -p $RUN && { mkfifo -m 600 $RUN/events 2>/dev/null || [ -p $RUN/events ]; } ||
        give_up "cannot write to $RUN; mount a tmpfs at ${RUN%/*}"
}

talk() {
    make_event_pipe
    umask 077
    exec 3>$RUN/events # Waits for `run`.
    rm -f $RUN/reports.$$ && mkfifo $RUN/reports.$$ && exec 4<>$RUN/reports.$$ || exit 1
    # Each report is acknowledged, so `run` never fills the pipe of a reader that is stuck.
    {
        while read -r text <&4 && [ "$text" != replaced ] && echo "$text"; do echo "printed $$" >&3; done
        kill $$
    } &
    trap 'kill $! 2>/dev/null; rm -f $RUN/reports.$$ $RUN/order.$$' EXIT
    trap 'exit 0' TERM
    echo "hello $$" >&3
    # An order can be too long for an atomic write to a pipe.
    while read -r text; do
        echo "$text" >$RUN/order.$$.new && mv $RUN/order.$$.new $RUN/order.$$ && echo "order $$" >&3
    done
}

tell() { [ ! -p "$RUN/reports.$listener" ] || echo "$1" 1<>"$RUN/reports.$listener"; }

# Sends the report if it has changed, or if `reported` was cleared.
report() {
    if [ $state = sealed ]; then text="$offset $line"; else text='0 -'; fi
    text="$group $disk $epoch $state $text${streams:+ streams=1}${copies:+ copies=1}${lags:+ lags=$lags}"
    if [ -n "$trouble" ]; then text="$text trouble=$trouble"; else text="$text${limits:+ trouble=limits}"; fi
    [ -n "$may_report" ] && [ "$text" != "$reported" ] || return 0
    tell "$text"
    reported=$text may_report=''
}

become() {
    [ $state = "$1" ] || say "$1 in epoch $epoch"
    state=$1 streams='' lags='' doubts=0 accompanied=$ticks
    case $1 in busy | stopping | leading) hurry ;; *) haste=0 ;; esac
    report
}

# -- Waiting ---------------------------------------------------------------------------------------------------------
# All that the driver waits for is a line in one pipe, so it reacts at once and costs little while it is idle.
# Events only set variables. Orders take effect between two steps of the main loop.

next_event() {
    read -r event sender detail <&3 || event=''
    case $event in
        tick) count_tick ;;
        hello) tell replaced && listener=$sender may_report=1 reported='' ;;
        printed) [ "$sender" != "$listener" ] || may_report=1 ;;
        order) [ "$sender" != "$listener" ] || { read -r new_order <"$RUN/order.$sender"; } 2>/dev/null ;;
        answer) [ "$sender" != "$question" ] || answer=$detail answered=$sender ;;
        closed) [ "$sender" != "$session" ] || session='' ;;
        hung) [ -z "$server" ] || [ "$sender" != "$postmaster" ] || abandon_server ;;
    esac
    report
}

# Ticks that have piled up behind a slow command count once, or they would use up the next timeout.
count_tick() {
    read -r uptime _ </proc/uptime
    [ "${uptime%?}" = "$last_tick" ] || ticks=$((ticks + 1)) last_tick=${uptime%?} reported=''
}

has_passed() { [ $((ticks - $2)) -ge $(($1 * TICKS_PER_S)) ]; } # SECONDS SINCE_TICK

hurry() { haste=150; }

# Returns after a moment if something is about to happen, and otherwise with the next tick or order.
pause() {
    if [ $haste -gt 0 ]; then
        haste=$((haste - 1))
        sleep 0.02
        echo awake >&3
        until next_event && [ "$event" = awake ]; do :; done
    else
        until next_event && { [ "$event" = tick ] || [ "$event" = order ]; }; do :; done
    fi
}

runs() {
    [ -n "$1" ] && { read -r process <"/proc/$1/stat"; } 2>/dev/null || return 1
    case ${process##*) } in Z*) return 1 ;; esac
}

# Runs a command that can take long, and keeps reporting.
patiently() {
    "$@" &
    slow=$!
    hurry
    while runs $slow; do pause; done
    wait $slow
}

# -- What a member stores --------------------------------------------------------------------------------------------

recall() {
    group=- epoch=0 line=-
    if [ -e "$OWN/member" ]; then
        read -r group disk epoch line <"$OWN/member" || give_up "$OWN/member is damaged; remove this member's volume"
    else
        read -r disk </proc/sys/kernel/random/uuid
    fi
}

# initdb needs an empty directory, so nothing is stored before `claim_volume`. Until then, each start has a new disk ID.
remember() {
    [ -d "$OWN" ] || return 0
    echo "$group $disk $epoch $line" >"$OWN/member.new" && sync "$OWN/member.new" &&
        mv "$OWN/member.new" "$OWN/member" && sync "$OWN" || cannot_write
}

claim_volume() {
    [ -d "$OWN" ] || { mkdir -p "$OWN" && patiently sync -f "$OWN"; } || cannot_write
    remember
}

cannot_write() { give_up "cannot write to $PGDATA; check the volume's free space and its owner"; }

control_data() { LC_ALL=C "$bin/pg_controldata" "$1" 2>/dev/null | sed -n "s/^$2: *//p"; } # DIRECTORY FIELD

add_setting() {
    grep -qxF "$1" "$PGDATA/postgresql.auto.conf" 2>/dev/null ||
        { printf '\n%s\n' "$1" >>"$PGDATA/postgresql.auto.conf" && sync "$PGDATA/postgresql.auto.conf"; } ||
        cannot_write
}

# -- Refusals --------------------------------------------------------------------------------------------------------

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
    volume='' origin=''
    while read -r _ _ _ root target _; do
        case $target in "$data"/*) give_up "standbys need all data in one volume; remove the mount at $target" ;; esac
        case $data/ in "$target"/*) [ ${#target} -lt ${#volume} ] || volume=$target origin=$root ;; esac
    done </proc/self/mountinfo
    # An anonymous volume is lost with its container.
    [ -n "$volume" ] && ! echo "$origin" | grep -qE '/volumes/[0-9a-f]{64}/_data$' ||
        give_up "standbys need the data in a named volume; mount one at ${volume:-$PGDATA}"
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
            "$written_by, or remove the standbys and their volumes, upgrade, and add them again"
    done
}

# The driver's flags override the user's, so it has to know these two.
read_flags() {
    port=${PGPORT:-5432} users_hba='' previous=''
    for word; do
        [ "$previous" != -p ] || port=$word
        case $word in
            port=* | -cport=* | --port=*) port=${word#*=} ;;
            -p[0-9]*) port=${word#-p} ;;
            hba[_-]file=* | -chba[_-]file=* | --hba[_-]file=*) users_hba=${word#*=} ;;
        esac
        previous=$word
    done
}

# -- The server ------------------------------------------------------------------------------------------------------

# Flags come last, so that neither the user's flags nor ALTER SYSTEM override them.
launch() {
    rm -rf "$PGDATA"/pg_replslot/raftyard_* "$PGDATA/postmaster.pid" "${RUN%/*}"/.s.PGSQL.*.lock
    "$@" -c hba_file=$RUN/hba.conf -c restart_after_crash=off -c fsync=on -c wal_keep_size=128MB \
        -c restore_command= -c recovery_target_timeline=latest -c recovery_min_apply_delay=0 3>&- 4>&- &
    server=$! postmaster='' source='' has_started=''
}

start_sealed() {
    become busy
    drop_torn_timeline
    admit nobody
    set_source ''
    : >"$PGDATA/standby.signal" || cannot_write
    launch "$@" -c hot_standby=on -c 'synchronous_standby_names=ANY 1 (raftyard)' $limits
}

# In epoch 0, the founder has the only data that counts, and needs nobody to confirm its commits.
start_alone() {
    become busy
    admit nobody
    rm -f "$PGDATA/standby.signal"
    limits=''
    launch "$@" -c synchronous_standby_names=
    is_alone=1
}

read_pid_file() {
    {
        read -r postmaster && read -r _ && read -r _ && read -r own_port && read -r socket && read -r listens &&
            read -r _ && read -r status
    } 2>/dev/null <"$PGDATA/postmaster.pid"
}

is_ready() { read_pid_file && [ "$status" = ready ]; }

signal() {
    postmaster=''
    read_pid_file
    case $postmaster in '' | -*) return 1 ;; esac # It is negative during initdb.
    # Root may lack the capability to signal other users.
    kill -s "$1" "$postmaster" 2>/dev/null ||
        "$(command -v gosu || echo su-exec)" postgres sh -c "kill -s $1 $postmaster" 2>/dev/null
}

# INT lets the standbys receive everything, but waits for those that are gone. QUIT waits for nothing.
stop() {
    if runs "$server"; then
        become stopping
        wanted=$1 sent='' stop_began=$ticks
        while runs "$server"; do
            ! has_passed 8 $stop_began || wanted=QUIT
            ! has_passed 16 $stop_began || abandon_server
            if [ "$sent" != $wanted ]; then
                if signal $wanted; then sent=$wanted; elif [ -z "$sent" ]; then kill "$server" 2>/dev/null; fi
            fi
            pause
        done
    fi
    clear_server
}

clear_server() {
    [ -z "$server" ] || { wait "$server"; rm -rf "$PGDATA/standby.signal" "$PGDATA"/pg_replslot/raftyard_*; }
    close_session
    server='' source='' is_alone=''
    if [ "$line" = - ]; then become empty; else become busy; fi
}

# When the first process of a container ends, the kernel kills all others.
abandon_server() { give_up "PostgreSQL does not respond, so this container ends and starts again"; }

# The driver's session would not notice a postmaster that accepts no new connections.
watch_postmaster() {
    while sleep 5; do
        is_ready && ! accepts_connections && is_ready && ! accepts_connections && echo "hung $postmaster"
    done
}

accepts_connections() {
    "$bin/pg_isready" -q -t 5 -h "$socket" -p "$own_port" -U $DRIVER -d $DRIVER
    [ $? != 2 ]
}

# The server has ended by itself.
note_exit() {
    if [ -n "$has_started" ]; then failed_starts=0; else failed_starts=$((failed_starts + 1)); fi
    end_job
    clear_server
    raise_limits "$@"
    [ $failed_starts -lt 2 ] || { haste=0 && pause; }
}

# A standby cannot replay WAL from a server with higher limits than its own.
raise_limits() {
    limits=''
    for name in max_connections max_worker_processes max_wal_senders max_prepared_xacts max_locks_per_xact; do
        recorded=$(control_data "$PGDATA" "$name setting")
        name=$(echo $name | sed s/_xact/_transaction/)
        patiently "$@" -C "$name" >$RUN/setting ||
            give_up "PostgreSQL rejects its settings; correct what it names above"
        [ "${recorded:-0}" -le "$(tail -n 1 $RUN/setting)" ] || limits="$limits -c $name=$recorded"
    done
    [ -z "$limits" ] || say "the data needs higher limits than the configured ones:$limits"
}

# Names are cached and pools keep their connections, so the server itself refuses clients unless it serves.
admit() {
    {
        echo "local $DRIVER $DRIVER trust"
        echo "host replication,$DRIVER raftyard all scram-sha-256"
        [ "$1" = clients ] || echo "host all all all reject"
        cat "${users_hba:-$PGDATA/pg_hba.conf}"
    } >$RUN/hba.new
    mv $RUN/hba.new $RUN/hba.conf
}

# -- The driver's session --------------------------------------------------------------------------------------------

# These override the user's defaults. Nothing is logged, because one statement contains the password.
SESSION_OPTIONS='-c search_path=pg_catalog -c synchronous_commit=local -c statement_timeout=0 -c lock_timeout=0
    -c default_transaction_read_only=off -c default_transaction_isolation=read\ committed -c jit=off
    -c password_encryption=scram-sha-256 -c client_min_messages=error -c log_statement=none -c log_duration=off
    -c log_min_duration_statement=-1 -c log_min_duration_sample=-1 -c log_transaction_sample_rate=0
    -c log_min_error_statement=panic -c pg_stat_statements.track=none -c pgaudit.log=none'

open_session() { # USER DATABASE
    is_ready || return 1
    [ -n "$socket" ] || give_up "standbys need a local socket; remove the setting unix_socket_directories"
    # A new pipe, so that no statement for an earlier session is left in it.
    rm -f $RUN/statements && mkfifo -m 600 $RUN/statements && exec 4<>$RUN/statements
    sessions=$((sessions + 1)) session=$sessions
    {
        PGOPTIONS=$SESSION_OPTIONS PGAPPNAME=$DRIVER "$bin/psql" -XqAtw -v ON_ERROR_STOP=1 -v VERBOSITY=terse \
            -h "$socket" -p "$own_port" -U "$1" -d "$2"
        echo "closed $session"
    } <&4 >&3 &
}

close_session() {
    [ -z "$session" ] || printf '\\q\n' >&4
    session=''
}

# Runs statements. If the last one returns a row with a column `answer`, that becomes $answer.
ask() {
    [ -n "$session" ] || open_session $DRIVER $DRIVER || return 1
    send "$1"
    until [ "$answered" = $question ]; do
        [ -n "$session" ] || return 1
        ! has_passed 20 $asked || abandon_server
        next_event
    done
}

send() {
    question=$((question + 1)) asked=$ticks answer=''
    printf '\\set answer\n%s \\gset\n\\echo answer %s :answer\n' "$1" $question >&4
}

# Returns once the postmaster has begun to tell its processes.
reload() {
    ask "select pg_conf_load_time() as loaded, pg_reload_conf()" || return 1
    reload_began=$ticks
    until [ "$answer" = t ]; do
        ! has_passed 20 $reload_began || abandon_server
        ask "select pg_sleep(0.002); select pg_conf_load_time() <> :'loaded' as answer" || return 1
    done
}

# -- Founding --------------------------------------------------------------------------------------------------------

# Lets the image create a database, or takes the one that is there. No client is admitted meanwhile.
found() {
    become busy
    if [ -s "$PGDATA/PG_VERSION" ]; then prepare_adoption; else rm -rf "$OWN"; fi
    echo "local all all trust
host all all 127.0.0.1/32 trust" >$RUN/hba.conf
    # The image passes these flags to the temporary server for its init scripts, which listens on no address.
    launch "$@" -c listen_addresses=127.0.0.1 -c hot_standby=off -c synchronous_standby_names=
    until is_ready && [ -n "$listens" ]; do
        runs "$server" || { clear_server && give_up "PostgreSQL does not start; correct what it names above"; }
        # A former standby replays all that it has before it obeys this.
        [ ! -e "$PGDATA/standby.signal" ] || ! read_pid_file || [ "$status" != standby ] ||
            { : >"$PGDATA/promote" && signal USR1; }
        pause
    done
    prepare_database || { stop INT; give_up "$refusal"; }
    stop INT
    rm -f "$PGDATA/promote"
    check_data
    # The plain image would keep WAL for ever for slots that a crash has left behind.
    [ "$wal_bound" != -1 ] || add_setting "max_slot_wal_keep_size = '1GB'"
    line=0:0
    claim_volume
    become busy
}

prepare_adoption() {
    # Crash recovery would ignore a timeline that a standby has received, but not yet noted in its control file.
    case $(control_data "$PGDATA" 'Database cluster state') in
        'in archive recovery' | 'shut down in recovery') : >"$PGDATA/standby.signal" ;;
    esac
    drop_torn_timeline
    set_source ''
}

prepare_database() {
    superuser=${POSTGRES_USER:-$(cat "${POSTGRES_USER_FILE:-/dev/null}")}
    refusal="cannot prepare the database for standbys; set POSTGRES_USER to the name of its superuser"
    for name in "${superuser:-postgres}" $DRIVER postgres ''; do
        [ -n "$name" ] || return 1
        close_session
        open_session "$name" template1 && ask "select current_setting('is_superuser') as answer" &&
            [ "$answer" = on ] && break
    done
    ask "select case
        when current_setting('port') <> '$port' then 'to know the port; set PGPORT to ' || current_setting('port')
        when current_setting('wal_level') = 'minimal' then 'more WAL; set wal_level to replica'
        when current_setting('max_wal_senders')::int < 4 then 'connections; set max_wal_senders to at least 4'
        when current_setting('max_replication_slots')::int < 2 then 'slots; set max_replication_slots to at least 2'
        when exists (select from pg_tablespace where pg_tablespace_location(oid) like '/%')
            then 'all data in one directory; move it out of tablespaces'
        else '' end as answer" || return 1
    [ -z "$answer" ] || { refusal="standbys need $answer" && return 1; }
    # Nobody can drop these roles by accident while they own, or have a right to, the database.
    ask "select format('create role %I', name) from unnest(array['raftyard', '$DRIVER']) name
            where to_regrole(name) is null \\gexec
        alter role $DRIVER login superuser password null;
        alter role raftyard login replication password '$password';
        select 'create database $DRIVER owner $DRIVER template template0'
            where not exists (select from pg_database where datname = '$DRIVER') \\gexec
        grant connect on database $DRIVER to raftyard;
        select current_setting('max_slot_wal_keep_size') as answer" && wal_bound=$answer
}

# -- Sealing ---------------------------------------------------------------------------------------------------------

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
        set_source '' && reload && reload || return
        source=''
    fi
    ask "$POSITION" || return
    # The server has read the file, and the plain image must not find it.
    [ -n "$has_started" ] || { rm -f "$PGDATA/standby.signal" && has_started=1; }
    case $answer in
        replaying) ;;
        paused) stop INT && raise_limits "$@" ;;
        # A reload makes it look at its WAL again. Half a record at the end is only dropped by a restart.
        receiving | incomplete) doubts=$((doubts + 1)) && if [ $doubts -lt 5 ]; then reload; else stop INT; fi ;;
        *) offset=$answer && if [ "$offset" -gt "${line##*:}" ]; then become sealed; else forget_epoch; fi ;;
    esac
}

# Sets $parent and $fork, from the file that says where a timeline begins.
read_history() {
    while read -r number place _; do
        [ -z "$place" ] || parent=$number fork=$(((0x${place%/*} << 32) + 0x${place#*/}))
    done <"$1"
}

drop_timeline() { rm -f "${1%.history}"????????????????* "$1" && sync "$PGDATA/pg_wal" || cannot_write; }

# It has no record of the last epoch that it was to follow, and another primary may use that timeline's number again.
forget_epoch() {
    for history in "$PGDATA"/pg_wal/*.history; do
        [ -e "$history" ] && read_history "$history" && [ $fork -ge "${line##*:}" ] || continue
        stop INT
        drop_timeline "$history"
    done
    line=${line%,*}
    remember
}

# A standby receives the first segment of a new timeline from its beginning. If that was interrupted before the fork,
# the segment has no record of the new timeline, but hides records of the previous one.
drop_torn_timeline() {
    reached=''
    for history in "$PGDATA"/pg_wal/*.history; do
        [ -e "$history" ] || return 0
        [ -n "$reached" ] || read_timelines || return 0
        timeline=${history##*/} && timeline=$((0x${timeline%.history}))
        [ $timeline -gt "$reached" ] && read_history "$history" || continue
        segment=$(printf %08X%08X $((fork >> 32)) $(((fork & 0xFFFFFFFF) / segment_bytes)))
        old=$PGDATA/pg_wal/$(printf %08X "$parent")$segment new=${history%.history}$segment
        [ -e "$old" ] && [ -e "$new" ] && [ "$(before_fork "$old")" != "$(before_fork "$new")" ] || continue
        say "timeline $timeline was only partly received, and is removed"
        rm "$new" && sync "$PGDATA/pg_wal" || cannot_write
    done
}

read_timelines() {
    set -- $(control_data "$PGDATA" "\(Latest checkpoint's TimeLineID\|Min recovery ending loc's timeline\|Bytes per WAL segment\)")
    [ $# = 3 ] && reached=$(($1 > $2 ? $1 : $2)) segment_bytes=$3
}

before_fork() { head -c $((fork % segment_bytes)) "$1" | md5sum; }

# -- Leading ---------------------------------------------------------------------------------------------------------

# Slots exist only on the primary of this epoch, so no standby can stream from any other. Lost ones are renewed.
renew_slots() {
    ask "select pg_drop_replication_slot(slot_name) from pg_replication_slots
            where starts_with(slot_name, '$slots') and wal_status = 'lost' and not active;
        select count(pg_create_physical_replication_slot('$slots' || n, true)) from generate_series(1, 3) n
            where n <> $member and '$slots' || n not in (select slot_name from pg_replication_slots)"
}

# The standbys that count for the quorum. A copy has another name.
STANDBYS="pg_stat_replication join pg_replication_slots on pid = active_pid
    where application_name = 'raftyard' and state = 'streaming' and flush_lsn is not null"

# Only from the position for which it was elected, which also means: only once.
promote() {
    [ "$ordered_line" = "$line,$epoch:$offset" ] || return 0
    end_job
    line=$ordered_line trouble='' barrier=''
    remember
    become leading
    : >"$PGDATA/standby.signal" # A promotion fails if it cannot remove this file.
    renew_slots && ask "select pg_promote(false)" || stop QUIT
}

# Clients may only see what a standby has too, so one record of this epoch has to be confirmed first.
lead() {
    if [ -z "$barrier" ]; then
        ask "select pg_is_in_recovery() as answer" && [ "$answer" = f ] || return 0
        # This also repairs the password, which a restored dump may have replaced.
        ask "alter role raftyard login replication password '$password';
            select pg_current_wal_flush_lsn() as answer" || return 0
        barrier=$answer
    fi
    ask "select exists (select from $STANDBYS and flush_lsn >= '$barrier') as answer" || return 0
    if [ "$answer" = t ]; then serve; elif [ $haste = 0 ]; then renew_slots; fi
}

serve() {
    ask "select coalesce((select setting from pg_file_settings where name = 'hba_file' order by seqno desc limit 1),
        '') as answer" || return 0
    users_hba=${users_hba:-$answer}
    admit clients
    reload && has_started=1 && become serving
}

keep_serving() {
    [ ! "${users_hba:-$PGDATA/pg_hba.conf}" -nt $RUN/hba.conf ] || { admit clients && reload; }
    ! has_passed 2 $slots_renewed || { slots_renewed=$ticks && renew_slots; }
    ask "select coalesce(string_agg(right(slot_name, 1) || ':' || greatest(pg_current_wal_flush_lsn() - flush_lsn, 0),
        ',' order by slot_name), '') as answer from $STANDBYS" || return 0
    lags=$answer
    [ -z "$lags$is_alone" ] || accompanied=$ticks
    # Safety does not depend on this. It ends the waiting and the stale reads of clients that are cut off with it.
    ! has_passed 5 $accompanied || { say "no standby is connected" && stop QUIT; }
}

# Clients continue during this checkpoint, which leaves little to write while they are locked out.
checkpoint() {
    [ -n "$session" ] || return 0
    send checkpoint
    until [ "$answered" = $question ] || [ -z "$session" ] || has_passed 3 $asked; do next_event; done
}

# -- Following -------------------------------------------------------------------------------------------------------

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
    (umask 077 && echo "*:*:*:raftyard:$password" >$RUN/password) && chown "$(stat -Lc %u "$PGDATA")" $RUN/password &&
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
    source=$address
    become following
    set_source "$address"
    reload || become busy
}

# Both times are equal until the first message arrives.
PROGRESS="select case when pg_is_wal_replay_paused() then 'paused'
    when exists (select from pg_stat_wal_receiver where status = 'streaming'
        and last_msg_receipt_time <> last_msg_send_time and last_msg_receipt_time > now() - interval '1.4 s')
    then 'streams' else pg_last_wal_replay_lsn()::text end as answer"

keep_following() {
    ask "$PROGRESS" || answer=''
    streams=''
    case $answer in
        paused) end_job && stop INT && raise_limits "$@" ;;
        streams) end_job && streams=1 doubts=0 trouble='' failed_copies=0 ;;
        "$replayed")
            # The primary offers the slot, and yet nothing arrives: the WAL that this member needs is gone.
            ! is_offered || doubts=$((doubts + 1))
            [ $doubts -lt 6 ] || { needs_copy=1 && become busy; }
            ;;
        *) replayed=$answer doubts=0 ;;
    esac
}

# -- Copying ---------------------------------------------------------------------------------------------------------

# A job connects to the primary. It has a process group, because pg_basebackup has a child.
start_job() {
    program=$1 && shift
    PGPASSWORD=$password setsid "$bin/$program" -w "$@" -d "host=$address port=$port user=raftyard dbname=$DRIVER
        application_name=raftyard_copy connect_timeout=10 keepalives_idle=5 keepalives_interval=5 keepalives_count=4
        options='-ctcp_keepalives_idle=5 -ctcp_keepalives_interval=5 -ctcp_keepalives_count=4 -cstatement_timeout=0'" \
        >$RUN/output 3>&- 4>&- &
    job=$! job_address=$address
}

end_job() {
    [ -z "$job" ] || { kill -KILL "$job" "-$job"; wait "$job"; } 2>/dev/null
    job='' copies=''
    [ ! -d "$OWN/new" ] || patiently rm -rf "$OWN/new" || :
}

# Asks the primary in the background whether this member's slot is free. Succeeds once for each yes, and sets $offered
# to the primary's system identifier.
is_offered() { # [CONDITION]
    if [ -z "$job" ]; then
        [ $ticks -lt $next_attempt ] || start_job psql -XqAt -c "select system_identifier
            from pg_control_system(), pg_replication_slots
            where slot_name = '$slots$member' and not active and not pg_is_in_recovery() and ${1:-true}"
        return 1
    fi
    ! runs "$job" || return 1
    wait "$job"
    job='' next_attempt=$((ticks + 1))
    read -r offered <$RUN/output
}

# Whether a copy with this system identifier would replace another database, or files that are no database.
is_foreign() {
    ls -A "$PGDATA" 2>/dev/null | grep -qvxF -e .raftyard -e lost+found &&
        [ "$(control_data "$PGDATA" 'Database system identifier')" != "$1" ]
}

refuse_copy() {
    [ "$trouble" = foreign ] || say "$PGDATA has other data than the primary; to replace it, remove this member's volume"
    trouble=foreign next_attempt=$((ticks + 5 * TICKS_PER_S))
}

# The present data stays until the copy is complete, because the next election may need it.
# A standby that is too far behind has moved its slot back. The copy's checkpoint would invalidate that slot, which
# PostgreSQL 18 then refuses, so the primary has to renew it first.
copy() {
    if [ -n "$copies" ]; then
        runs "$job" || finish_copy
    elif is_offered "wal_status is distinct from 'lost'"; then
        ! is_foreign "$offered" || { refuse_copy && return; }
        [ "$trouble" != foreign ] || trouble=''
        claim_volume
        say "copying the data of $address"
        start_job pg_basebackup -D "$OWN/new" --checkpoint=fast --wal-method=stream --slot="$slots$member" --no-manifest
        copies=1 copied_line=$ordered_line
    fi
}

finish_copy() {
    if ! wait "$job"; then
        end_job
        failed_copies=$((failed_copies + 1)) needs_copy=''
        [ $failed_copies -lt 3 ] || trouble=copy next_attempt=$((ticks + 10 * TICKS_PER_S))
        return
    fi
    job=''
    ! is_foreign "$(control_data "$OWN/new" 'Database system identifier')" || { end_job && refuse_copy && return; }
    stop QUIT
    rm -rf "$OWN/new/.raftyard" && echo "$copied_line" >"$OWN/new/.line" && sync "$OWN/new/.line" "$OWN/new" &&
        mv "$OWN/new" "$OWN/ready" && sync "$OWN" || cannot_write
    install_copy
    [ $failed_starts -lt 3 ] || was_repaired=1
    copies='' needs_copy='' trouble='' limits='' failed_copies=0 failed_starts=0
    become busy
}

# Can be repeated after a crash at any point.
install_copy() {
    if [ -e "$OWN/ready/.line" ]; then
        patiently find "$PGDATA/" -mindepth 1 -maxdepth 1 ! -name .raftyard ! -name lost+found -exec rm -rf {} + &&
            sync "$PGDATA" && read -r line <"$OWN/ready/.line" && remember &&
            rm "$OWN/ready/.line" && sync "$OWN/ready" || cannot_write
    fi
    find "$OWN/ready" -mindepth 1 -maxdepth 1 -exec sh -c 'mv "$@" "$PGDATA"' mv {} + &&
        sync "$PGDATA" "$OWN/ready" && rmdir "$OWN/ready" && sync "$OWN" || cannot_write
}

# -- Orders ----------------------------------------------------------------------------------------------------------

# Its words end up in statements and settings.
is_order() {
    [ $# = 8 ] || return 1
    case $1$8 in *[!0-9a-f]*) return 1 ;; esac
    case $3:$5 in [123]:found | [123]:seal | [123]:lead | [123]:follow) ;; *) return 1 ;; esac
    case $4 in *[!0-9]*) return 1 ;; esac
    case $6$7 in *[!0-9a-f.:,-]*) return 1 ;; esac
}

take_order() {
    set -f && set -- $new_order && set +f
    new_order=''
    [ "${2:-}" = "$disk" ] || return 0
    is_order "$@" || { say "ignoring a malformed order" && return; }
    [ "$1" = "$group" ] || join_group "$1"
    [ "$2" = "$disk" ] && [ "$4" -ge "$epoch" ] || return 0
    [ "$4" = "$epoch" ] || begin_epoch "$4" "$5"
    member=$3 verb=$5 address=$6 ordered_line=$7 password=$8
    slots=$(printf 'raftyard_%.32s_%s_' "$group" "$epoch")
    [ "$address" = - ] || [ "$address" = "$job_address" ] || end_job
}

# The new disk ID keeps orders for the former group from ever applying again.
join_group() {
    end_job
    stop INT
    [ "$group" = - ] || read -r disk </proc/sys/kernel/random/uuid
    group=$1 epoch=0 line=- verb='' trouble='' limits='' needs_copy='' failed_copies=0 failed_starts=0
    remember
    become empty
}

begin_epoch() { # EPOCH VERB
    end_job
    # If the others have moved on, a shutdown checkpoint would only be a record that they lack, and force a copy.
    manner=QUIT
    if [ -n "$is_alone" ] || { [ -n "$lags" ] && [ "$2" != follow ]; }; then manner=INT && checkpoint; fi
    epoch=$1 needs_copy='' next_attempt=0
    remember
    case $state:$is_alone in
        leading:* | serving:* | *:1) stop $manner ;;
        following:*) become busy ;;
    esac
}

# -- The main loop ---------------------------------------------------------------------------------------------------

start() {
    if [ $failed_starts -ge 3 ]; then
        # A copy replaces damaged data.
        [ "$verb" = follow ] && [ -z "$was_repaired" ] ||
            give_up "PostgreSQL does not start; correct what it names above"
        [ "$address" = - ] || copy
    elif [ "$epoch:$verb" = 0:found ]; then
        start_alone "$@"
    elif [ "$epoch:$verb" != 0: ]; then # In epoch 0, only the order says who the founder is.
        start_sealed "$@"
    fi
}

follow() {
    if [ $state = following ]; then
        if [ "$address" = "$source" ] || [ "$address" = - ]; then keep_following "$@"; else attach; fi
    elif [ "$address" = - ] || [ "$ordered_line" = - ]; then
        return
    elif [ $state = sealed ] && [ -z "$needs_copy" ] && can_stream; then
        attach
    else
        copy
    fi
}

step() {
    [ -z "$server" ] || runs "$server" || note_exit "$@"
    [ -z "$new_order" ] || take_order
    [ $state:$verb != empty:found ] || found "$@"
    [ -n "$server" ] || [ $state = empty ] || start "$@"
    if [ $state = busy ] && [ -n "$server" ]; then
        if [ -z "$is_alone" ]; then seal "$@"; else renew_slots && serve; fi
    fi
    case $state:$verb in
        sealed:lead) promote ;;
        leading:*) lead ;;
        serving:*) keep_serving ;;
        empty:follow | sealed:follow | following:*) follow "$@" ;;
    esac
    report
}

shut_down() {
    trap '' TERM INT
    end_job
    stop INT
    exit 0
}

run() {
    trap 'exit 0' TERM INT
    check_image
    check_volume
    read_flags "$@"
    make_event_pipe
    rm -f $RUN/reports.* $RUN/order.*
    exec 3<>$RUN/events

    listener='' may_report='' reported='' new_order='' ticks=0 last_tick='' haste=0
    member='' verb='' address=- ordered_line=- password='' written_password='' slots=''
    state=busy offset=0 streams='' copies='' lags='' trouble='' limits=''
    server='' postmaster='' is_alone='' has_started='' failed_starts=0 was_repaired=''
    session='' sessions=0 question=0 answered='' answer=''
    source='' replayed='' doubts=0 accompanied=0 slots_renewed=0
    job='' job_address='' next_attempt=0 needs_copy='' failed_copies=0

    recall
    while sleep 0.5; do echo tick; done >&3 &
    watch_postmaster >&3 &
    [ ! -d "$OWN/ready" ] || install_copy
    check_data
    [ "$line" != - ] || state=empty
    trap shut_down TERM INT
    end_job
    while :; do
        step "$@"
        [ -n "$new_order" ] || pause
    done
}

case ${1:-}:$# in
    run:1) give_up "the image has no command; set one, such as 'command: postgres'" ;;
    run:*) shift && run "$@" ;;
    talk:1) talk ;;
    *) give_up "usage: postgres.sh run ENTRYPOINT… COMMAND…, or postgres.sh talk" ;;
esac
