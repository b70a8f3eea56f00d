# Waits for events.
# All that the driver waits for is a line in one pipe, so it reacts at once and costs little while it is idle.
# Events only set variables. Orders take effect between two steps of the main loop.

ticks=0
last_tick='' # The machine's uptime at that tick.
haste=0      # How many more pauses are short.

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
        disk) note_disk "$sender" "$detail" ;;
        space) space=$sender ;;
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
