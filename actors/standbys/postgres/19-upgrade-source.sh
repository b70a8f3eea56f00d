# Lets the members of a new major version read this primary, as the driver's superuser.
#
#   share    lead, and admit them
#   export   lead, and admit only them. This begins with a new epoch, so no session of a client is left.

sharing=''          # One of these, if it is ordered.
admitted_sharing='' # The one for which the rules were last written.
upgrade=''          # For the report: the one that is in effect. In a new member: working, ready or failed.

print_sharing_rules() {
    admitted_sharing=$sharing
    [ -z "$sharing" ] || echo "host all $DRIVER all scram-sha-256"
    [ "$sharing" != export ] || printf '%s\n' "host all all all reject" "local all all reject"
}

print_driver_password() { if [ -n "$sharing" ]; then echo "'$password'"; else echo null; fi; }

apply_sharing() {
    [ "$upgrade" != "$sharing" ] || [ "$admitted_sharing" != "$sharing" ] || return 0
    create_roles && admit clients && signal HUP && upgrade=$sharing
}
