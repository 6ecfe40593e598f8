# shellcheck shell=bash disable=SC2154 # client/test sources this file, and sets the variables.

# An ignored outcome is a warning in C and in C++, and a cast to void silences it.
c_warns_of_ignored_results() {
  local compiler program='#include "ticketing.h"
    void work(ticketing_lock *lock) { CAST ticketing_wait(lock); }'
  for compiler in 'cc -x c -std=c'{11,23} 'c++ -x c++ -std=c++'{11,23}; do
    $compiler -Ic -DCAST= -fsyntax-only - <<<"$program" 2>&1 | grep 'warning: ignoring return value'
    $compiler -Ic -DCAST='(void)' -Wall -Wextra -Wpedantic -Werror -fsyntax-only - <<<"$program"
  done
}

# A program may use the headers in an older standard than that of the library.
c_headers_work_in_older_standards() {
  cc -std=c11 -Wall -Wextra -Wpedantic -Werror -fsyntax-only c/example.c
  c++ -std=c++11 -Wall -Wextra -Wpedantic -Werror -fsyntax-only c/test.cpp
}

# What the Makefile builds: the static library in a C++ program, in a plugin, and in the example.
c_with_make() {
  local build=$scratch/c-build warnings='-Wall -Wextra -Werror' how
  make -s -C c BUILD="$build" CFLAGS="$warnings" CXXFLAGS="$warnings" test example
  example c/example
  rm c/example
  readme c cpp >"$scratch/first.cpp"
  c++ -Wall -Wextra -Wpedantic -Werror -Ic -o "$scratch/first" "$scratch/first.cpp" "$build/libticketing.a" \
    -lssl -lcrypto -pthread
  TICKETING_TOKN=x timeout 60 "$scratch/first" 2>"$scratch/errors" | grep '^holding'
  grep 'unknown variables are ignored: TICKETING_TOKN' "$scratch/errors"
  c++ -std=c++23 -Wall -Wextra -Werror -o "$scratch/cut-off" c/tests/test_cut_off.cpp "$build/libticketing.a" \
    -lssl -lcrypto -pthread
  "$scratch/cut-off"

  if getconf GNU_LIBC_VERSION >/dev/null 2>&1; then # Other C libraries may never unload a library.
    c++ -O2 -fPIC -shared -DPLUGIN -o "$scratch/plugin.so" c/tests/test_plugin.cpp "$build/libticketing.a" \
      -lssl -lcrypto -pthread
    c++ -o "$scratch/plugin-host" c/tests/test_plugin.cpp -pthread -ldl
    for how in plain late apart; do
      "$scratch/plugin-host" "$scratch/plugin.so" "$how"
    done
  fi
}

# The system's OpenSSL is built for glibc. So the library is compiled with its headers, but cannot be linked.
# Without REALGCC, musl-gcc runs the GCC of the distribution, which may not know C23.
c_compiles_with_musl() {
  have musl-gcc || return 0
  REALGCC=gcc musl-gcc -std=c23 -Wall -Wextra -Werror -fsyntax-only c/src/library.c \
    -idirafter /usr/include -idirafter "/usr/include/$(cc -print-multiarch)"
}

# c_build FOLDER SANITIZERS PROGRAM... builds programs from tests/.
c_build() {
  local out=$scratch/$1 sanitizers=$2
  shift 2
  make -s -C c -f tests/Makefile OUT="$out" SANITIZE="$sanitizers" "${@/#/$out/}"
}

# c_run FOLDER PROGRAM runs a program on the server and on the stand-in. It mostly waits, so both run together.
c_run() {
  local in_memory
  echo "$2 under the $1 sanitizer"
  TEST_IN_MEMORY=1 "$scratch/$1/$2" &
  in_memory=$!
  "$scratch/$1/$2"
  wait "$in_memory"
}

c_under_sanitizer() { # FOLDER SANITIZERS
  c_build "$1" "$2" test_{behaviour,once,inside,cluster}
  c_run "$1" test_behaviour
  c_run "$1" test_once
  "$scratch/$1/test_inside"
  python3 c/tests/cluster.py "$scratch/$1/cluster" "$scratch/$1/test_cluster"
}

c_examples() {
  local program
  readme c c | sed '1,/^}/d' >"$scratch/readme.c"
  for program in tests/test_readme test_example example; do
    cc -std=c23 -Wall -Wextra -Werror -pthread -fsanitize=address,undefined -I"$scratch" -o "$scratch/${program#*/}" \
      "c/$program.c" "$scratch/address/client.o" -lssl -lcrypto
  done
  "$scratch/test_readme"
  example "$scratch/example"
  "$scratch/test_example"
}

c_fuzz() {
  local runs=20000
  have clang-22 || return 0
  [ -z "${LONG:-}" ] || runs=200000
  CC=clang-22 c_build fuzzer fuzzer,address,undefined fuzz
  "$scratch/fuzzer/fuzz" -runs=$runs -max_len=600 -len_control=0 -timeout=60 -dict=c/tests/fuzz.dict \
    -artifact_prefix="$scratch/" -verbosity=0 2>"$scratch/fuzz.log" || {
    cat "$scratch/fuzz.log" >&2
    return 1
  }
  echo "fuzzed with $runs inputs"
}

have_openssl() {
  cc -E - <<<'#include <openssl/ssl.h>' >/dev/null 2>&1 && return
  missing+=("c: no headers of OpenSSL (libssl-dev)")
  return 1
}

c() {
  have cc c++ make || return 0
  have_openssl || return 0
  c_with_make
  c_warns_of_ignored_results
  c_headers_work_in_older_standards
  c_compiles_with_musl
  have python3 || return 0

  c_under_sanitizer address address,undefined
  c_build address address,undefined test_{broker,vectors,certificates,allocations}
  c_run address test_allocations
  mkdir "$scratch/c-vectors"
  python3 c/tests/vectors.py "$scratch/c-vectors"
  (cd "$scratch/c-vectors" && ../address/test_broker && ../address/test_vectors && ../address/test_certificates)
  c_examples
  TSAN_OPTIONS='halt_on_error=1 atexit_sleep_ms=0' c_under_sanitizer thread thread
  c_fuzz
}
