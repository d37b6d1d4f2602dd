# mmdebstrap hook that writes $sources, which names the repository of the recipe's .deb files in $directory. Both paths
# are relative to the root, which is $1.
set -eu
address=$(printf %s "$1/${directory:?}" | sed 's/%/%25/g; s/ /%20/g')
printf 'Types: deb\nURIs: copy:%s\nSuites: ./\nTrusted: yes\n' "$address" >"$1/${sources:?}"
