# mmdebstrap hook that makes the server's apt read $settings last. That path is relative to the root, which is $1.
set -eu
printf 'Dir::Etc::main "%s";\n' "$1/${settings:?}" >>"$MMDEBSTRAP_APT_CONFIG"
