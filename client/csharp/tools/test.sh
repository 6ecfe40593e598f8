# shellcheck shell=bash disable=SC2154 # client/test sources this file, and sets the variables.

csharp() {
  have faketime || true # The tests of fake clocks need it.
  if have_dotnet && have python3; then
    csharp_tests
  fi
}

# Without an SDK, tools/dotnet.sh installs one with micromamba.
have_dotnet() { type -P micromamba >/dev/null || have dotnet; }

csharp_tests() (
  # shellcheck source=dotnet.sh
  . csharp/tools/dotnet.sh
  sources=("${library_sources[@]}" "$csharp"/Example.cs "$csharp"/tests/*.cs)
  tests=$(cached "tests-$(key_of "${sources[@]}")" \
    link_program -main:Ticketing.Tests.Runner -debug:embedded "${sources[@]}")
  (cd csharp && dotnet "$tests/program.dll")

  # The README's blocks form one file: its first program, the calls of the other examples, and their classes.
  blocks=$(readme csharp csharp)
  {
    echo '#nullable enable'
    grep '^using [A-Z].*;$' <<<"$blocks" | sort -u
    grep -v '^using [A-Z].*;$' <<<"$blocks" | awk '/^static class/ && !called++ { print "await Readme.RunAll();" } 1'
  } >"$scratch/Readme.cs"
  program=$(compile Readme "$scratch/Readme.cs" "$csharp"/{src/Usings.cs,tests/readme/Readme.cs})
  shop=$(compile Example "$csharp/Example.cs")
  dotnet "$program" | grep '^holding'
  example dotnet "$shop"
)
