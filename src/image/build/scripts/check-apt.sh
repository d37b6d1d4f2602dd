# mmdebstrap hook that fails if the image's own apt could not install a package. It asks no server. Follows hook-library.sh.
: "${root:?}" "${inputs:?}"

# debconf makes up a template for an answer, and replaces it when a package brings the question.
[ ! -s "$root$inputs/debconf" ] || awk '
  $1 == "Name:" { name = $2 }
  $0 == "Description: Dummy template" { print "farm-warning: debconf: in the recipe answers " name ", which no package of the image asks" }
' "$root/var/cache/debconf/templates.dat"

# Without the lists of packages this is quick, and without caches it leaves no file. apt looks for a default release
# in those lists.
check() {
  inside apt-get -q -o "Dir::State::Lists=$inputs/no-lists" -o Dir::Cache::pkgcache= -o Dir::Cache::srcpkgcache= \
    -o APT::Default-Release= -o Debug::NoLocking=1 check
}

if [ -x "$root/usr/bin/apt-get" ] && ! output=$(check 2>&1); then
  # apt quotes whole keys here, and names neither file.
  conflict=$(echo "$output" | sed -n 's|^E: Conflicting values set for option \([^ ]*\) regarding source \([^ ]*\)/ .*|\1 \2|p' | head -n 1)
  [ -n "$conflict" ] || step apt '' check
  files=$(inside grep -r -s -l -F "${conflict#*://}" /etc/apt/sources.list /etc/apt/sources.list.d | sort | xargs)
  echo "farm-failed: sources $conflict $files"
  exit 1
fi
step apt '' inside dpkg --audit
