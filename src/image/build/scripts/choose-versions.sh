# mmdebstrap hook that compares what the recipe says about versions with the archives, before anything is downloaded.
# Runs outside the chroot; $1 is the root. $packages and $always are arguments of apt-get install: the recipe's, and
# those of every image. $left_out are names. Each line of $version_pins is FILE|VERSIONS|PACKAGES.
# hook-failure.ts reads the reports.
set -euf
: "${packages=}" "${always=}" "${left_out=}" "${version_pins=}" "${base:?}"
export APT_CONFIG=$MMDEBSTRAP_APT_CONFIG
pins=$1/${pins_path:?}

echo "I: running apt-get update..." >&2
output=$(apt-get update --error-on=any 2>&1) || { echo "$output" >&2; exit 1; }

# Prints the versions of a package, the latest first.
versions_of() { apt-cache madison "$1" 2>/dev/null | awk -v name="$1" '$1 == name && !seen[$3]++ { print $3 }'; }

# is_like WORD PATTERN...
is_like() {
  local word="$1" pattern
  shift
  for pattern; do
    # shellcheck disable=SC2254 # it is a pattern
    case $word in $pattern) return 0 ;; esac
  done
  return 1
}

# latest_like NAME PATTERN... prints the latest version that matches, or fails.
latest_like() {
  local name="$1" version
  shift
  for version in $(versions_of "$name"); do
    if is_like "$version" "$@"; then echo "$version"; return; fi
  done
  return 1
}

# gone NAME VERSION PLACE
gone() {
  echo "farm-failed: version $1 $2 $3 $(versions_of "$1" | xargs)" >&2
  exit 1
}

pin() { printf 'Package: %s\nPin: version %s\nPin-Priority: %s\n\n' "$1" "$2" "${priority:?}" >>"$pins"; }

# apt considers only one version of each dependency, usually the latest. This pins an older one where NAME=VERSION needs it.
pin_dependencies() {
  local architecture=
  case $1 in *:i386) architecture=:i386 ;; esac
  apt-cache show "$1=$2" | sed -n 's/^\(Pre-\)\{0,1\}Depends: //p' | tr , '\n' |
    sed -n 's/^ *\([^ :|]*\)[^ |]* *(\(=\|<=\|<<\) *\([^ )]*\)) *$/\1 \2 \3/p' | while read -r name relation limit; do
    [ -z "$(versions_of "$name$architecture")" ] || name=$name$architecture
    ! grep -q -x -F "Package: $name" "$pins" || continue
    candidate=$(apt-cache policy "$name" | sed -n 's/^ *Candidate: \([0-9]\)/\1/p')
    for version in $candidate $(versions_of "$name"); do
      dpkg --compare-versions "$version" "$relation" "$limit" || continue
      [ "$version" = "$candidate" ] || { pin "$name" "$version"; pin_dependencies "$name" "$version"; }
      break
    done
  done
}

for name in $left_out; do
  if [ -z "$(versions_of "$name")" ]; then
    echo "farm-warning: $name- in the recipe leaves nothing out, since the archives have no such package" >&2
  elif [ "$base" = packages ] && apt-cache show "$name" | grep -q '^Essential: yes'; then
    echo "farm-failed: essential $name" >&2
    exit 1
  fi
done

pinned=
for entry in $packages; do
  case $entry in *=*) ;; *) continue ;; esac
  name=${entry%%=*}
  name=${name%:amd64}
  # apt itself reports a package that it does not know.
  [ -n "$(versions_of "$name")" ] || continue
  version=$(latest_like "$name" "${entry#*=}") || gone "$name" "${entry#*=}" packages
  pin "$name" "$version"
  pinned="$pinned $name=$version"
done
for entry in $pinned; do pin_dependencies "${entry%%=*}" "${entry#*=}"; done

[ -n "$version_pins" ] || exit 0
# If the packages cannot be installed, mmdebstrap says why.
# shellcheck disable=SC2086 # lists of packages
installed=$(apt-get --simulate install $always $packages 2>/dev/null | awk '$1 == "Inst" { print $2 }')
# apt ignores a pin that matches no version. A pattern of names may also cover packages that are numbered differently.
# shellcheck disable=SC2086 # lists of patterns
echo "$version_pins" | while IFS='|' read -r file patterns names; do
  missed=
  for name in $installed; do
    is_like "$name" $names || continue
    if latest_like "$name" $patterns >/dev/null; then continue 2; fi
    missed=${missed:-$name}
  done
  [ -z "$missed" ] || gone "$missed" "${patterns%% *}" "/$file"
done
