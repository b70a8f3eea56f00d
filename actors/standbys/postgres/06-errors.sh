# Remembers PostgreSQL's last error, for as long as the member neither serves nor streams.

error=''     # As one word, with ~ for spaces.
error_read=0 # When the messages were last searched.

# These are about clients, or follow from what the driver does.
HARMLESS='the database system is|pg_hba.conf rejects|terminating (connection|walreceiver|background)|to client lost'

copy_messages() {
    rm -f $RUN/stderr $RUN/messages
    mkfifo -m 600 $RUN/stderr && exec 5<>$RUN/stderr
    (umask 077 && : >$RUN/messages)
    tee -a $RUN/messages <&5 >&2 3>&- &
}

set_error() { error=$(printf %.300s "$1" | tr -s ' ' '~' | tr -c '!-[]-~' '?'); }

print_messages() (
    tail -n 200 $RUN/messages
    # With logging_collector, they are in a file.
    cd "$PGDATA" && read -r _ file <current_logfiles && tail -n 200 "$file"
) 2>/dev/null

read_error() {
    message=$(
        print_messages | LC_ALL=C grep -aoE '(FATAL|PANIC|pg_basebackup: error|psql: error): .*' |
            LC_ALL=C grep -avE "$HARMLESS" | tail -n 1
    )
    [ -z "$message" ] || set_error "$message"
}

review_errors() {
    if [ $state = serving ] || [ -n "$streams" ]; then
        error='' error_read=$ticks
    elif has_passed 2 $error_read; then
        error_read=$ticks
        read_error
    else
        return
    fi
    if [ -s $RUN/messages ]; then : >$RUN/messages; fi
}
