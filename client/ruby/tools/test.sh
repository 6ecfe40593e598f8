# shellcheck shell=bash disable=SC2154 # client/test sources this file, and sets the variables.

# ruby_tests INTERPRETER runs the test files side by side, because they mostly wait.
ruby_tests() {
  # shellcheck disable=SC2016 # The inner shell expands the variables.
  local one='out=$(timeout 600 "$0" -w -Ilib "$1" 2>&1) || { echo "$1: $out"; exit 1; }
    echo "$1: $(tail -n 1 <<<"$out")"'
  (cd ruby && printf '%s\n' tests/*_test.rb | xargs -P 4 -n 1 bash -c "$one" "$1")
}

ruby() {
  have ruby gem || return 0
  local library
  ruby_tests ruby
  for library in puma async rbs active_record sqlite3; do
    command ruby -e 'exit Gem.find_files(ARGV[0]).any?' "$library.rb" || missing+=("ruby: no gem $library")
  done
  (cd ruby && gem build --silent --output "$scratch/locks.gem" ticketing_locks.gemspec)
  readme ruby ruby | command ruby -w -Iruby/lib | grep '^holding'
  example ruby -w -Iruby/lib ruby/example.rb
  [ -n "${LONG:-}" ] || return 0

  # The TLS exporter needs Ruby 3.2 or newer.
  have "${NEWEST_RUBY:-ruby-3.2-or-later-in-NEWEST_RUBY}" || return 0
  ruby_tests "$NEWEST_RUBY"
}
