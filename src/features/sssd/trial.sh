# Starts SSSD as its unit would, and waits until it answers. It cannot reach the directory, so it starts offline.
# Argument: the user that the unit names.
has sssd || fails 'the root has no sssd'

# The cache is as empty and as closed as the tmpfs of var-lib-sss-db.mount.
rm -f /var/lib/sss/db/* /var/lib/sss/pipes/nss /var/lib/sss/pipes/pam
chown 0:0 /var/lib/sss/db
chmod 0700 /var/lib/sss/db
mkdir -p /run/sssd

start sssd --version
chroot --userspec="$1" / sssd --interactive --logger=stderr --debug-level=1 >/tmp/sssd.log 2>&1 &
sssd=$!
await_file $sssd /var/lib/sss/pipes/nss && await_file $sssd /var/lib/sss/pipes/pam && works
kill -0 $sssd 2>/dev/null && fails 'SSSD does not start its services nss and pam'

# The first message is the cause. Its text follows the time, the function and the level.
while IFS= read -r line; do
  case $line in *'(0x00'[12]'0): '*) fails "SSSD does not start: ${line#*0): }" ;; esac
done </tmp/sssd.log
fails "SSSD does not start: $(last_line </tmp/sssd.log)"
