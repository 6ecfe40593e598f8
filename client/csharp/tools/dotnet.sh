# shellcheck shell=bash
# Sourced by every script that needs .NET. It puts `dotnet` on the PATH, and keeps what it builds in a cache, so that a
# second start needs no compiler or network. If no SDK is installed, it installs one from conda-forge into the cache.
csharp=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)
csharp_cache=${XDG_CACHE_HOME:-$HOME/.cache}/ticketing/csharp
mkdir -p "$csharp_cache"

export DOTNET_CLI_TELEMETRY_OPTOUT=1 DOTNET_CLI_WORKLOAD_UPDATE_NOTIFY_DISABLE=1 DOTNET_NOLOGO=1
export DOTNET_GENERATE_ASPNET_CERTIFICATE=false DOTNET_EnableDiagnostics=0 NuGetAudit=false
# No build server stays behind.
export DOTNET_CLI_USE_MSBUILD_SERVER=0 MSBUILDDISABLENODEREUSE=1 UseSharedCompilation=false

install_dotnet() { # VERSION FOLDER
  [ ! -e "$2/installed" ] || return 0
  if ! type -P micromamba >/dev/null; then
    echo "install the SDK of .NET 8 or newer, or micromamba, which can install it" >&2
    return 1
  fi
  rm -rf "$2"
  micromamba create --quiet --yes --prefix "$2" --override-channels --channel conda-forge "dotnet-sdk=$1" >&2 &&
    touch "$2/installed"
}

newest() { printf '%s\n' "$@" | sort -V | tail -n 1; }

# find_sdk fails unless the `dotnet` on the PATH can build for .NET 8 or newer without a download. A script that needs
# exactly one version sets dotnet_major.
find_sdk() {
  type -P dotnet >/dev/null || return
  dotnet_root=$(dirname "$(realpath "$(type -P dotnet)")")
  dotnet_references=$(newest "$dotnet_root"/packs/Microsoft.NETCore.App.Ref/*/ref/net"${dotnet_major:-}"*)
  dotnet_framework=${dotnet_references##*/} # such as net8.0
  [[ -d $dotnet_references && $dotnet_framework =~ ^net([89]|[1-9][0-9])\. ]]
}

if ! find_sdk; then
  dotnet_pinned=8.0.408
  dotnet_prefix=$csharp_cache/sdk-$dotnet_pinned
  (flock 9 && install_dotnet $dotnet_pinned "$dotnet_prefix") 9>"$csharp_cache/lock" </dev/null || exit
  export DOTNET_ROOT=$dotnet_prefix/lib/dotnet
  export DOTNET_SYSTEM_GLOBALIZATION_INVARIANT=1 # The machine may have no ICU.
  PATH=$DOTNET_ROOT:$PATH
  find_sdk
fi

# csc runs the compiler of the SDK. That takes a fraction of the time of `dotnet build`.
csc() {
  local references=("$dotnet_references"/*.dll)
  DOTNET_TieredPGO=0 dotnet "$(newest "$dotnet_root"/sdk/*/Roslyn/bincore/csc.dll)" -nologo -optimize -langversion:12 \
    -warnaserror "${references[@]/#/-reference:}" "$@" >&2 </dev/null
}

# cached KEY COMMAND... prints the folder that the command has filled. The command runs once for each key.
cached() (
  folder=$csharp_cache/$1
  if [ ! -d "$folder" ]; then
    exec 9>"$folder.lock"
    flock 9
    if [ ! -d "$folder" ]; then
      fresh=$(mktemp -d "$csharp_cache/fresh.XXXXXX")
      trap 'rm -rf "$fresh"' EXIT
      cd "$fresh" && "${@:2}" && mv "$fresh" "$folder" || exit
    fi
  fi
  echo "$folder"
)

key_of() { { echo "$dotnet_references" && cat "$csharp/tools/dotnet.sh" "$@"; } | sha256sum | cut -c 1-16; }

library_sources=("$csharp"/src/*.cs "$csharp"/src/*/*.cs)

# link_program ARGUMENT... compiles program.dll in the current folder.
link_program() {
  printf '{"runtimeOptions": {"framework": {"name": "Microsoft.NETCore.App", "version": "%s.0"}}}\n' \
    "${dotnet_framework#net}" >program.runtimeconfig.json
  csc -out:program.dll "$@"
}

link_with_library() { # SOURCE...
  local library
  library=$(cached "library-$(key_of "${library_sources[@]}")" \
    csc -target:library -out:Ticketing.Locks.dll "${library_sources[@]}") || return
  cp "$library/Ticketing.Locks.dll" . && link_program "$@" -reference:Ticketing.Locks.dll
}

# compile NAME SOURCE... prints the path of a program that uses the client's public API. The paths are absolute.
compile() {
  local folder
  folder=$(cached "$1-$(key_of "${library_sources[@]}" "${@:2}")" link_with_library "${@:2}") || return
  echo "$folder/program.dll"
}
