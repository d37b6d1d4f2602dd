// Wraps criu for fault injection. On each node, the wrapper performs the action in /run/fault once, then runs the real
// criu.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';

/**
 * Stops process $2 once its log $1 shows that CRIU is about to inject system calls. Killing CRIU at that point kills
 * the job. It waits with inotify, since polling at real-time priority would leave a slow machine no time for CRIU.
 */
const stopAtWork = /* perl */ `my ($path, $criu) = @ARGV;
open my $changes, "<&=", syscall(253) or die "inotify_init: $!";
syscall(254, fileno $changes, $path, 2) >= 0 or die "inotify_add_watch: $!";
open my $log, "<", $path or die "$path: $!";
my $text = "";
while (kill 0, $criu) {
  $text = substr $text, -20;
  1 while sysread $log, $text, 65536, length $text;
  if ($text =~ /Parasite syscall_ip/) {
    select undef, undef, undef, 0.003;
    exit !kill STOP => $criu;
  }
  vec(my $ready = "", fileno $changes, 1) = 1;
  sysread $changes, my $events, 4096 if select $ready, undef, undef, 1;
}
exit 1`;

/**
 * Reads `KIND ACTION` from /run/fault and removes the file; /run/criu-version fakes the version. `wait` prints to the
 * console and pauses for the test. `slow`: the agent is killed while CRIU holds the job, and CRIU continues 45 s later.
 */
const script = /* sh */ `#!/bin/sh
stopAtWork='${stopAtWork}'
if [ "$1" = --version ] && [ -e /run/criu-version ]; then
  echo "Version: $(cat /run/criu-version)"
  exit 0
fi
if [ -e /run/fault ] && read -r kind action < /run/fault && [ "$kind" = "$1" ]; then
  rm /run/fault
  case $action in
  fail)
    while [ "$#" -gt 0 ]; do [ "$1" != -D ] || directory=$2; shift; done
    echo '(00.001) Error (criu/test.c:1): it breaks here' > "$directory/criu.log"
    exit 1 ;;
  kill) systemctl kill -s KILL --kill-whom=main farm-agent ;;
  late) (sleep 1; exec systemctl kill -s KILL --kill-whom=main farm-agent) & sleep 0.8 ;;
  slow)
    directory=$(previous=; for word in "$@"; do [ "$previous" != -D ] || echo "$word"; previous=$word; done)
    : > "$directory/criu.log"
    /usr/sbin/criu.real "$@" -v4 & criu=$!
    chrt -f 50 perl -e "$stopAtWork" "$directory/criu.log" $criu || echo "$kind $action" > /run/fault
    systemctl kill -s KILL --kill-whom=main farm-agent
    sleep 45
    kill -CONT $criu
    wait $criu
    exit ;;
  wait) echo "criu waits: $kind" > /dev/ttyS0; sleep 6 ;;
  esac
fi
exec /usr/sbin/criu.real "$@"
`;

const real = fileURLToPath(new URL('../../.farm/images/debian-13/current/root/usr/sbin/criu', import.meta.url));

/** Returns the files for `startThreeNodes`; the image has to be built already. */
export function breakingCriu(): Readonly<Record<string, string | Buffer>> {
  return { [join('usr', 'sbin', 'criu')]: script, [join('usr', 'sbin', 'criu.real')]: readFileSync(real) };
}
