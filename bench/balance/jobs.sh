# Starts COUNT jobs at once on a node, and notes when all of them are over.
#   sh jobs.sh begin COUNT ROUNDS [WORD BEFORE THE PROGRAM...]
#   sh jobs.sh stop
here=${0%/*}
place=/run/bench-balance

uptime() { read -r seconds _ < /proc/uptime && echo "$seconds"; }

case $1 in
begin)
  count=$2 rounds=$3
  shift 3
  rm -rf "$place" && mkdir "$place" "$place/said" && echo $$ > "$place/pids" || exit
  began=$(uptime) number=0 pids=
  while [ "$number" -lt "$count" ]; do
    number=$((number + 1))
    "$@" perl "$here/job.pl" work "$number" "$rounds" < /dev/null > "$place/said/$number" 2>&1 &
    pids="$pids $!"
    echo $! >> "$place/pids"
  done
  failed=0
  for pid in $pids; do wait "$pid" || failed=$((failed + 1)); done
  echo "$began $(uptime) $failed" > "$place/over.new"
  mv "$place/pids" "$place/were" && mv "$place/over.new" "$place/over"
  ;;
stop)
  # The first pid is the shell that started the others. SIGKILL to a deputy kills its program, on whatever node that runs.
  [ ! -e "$place/pids" ] || for pid in $(cat "$place/pids"); do kill -KILL "$pid" 2> /dev/null; done
  for _ in 1 2 3 4 5 6 7 8 9 10; do
    [ "$(ls /hpc/jobs)" ] || break
    sleep 2
  done
  rm -rf "$place"
  ;;
esac
