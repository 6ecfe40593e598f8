# shellcheck shell=bash disable=SC2154 # client/test sources this file, and sets the variables.

csharp() {
  have faketime || true # The tests of fake clocks need it.
  if have mcs mono; then
    csharp_on_mono
  fi
  if have_dotnet && have python3; then
    csharp_on_dotnet
  fi
}

# Without an SDK, tools/dotnet.sh installs one with micromamba.
have_dotnet() { type -P micromamba >/dev/null || have dotnet; }

# Locks.cs alone is a client on the pipe.
csharp_on_mono() {
  mcs -warn:4 -warnaserror -main:Test -out:"$scratch/test.exe" csharp/*.cs
  (cd csharp && mono "$scratch/test.exe")
  mcs -warn:4 -warnaserror -out:"$scratch/example.exe" csharp/Locks.cs csharp/Example.cs
  TICKETING_TRANSPORT=native example mono "$scratch/example.exe"
}

csharp_on_dotnet() (
  # shellcheck source=dotnet.sh
  . csharp/tools/dotnet.sh
  sources=("${library_sources[@]}" "$csharp"/{Example,Test*}.cs "$csharp"/tests/*.cs)
  tests=$(cached "tests-$(key_of "${sources[@]}")" \
    link_program -main:Ticketing.Tests.Runner -debug:embedded "${sources[@]}")
  (cd csharp && dotnet "$tests/program.dll" run && dotnet "$tests/program.dll")

  # The README's blocks form one file: its first program, the calls of the other examples, and their classes.
  blocks=$(readme csharp csharp)
  {
    echo '#nullable enable'
    grep '^using [A-Z].*;$' <<<"$blocks" | sort -u
    grep -v '^using [A-Z].*;$' <<<"$blocks" | awk '/^static class/ && !called++ { print "await Readme.RunAll();" } 1'
  } >"$scratch/Readme.cs"
  program=$(compile Readme "$scratch/Readme.cs" "$csharp"/{src/Usings.cs,tests/readme/Readme.cs})
  shop=$(compile Example "$csharp/Example.cs")
  native_by_itself dotnet "$program" | grep '^holding'
  for transport in native pipe; do
    TICKETING_TRANSPORT=$transport example dotnet "$shop"
  done
  [ -z "${LONG:-}" ] || csharp_other_builds "$dotnet_root"
)

# csharp_other_builds builds Locks.cs without the other files: as a copy in a project, and for .NET Standard.
csharp_other_builds() { # DOTNET_ROOT
  csc -target:library -nullable -out:"$scratch/copied.dll" csharp/Locks.cs
  csc -target:library -langversion:7.3 -out:"$scratch/copied.dll" csharp/Locks.cs
  cp -r csharp "$scratch"
  # Only version 2.1 comes with an SDK. Version 2.0 needs a download.
  if [ -d "$1/packs/NETStandard.Library.Ref" ]; then
    dotnet build "$scratch/csharp" --source "$scratch" -warnaserror -p:TargetFrameworks=netstandard2.1
  fi
}
