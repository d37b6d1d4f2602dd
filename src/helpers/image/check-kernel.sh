# mmdebstrap hook that fails early if the package $kernel does not exist, and lists those that do after $marker.
export APT_CONFIG=$MMDEBSTRAP_APT_CONFIG
: "${kernel:?}"
apt-cache show --no-all-versions "$kernel" 2>/dev/null | grep -q ^Package: && exit 0
echo "${marker:?} $(apt-cache pkgnames linux-image- | tr '\n' ' ')" >&2
exit 1
