# Takes orders.

new_order=''                                           # One that has yet to take effect.
member='' verb='' address=- ordered_line=- password='' # The words of the one that is in effect.

# Its words end up in statements and settings.
is_order() {
    [ $# = 8 ] || return 1
    case $1$8 in *[!0-9a-f]*) return 1 ;; esac
    case $3 in [123]) ;; *) return 1 ;; esac
    case $5 in found | seal | lead | follow | rebuild | share | export | rehearse | import) ;; *) return 1 ;; esac
    case $4 in *[!0-9]*) return 1 ;; esac
    case $6$7 in *[!0-9a-f.:,-]*) return 1 ;; esac
}

take_order() {
    set -f && set -- $new_order && set +f
    new_order=''
    [ "${2:-}" = "$disk" ] || return 0
    is_order "$@" || { say "ignoring a malformed order" && return; }
    if [ "$5" = rebuild ]; then
        # A member that has heard of a later epoch may have been elected since.
        if [ "$1" = "$group" ] && [ "$4" -ge "$epoch" ]; then discard_data; fi
        return
    fi
    [ "$1" = "$group" ] || join_group "$1"
    [ "$2" = "$disk" ] && [ "$4" -ge "$epoch" ] || return 0
    [ "$4" = "$epoch" ] || begin_epoch "$4" "$5"
    member=$3 verb=$5 address=$6 ordered_line=$7 password=$8
    case $verb in share | export) sharing=$verb verb=lead ;; *) sharing='' ;; esac
    slots=$(printf 'raftyard_%.32s_%s_' "$group" "$epoch")
    [ "$address" = - ] || [ "$address" = "$job_address" ] || end_job
}

# The new disk ID keeps orders for the former group from ever applying again.
join_group() {
    end_job
    stop INT
    [ "$group" = - ] || read -r disk </proc/sys/kernel/random/uuid
    begin_empty "$1"
    remember
    become empty
}

begin_empty() { group=$1 epoch=0 line=- verb='' trouble='' limits='' needs_copy='' failed_copies=0 failed_starts=0; }

# To the group, this is a lost disk. It works on a full one, and continues after a crash.
# Without a line, the files in the volume may be those of another database.
discard_data() {
    end_job
    stop QUIT
    if [ "$line" = - ]; then
        rm -f "$OWN/member"
    else
        say "deleting this member's data, to copy it again"
        mv "$OWN/member" "$OWN/discarded" && sync "$OWN" || cannot_write
    fi
    begin_empty -
    recall
    become empty
    finish_discarding
}

finish_discarding() {
    if [ -e "$OWN/discarded" ]; then
        delete_data
        rm "$OWN/discarded" && sync "$OWN" || cannot_write
    fi
}

begin_epoch() { # EPOCH VERB
    end_job
    # If the others have moved on, a shutdown checkpoint would only be a record that they lack, and force a copy.
    manner=QUIT
    if [ -n "$is_alone" ] || { [ -n "$lags" ] && [ -z "$stalled" ] && [ "$2" != follow ]; }; then
        manner=INT
        checkpoint
    fi
    epoch=$1 needs_copy='' next_attempt=0
    remember
    case $state:$is_alone in
        leading:* | serving:* | *:1) stop $manner ;;
        following:*) become busy ;;
    esac
}
