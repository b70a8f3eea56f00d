# Talks to Raftyard.

state=busy
listener=''   # The process ID of the newest `talk`.
may_report='' # It has printed the last report.
reported=''   # The last report of this tick.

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
    text="$text${in_touch:+ in_touch=1}${stalled:+ stalled=1}${cramped:+ cramped=1}${strays:+ strays=1}"
    text="$text${starved:+ starved=1}${space:+ space=$space}${error:+ error=$error}${upgrade:+ upgrade=$upgrade}"
    if [ -n "$trouble" ]; then text="$text trouble=$trouble"; else text="$text${limits:+ trouble=limits}"; fi
    [ -n "$may_report" ] && [ "$text" != "$reported" ] || return 0
    tell "$text"
    reported=$text may_report=''
}

become() {
    [ $state = "$1" ] || say "$1 in epoch $epoch"
    state=$1 streams='' starved='' in_touch='' lags='' stalled='' doubts=0 accompanied=$ticks complete=$ticks
    case $1 in busy | stopping | leading) hurry ;; *) haste=0 ;; esac
    report
}
