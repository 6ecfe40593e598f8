#!/usr/bin/env bash
# Stand-ins for the machines of docs/operation/cluster.md, for manual.sh. They need network, mount and process
# namespaces of their own. Machine N has a network namespace with the addresses 10.0.0.N and fd00::N. Its /etc and
# /var/lib are in ~/N, and its program, its log and the files of its service are in /run/N.
set -Eeuo pipefail

# build_network makes this shell the operator's machine, and puts the stand-ins into the PATH.
build_network() {
  local name
  mount -t tmpfs -o mode=755 tmpfs /run
  ip link add lan up address 52:54:00:00:00:64 type bridge
  ip address add 10.0.0.100/24 dev lan
  ip address add fd00::100/64 dev lan nodad
  mkdir /run/bin ~/dist
  for name in ssh scp dpkg apt systemctl journalctl sync ticketing-check; do
    printf '#!/bin/bash\n. "%s"\nstand_in_%s "$@"\n' "${BASH_SOURCE[0]}" $name >/run/bin/$name
    chmod +x /run/bin/$name
  done
  PATH=~/bin:/run/bin:$PATH
  ln -s ~/bin/ticketing ~/dist/ticketing_0_amd64.deb # The package is just the program.
}

# power_on N... starts empty machines.
power_on() {
  local n
  for n; do
    mkdir -p ~/"$n"/{etc,lib} "/run/$n"
    if [ ! -e "/run/netns/$n" ]; then
      ip netns add "$n"
      ip link add "to$n" master lan type veth peer name eth0 netns "$n"
      ip -n "$n" address add "10.0.0.$n/24" dev eth0
      ip -n "$n" address add "fd00::$n/64" dev eth0 nodad
      ip -n "$n" link set lo up
      ip -n "$n" link set eth0 up
    fi
    ip link set "to$n" up
  done
}

# destroy N... takes machines off the network, and wipes them.
destroy() {
  local n
  for n; do ip link set "to$n" down; done
  end_node KILL "$@"
  for n; do rm -r ~/"${n:?}" "/run/${n:?}"; done
}

# on N COMMAND [SHELL] runs a command line on a machine, by default in sh, and without the operator's variables.
on() {
  # shellcheck disable=SC2016 # The inner shell expands them.
  ip netns exec "$1" env -i "machine=$1" "PATH=/run/$1/bin:/run/bin:/usr/sbin:/usr/bin:/sbin:/bin" "HOME=$HOME" \
    TICKETING_ALLOW_VOLATILE_STATE_DIR=yes \
    sh -c 'cd ~/$machine && mount --bind lib /var/lib && mount --bind etc /etc && exec "$1" -c "$0"' "$2" "${3:-sh}"
}

runs() { [ -e "/run/$1/pid" ] && kill -0 "$(<"/run/$1/pid")" 2>/dev/null; }

# end_node SIGNAL N... returns when the nodes have ended.
end_node() {
  local n
  for n in "${@:2}"; do ! runs "$n" || kill "-$1" "$(<"/run/$n/pid")"; done
  for n in "${@:2}"; do
    while runs "$n"; do sleep 0.05; done
    rm -f "/run/$n/pid"
  done
}

# await_start N returns when the node listens, and fails if it has ended.
await_start() {
  until ss -Hltnp -N "$1" | grep -q "pid=$(<"/run/$1/pid"),"; do
    runs "$1" || return 1
    sleep 0.05
  done
}

# The stand-in for ssh knows the hosts only as the real one does: without a port, and without brackets.
stand_in_ssh() {
  while [ "$1" = -o ]; do shift 2; done
  if [[ ! $1 =~ ^root@(10\.0\.0\.|fd00::)([0-9])$ || ! -d ~/${BASH_REMATCH[2]} ]]; then
    echo "ssh: connect to host ${1#root@} port 22: No route to host" >&2
    exit 255
  fi
  : >"/run/${BASH_REMATCH[2]}/journal"
  echo "$*" >>/run/command-lines
  on "${BASH_REMATCH[2]}" "${*:2}" "$(command -v zsh || echo sh)" # Root's shell need not follow POSIX.
}

stand_in_scp() {
  local target=${!#} host
  [ "$1" != -o ] || shift 2
  host=${target%%:*}
  cp "${@:1:$#-1}" ~/"${host##*.}/${target#*:}"
}

stand_in_dpkg() { echo amd64; }

# The other stand-ins run on the machine $machine.
machine=${machine:-}

stand_in_apt() {
  install -D "${!#}" "/run/$machine/bin/ticketing"
  install -d /etc/ticketing
  install -d -o 65534 -m 700 /var/lib/ticketing
  [ -e /etc/ticketing/token ] || ticketing gen-token | install -m 640 /dev/stdin /etc/ticketing/token
}

# The journal has only what the service has said since the last login.
stand_in_journalctl() { [ "$1" = --sync ] || cat "/run/$machine/journal"; }

# It notes what the files hold at this moment, which is what a power cut would leave of them.
stand_in_sync() { find "$@" -maxdepth 0 -type f -exec cksum {} + >>"/run/$machine/synced"; }

# load_unit FOLDER sets the variables that the unit would, with its folders below that one.
load_unit() {
  export CREDENTIALS_DIRECTORY=$1/ticketing.service RUNTIME_DIRECTORY=$1/runtime
  set -a
  eval "$(tr -d '\r' </etc/ticketing/ticketing.env)"
  set +a
}

# become_service FOLDER [FLAG] runs the server as the unit does: as another user, and with copies of its files.
become_service() {
  rm -rf "$1"
  load_unit "$1"
  install -d -o 65534 "$CREDENTIALS_DIRECTORY" "$RUNTIME_DIRECTORY"
  install -o 65534 -m 400 /etc/ticketing/* "$CREDENTIALS_DIRECTORY"
  exec setpriv --reuid 65534 --regid 65534 --clear-groups ticketing server "${@:2}"
}

stand_in_ticketing-check() { become_service "/run/$machine/check" --check; }

# Nobody starts the service again if it exits.
start_service() {
  become_service "/run/$machine/unit" </dev/null >>"/run/$machine/log" 2>&1 &
  echo $! >"/run/$machine/pid"
  await_start "$machine" || { tail -n 1 "/run/$machine/log" >>"/run/$machine/journal" && return 1; }
}

stand_in_systemctl() {
  case $1 in
  is-active)
    if runs "$machine"; then echo active; elif [ -e "/run/$machine/pid" ]; then echo failed; else echo inactive; fi
    ;;
  enable | start) runs "$machine" || start_service ;;
  stop | disable) end_node TERM "$machine" ;;
  restart) end_node TERM "$machine" && start_service ;;
  reload)
    logged=$(wc -l <"/run/$machine/log")
    load_unit "/run/$machine/unit"
    MAINPID=$(<"/run/$machine/pid") ticketing server --reload 2>>"/run/$machine/journal"
    sleep 0.2 # The server writes its log in the background.
    tail -n "+$((logged + 1))" "/run/$machine/log" >>"/run/$machine/journal"
    ;;
  *) return 1 ;;
  esac
}
