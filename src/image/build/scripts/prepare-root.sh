# mmdebstrap hook that lets the recipe's $packages build drivers for the image's kernel. Follows hook-library.sh.
# finish-root.sh removes what only the build needs.
: "${root:?}" "${inputs:?}" "${release:?}" "${packages=}"
echo "$release" >"$root$inputs/tools/release"
# apt gives the packages' scripts a PATH of its own, which starts with /usr/sbin.
printf '#!/bin/sh\nexec %s/tools/uname "$@"\n' "$inputs" >"$root/usr/sbin/uname"
chmod 0755 "$root/usr/sbin/uname" "$root${inputs%/*}" "$root$inputs" "$root$inputs/tools"

# DKMS would generate a key for module signatures, which anybody could then download with the image.
mkdir -p "$root/etc/dkms/framework.conf.d"
printf '%s\n' mok_signing_key=/run/mok/mok.key mok_certificate=/run/mok/mok.pub \
  >"$root/etc/dkms/framework.conf.d/00-farm.conf"

# If the packages cannot be installed, mmdebstrap says why in its next step.
set -f
# shellcheck disable=SC2086 # a list of packages
apt_get --simulate install $packages 2>&1 | grep -q '^Inst dkms ' || exit 0
install_headers
# When a package fails, mmdebstrap deletes the root, and with it the compiler's log.
echo "DPkg::Post-Invoke { \"sh $inputs/dkms-errors\"; };" >>"$root/${settings:?}"
