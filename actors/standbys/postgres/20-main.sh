# The main loop.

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
    elif [ $failed_copies = 0 ] && has_lost_tablespace; then
        copy
    elif [ $state = sealed ] && [ -z "$needs_copy" ] && can_stream; then
        attach
    else
        copy
    fi
}

step() {
    if [ -n "$server" ] && ! runs "$server"; then
        if [ -n "$is_measuring" ]; then note_measurement; else note_exit "$@"; fi
    fi
    case $state in serving | following) ! is_shutting_down || stop INT ;; esac
    [ -z "$new_order" ] || take_order
    [ $state:$verb != empty:found ] || found "$@"
    [ -n "$server" ] || [ $state = empty ] || start "$@"
    if [ $state = busy ] && [ -n "$server" ]; then
        if [ -z "$is_alone" ]; then seal "$@"; elif renew_slots; then serve; else repair_roles; fi
    fi
    case $state:$verb in
        empty:rehearse) rehearse "$@" ;;
        empty:import) import_database "$@" ;;
        sealed:lead) promote ;;
        leading:*) lead ;;
        serving:*) keep_serving ;;
        empty:follow | sealed:follow | following:*) follow "$@" ;;
    esac
    [ "$upgrade" = failed ] || review_errors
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
    copy_messages
    recall
    while sleep 0.5; do echo tick; done >&3 &
    watch_postmaster >&3 &
    watch_disk >&3 &
    if [ -d "$OWN/ready" ]; then install_copy; fi
    [ "$line" != - ] || state=empty
    finish_discarding
    check_data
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
    *) give_up "usage: standby.sh run ENTRYPOINT… COMMAND…, or standby.sh talk" ;;
esac
