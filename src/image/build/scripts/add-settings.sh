# mmdebstrap hook that adds the files and debconf answers that steer the recipe's packages. Follows hook-library.sh.
: "${root:?}" "${inputs:?}"
# dpkg would ask what to do with a configuration file that is there before its package. The default is to keep it.
# force-confold would also change what ucf does.
echo force-confdef >>"$root/etc/dpkg/dpkg.cfg.d/00farm-build"
inside tar --extract --unlink-first --warning=no-timestamp --file "$inputs/early-files.tar"
[ -s "$root$inputs/debconf" ] || exit 0
[ -x "$root/usr/bin/debconf-set-selections" ] || step debconf '' apt_get install debconf
step debconf '' inside debconf-set-selections "$inputs/debconf"
