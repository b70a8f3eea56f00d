#!/bin/sh
# Has the Redis of this container write what it holds to its disk: save_redis.sh PORT. Fails unless it has done so.
# $RAFTYARD_PASSWORD is the password in its command, which may name a variable.
port=$1
cli=$(command -v redis-cli || command -v valkey-cli || command -v keydb-cli) || exit 1
case $RAFTYARD_PASSWORD in
    '$'*) named=$(env | sed -n "s/^$(printf %s "$RAFTYARD_PASSWORD" | tr -cd 'A-Za-z0-9_')=//p") ;;
    *) named= ;;
esac

ask() {
    "$cli" -p "$port" "$@" 2>/dev/null
}

reports() {
    ask INFO persistence | grep -q "^$1"
}

await_saving() {
    while reports rdb_bgsave_in_progress:1; do
        sleep 0.1 || sleep 1
    done
}

for password in "$RAFTYARD_PASSWORD" "$named" "${REDIS_PASSWORD:-}" "${VALKEY_PASSWORD:-}"; do
    reports loading: && break
    export REDISCLI_AUTH="$password"
done
reports aof_enabled:1 && exit 0
# A save that is under way lacks the latest writes. Unlike SAVE, BGSAVE keeps no client waiting.
await_saving
ask BGSAVE | grep -q 'Background saving' || exit 1
await_saving
reports rdb_last_bgsave_status:ok
