#!/usr/bin/env bash
# Stand-ins for the machines of docs/operation/cluster.md, for manual_linux_test.go. It runs in a network namespace of
# its own. Machine 10.0.0.N is the folder ~/N, with etc/ and state/ in it, and its service is a plain process.
# shellcheck disable=SC2030,SC2031 # ssh sets machine for the functions that it calls
set -Eeuo pipefail
trap 'echo "FAILED: $BASH_COMMAND" >&2; tail -n 15 ~/*/log >&2' ERR

for n in 1 2 3 4 5 9; do ip address add "10.0.0.$n/32" dev lo; done
mkdir dist && touch dist/ticketing_0_any.deb

dpkg() { echo any; }
apt() { mkdir -p ~/"$machine"/etc; }

scp() {
  local target=${!#} host
  [ "$1" != -o ] || shift 2
  host=${target%%:*}
  [[ $target != */etc/ticketing/ ]] || cp "${@:1:$#-1}" ~/"${host##*.}"/etc/
}

ssh() (
  machine=${1##*.} command=${*:2}
  command=${command//\/var\/lib\/ticketing/~/$machine/state}
  eval "${command//\/etc\/ticketing/~/$machine/etc}"
)

systemctl() {
  case $1 in
  enable | start) runs "$machine" || start_node "$machine" ;;
  stop | disable) end_node TERM "$machine" ;;
  restart) end_node TERM "$machine" && start_node "$machine" ;;
  reload) sleep 2.5 ;; # Without systemd, a node reads its files every 2 s.
  *) return 1 ;;
  esac
}

ticketing-check() { (become_server "$machine" --check); }

runs() { [ -e ~/"$1"/pid ] && kill -0 "$(<~/"$1"/pid)" 2>/dev/null; }

# become_server runs the server with nothing but its machine's variables. All machines share one network here, so it
# is told its seat.
become_server() { # N [FLAG]
  local seat
  sed "s,/etc/ticketing,$HOME/$1/etc,; s,/var/lib/ticketing,$HOME/$1/state," ~/"$1"/etc/ticketing.env >~/"$1"/env
  seat=$(sed -n 's/^TICKETING_NODES=//p' ~/"$1"/env | tr , '\n' | awk "/^10.0.0.$1/ { print NR }")
  exec env -i "PATH=$PATH" TICKETING_ALLOW_VOLATILE_STATE_DIR=yes "TICKETING_SEAT=$seat" \
    sh -ac ". $HOME/$1/env; exec ticketing server ${2:-}"
}

# Nobody starts a node again if it exits.
start_node() (
  become_server "$1" >>~/"$1"/log 2>&1 &
  echo $! >~/"$1"/pid
)

# end_node SIGNAL N... returns when the nodes have ended.
end_node() {
  local n
  for n in "${@:2}"; do kill "-$1" "$(<~/"$n"/pid)"; done
  for n in "${@:2}"; do timeout 1m sh -c "while kill -0 $(<~/"$n"/pid) 2>/dev/null; do sleep 0.05; done"; done
}

# write_seat_folders puts ~/cluster aside, until expect_converted, and writes one of the older form in its place.
write_seat_folders() {
  mv ~/cluster ~/aside
  env -i "$(type -P ticketing)" cluster init ~/cluster 10.0.0.1 10.0.0.2 10.0.0.3
  seat_secret=$(<~/cluster/seat-1/cluster-secret)
}

expect_converted() {
  [[ ! -e ~/cluster/seat-1 && $(<~/cluster/node/cluster-secret) == "$seat_secret" ]]
  rm -r ~/cluster
  mv ~/aside ~/cluster
}

# expect_waiting FOLDER checks that all seats in that folder wait when they are empty.
expect_waiting() { [[ $(cat ~/"$1"/seat-*/ticketing.env | grep -cx TICKETING_WHEN_EMPTY=wait) == 3 ]]; }

expect_voters() { [[ $(ticketing cluster status | grep -cw voter) == "$1" ]]; }

# expect_longest_lease SECONDS checks that the cluster grants such a lease, and refuses a longer one as invalid.
expect_longest_lease() {
  local status=0
  ticketing lock --wait 1m --lease "$1s" longest -- true
  ticketing lock --wait 1m --lease "$(($1 + 1))s" longest -- true || status=$?
  ((status == 64))
}

# expect_wiped N... checks that these machines run no node, and have an empty state directory.
expect_wiped() {
  local n
  for n in "$@"; do
    if runs "$n" || [ -n "$(ls ~/"$n"/state)" ]; then return 1; fi
  done
}

await_whole() {
  timeout 1m sh -c 'until ticketing status && ticketing cluster can-stop --seat 1 --ask; do sleep 0.2; done' >/dev/null
}

# cut_power ends all three nodes at once, destroys the machines that it is given, and starts the others again.
cut_power() {
  local n
  await_whole
  end_node KILL 1 2 3
  for n in "$@"; do rm -r ~/"${n:?}"; done
  for n in 1 2 3; do [ ! -d ~/$n ] || start_node $n; done
}

lose_machine() {
  await_whole
  end_node KILL "$1"
  rm -r ~/"${1:?}"
}

# expect_larger_token takes a lock, whose fencing token must be larger than the one before.
expect_larger_token() {
  local before=${token:-0}
  token=$(ticketing lock --wait 1m ledger -- printenv TICKETING_LOCK_TOKEN)
  ((token > before))
}

log_in_with() { TICKETING_TOKEN_FILE='' TICKETING_TOKEN=$1 ticketing lock --wait 1m login -- true; }

# expect_retired SECRET checks that the cluster refuses a client secret, and that no folder or machine still has it.
expect_retired() {
  local status=0
  log_in_with "$1" || status=$?
  ((status == 77))
  if grep -lF -e "$1" ~/cluster/*/token ~/*/etc/token; then return 1; fi
}
