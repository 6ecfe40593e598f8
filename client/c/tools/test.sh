# shellcheck shell=bash disable=SC2154 # client/test sources this file, and sets the variables.

# An ignored outcome is a warning in C and in C++, and a cast to void silences it.
c_warns_of_ignored_results() {
  local compiler program='#include "ticketing.h"
    void work(ticketing_lock *lock) { CAST ticketing_wait(lock); }'
  for compiler in 'cc -std=c11 -x c' 'c++ -std=c++11 -x c++'; do
    $compiler -Ic -DCAST= -fsyntax-only - <<<"$program" 2>&1 | grep 'warning: ignoring return value'
    $compiler -Ic -DCAST='(void)' -Wall -Wextra -Wpedantic -Werror -fsyntax-only - <<<"$program"
  done
}

# The builds that have only the pipe, and need no OpenSSL.
c_without_openssl() {
  local copy=$scratch/c-copied
  c/tools/amalgamate | cmp - c/ticketing.c || {
    echo "client/c/ticketing.c is out of date: run tools/amalgamate >ticketing.c in client/c" >&2
    return 1
  }
  mkdir "$copy"
  cp c/ticketing.{c,h} "$copy"
  readme c c | sed 's/TICKETING_NATIVE/TICKETING_AUTO/; /^}/q' >"$copy/first.c"
  (cd "$copy" && cc first.c ticketing.c -pthread -o first)
  TICKETING_TRANSPORT=native timeout 60 "$copy/first" 2>"$copy/errors" | grep '^holding'
  grep 'TICKETING_TRANSPORT=native is ignored' "$copy/errors"
  TICKETING_TRANSPORT=pipe "$copy/first" 2>&1 >/dev/null | diff /dev/null -
  TICKETING_TRANSPORT=native TICKETING_BINARY='' PATH=/dev/null "$copy/first" | grep 'has no native transport'
  readme c cpp | sed s/TICKETING_NATIVE/TICKETING_AUTO/ >"$scratch/first.cpp"
  c++ -Wall -Wextra -Wpedantic -Werror -Ic -o "$scratch/first" "$scratch/first.cpp" "$copy/ticketing.c" -pthread
  timeout 60 "$scratch/first" | grep '^holding'

  if getconf GNU_LIBC_VERSION >/dev/null 2>&1; then # Other C libraries may never unload a library.
    cc -fPIC -c -o "$scratch/plugin.o" c/ticketing.c
    c++ -O2 -fPIC -shared -DPLUGIN -o "$scratch/plugin.so" c/tests/test_plugin.cpp "$scratch/plugin.o" -pthread
    c++ -o "$scratch/plugin-host" c/tests/test_plugin.cpp -pthread -ldl
    for how in plain late apart; do
      "$scratch/plugin-host" "$scratch/plugin.so" "$how"
    done
  fi

  c_warns_of_ignored_results

  if have musl-gcc; then
    musl-gcc -std=c11 -Wall -Wextra -Werror -c -o "$scratch/musl.o" c/ticketing.c
    musl-gcc -std=c11 -Wall -Wextra -Werror -static -pthread -o "$scratch/musl" c/test.c "$scratch/musl.o"
    musl-gcc -std=c11 -Wall -Wextra -Werror -static -pthread -o "$scratch/musl-inside" c/tests/test_inside.c \
      "$scratch/musl.o" -Wl,--wrap=recv,--wrap=getpid
    (cd c && "$scratch/musl" && TICKETING_TRANSPORT=pipe "$scratch/musl-inside")
  fi
  make -s -C c CFLAGS='-Wall -Wextra -Werror' CXXFLAGS='-Wall -Wextra -Werror' test example
  example c/example
  make -s -C c clean
}

# c_build FOLDER SANITIZERS PROGRAM... builds programs from tests/ with the native transport.
c_build() {
  local out=$scratch/$1 sanitizers=$2
  shift 2
  make -s -C c -f tests/Makefile OUT="$out" SANITIZE="$sanitizers" "${@/#/$out/}"
}

# c_run FOLDER PROGRAM TRANSPORT... runs a program on each transport. Most of its time is waiting, so they run together.
c_run() {
  local transport pid pids=()
  echo "$2 under the $1 sanitizer: ${*:3}"
  for transport in "${@:3}"; do
    (cd c && TICKETING_TRANSPORT=$transport "$scratch/$1/$2") &
    pids+=($!)
  done
  for pid in "${pids[@]}"; do wait "$pid"; done
}

c_under_sanitizer() { # FOLDER SANITIZERS TRANSPORT...
  c_build "$1" "$2" test_{behaviour,once,inside,cluster}
  c_run "$1" test_behaviour "${@:3}" memory
  c_run "$1" test_once "${@:3}" memory
  c_run "$1" test_inside "${@:3}"
  python3 c/tests/cluster.py "$scratch/$1/cluster" "$scratch/$1/test_cluster"
}

c_examples() {
  local transport program
  readme c c | sed '1,/^}/d' >"$scratch/readme.c"
  for program in tests/test_readme test_example example; do
    cc -std=c11 -Wall -Wextra -Werror -pthread -fsanitize=address,undefined -I"$scratch" -o "$scratch/${program#*/}" \
      "c/$program.c" "$scratch/address/client.o" -lssl -lcrypto
  done
  TICKETING_TRANSPORT=native "$scratch/test_readme"
  TICKETING_TRANSPORT=native example "$scratch/example"
  for transport in native pipe; do
    TICKETING_TRANSPORT=$transport "$scratch/test_example"
  done
}

c_fuzz() {
  local runs=20000
  have clang || return 0
  [ -z "${LONG:-}" ] || runs=200000
  CC=clang c_build fuzzer fuzzer,address,undefined fuzz
  "$scratch/fuzzer/fuzz" -runs=$runs -max_len=600 -len_control=0 -timeout=60 -dict=c/tests/fuzz.dict \
    -artifact_prefix="$scratch/" -verbosity=0 2>"$scratch/fuzz.log" || {
    cat "$scratch/fuzz.log" >&2
    return 1
  }
  echo "fuzzed with $runs inputs"
}

have_openssl() {
  cc -o "$scratch/probe" c/install/probe.c -lssl -lcrypto 2>/dev/null && return
  missing+=("c: the native transport needs the headers of OpenSSL (libssl-dev)")
  return 1
}

c() {
  have cc c++ make || return 0
  c_without_openssl
  have python3 || return 0
  have_openssl || return 0

  c_under_sanitizer address address,undefined native pipe
  c_build address address,undefined test_{broker,vectors,certificates,allocations}
  c_run address test_allocations memory pipe native
  mkdir "$scratch/c-vectors"
  python3 c/tests/vectors.py "$scratch/c-vectors"
  (cd "$scratch/c-vectors" && ../address/test_broker && ../address/test_vectors && ../address/test_certificates)
  c_examples
  TSAN_OPTIONS='halt_on_error=1 atexit_sleep_ms=0' c_under_sanitizer thread thread native ${LONG:+pipe}
  c_fuzz
}
