#!/bin/bash
# Usage: liveness.sh PORT [PID]. A liveness probe that fails only for a hang, and not for a process that waits for its disk or a processor
# (docs/internals/adr/0068-a-hang-becomes-a-crash.md). By default, the process is the first child of the container's init.
port=$1
pid=$2
[ -n "$pid" ] || read -r pid _ </proc/1/task/1/children

# In the kernel's ticks of 10 ms.
second=100
limit=$((5 * second))
# write, pwrite64, fsync and fdatasync. With FUSE, their sleep is an ordinary one.
writing=' 1 18 74 75 '
[ "$HOSTTYPE" != aarch64 ] || writing=' 64 68 82 83 '

# Sets `states`, a letter for each thread, and `ticks`, the CPU time. See proc_pid_stat(5).
sample() {
  local thread stat fields call
  states=
  ticks=0
  for thread in "/proc/$pid/task/"*; do
    read -r stat <"$thread/stat" || continue
    fields=(${stat##*) })
    states+=${fields[0]}
    ticks=$((ticks + fields[11] + fields[12]))
    read -r call _ <"$thread/syscall" && [[ $writing == *" $call "* ]] && states+=D
  done 2>/dev/null
}

# Any end of the request shows life: a TLS listener closes the connection. It runs in the background, because a full backlog blocks the connect.
exec 4< <(
  exec 2>/dev/null
  exec 3<>"/dev/tcp/127.0.0.1/$port" && printf 'GET / HTTP/1.0\r\n\r\n' >&3 && read -r _ <&3
)
request=$!
trap 'kill $request 2>/dev/null' EXIT

# Seconds are counted, not read from a clock, so a freeze of the host is only one.
silent=0
sample
for _ in {1..60}; do
  read -r -t 1 -u 4
  (($? > 128)) || exit 0
  before=$ticks
  sample
  case $states in
    *T*) counted=$second ;;
    *D*) counted=0 ;;
    *R*) counted=$((ticks - before)) ;;
    *) counted=$second ;;
  esac
  silent=$((silent + (counted < second ? counted : second)))
  if ((silent >= limit)); then
    echo "process $pid does not respond on port $port, and waits for neither a disk nor a processor"
    exit 1
  fi
done
