#!/bin/sh
# shellcheck disable=SC2016 # The generated command expands its own variables.
# Writes an ssh command with the cluster's key to $PRIVATE, and prints a PATH that has it.
# restic runs the `ssh` in its PATH. The first value of each setting counts, so the user's own ones win. Naming one key
# disables the usual ones. restic may close the pipe for the errors of ssh before it has read them, so they bypass
# restic through descriptor 3 if that is open.
set -eu
umask 077
ssh=$(command -v ssh) || { echo "ssh is not installed here; install it with: apt install openssh-client" >&2; exit 1; }
own=$PRIVATE/ssh
mkdir -p "$own"
[ ! -d "${USER_SSH:-}" ] || cp -rL "$USER_SSH" "$HOME/.ssh" 2>/dev/null || true
printf %s "$KEY" >"$own/key"
printf %s "$KNOWN_HOSTS" >"$own/known_hosts"
{
    printf 'Include "%s/.ssh/config"\nHost *\n' "$HOME"
    for key in "$own/key" "$HOME"/.ssh/id_ed25519 "$HOME"/.ssh/id_ecdsa "$HOME"/.ssh/id_rsa; do
        [ ! -s "$key" ] || printf 'IdentityFile "%s"\n' "$key"
    done
    printf 'UserKnownHostsFile "%s/known_hosts" "%s/.ssh/known_hosts"\n' "$own" "$HOME"
    printf '%s\n' 'StrictHostKeyChecking accept-new' 'BatchMode yes' 'ServerAliveInterval 30' 'UpdateHostKeys no'
    printf 'Include /etc/ssh/ssh_config\n'
} >"$own/config"
{
    printf '%s\n' '#!/bin/sh' 'if true 2>/dev/null >&3; then exec 2>&3; fi'
    printf 'exec %s -F "$PRIVATE/ssh/config" "$@"\n' "$ssh"
} >"$own/ssh"
chmod u+x "$own/ssh"
echo "$own:$PATH"
