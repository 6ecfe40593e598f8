# shellcheck shell=bash
# Sourced by the tools. It keeps classes and libraries in a cache, so that a second start needs no compiler or network.
tools=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
cache=${XDG_CACHE_HOME:-$HOME/.cache}/ticketing/java
mkdir -p "$cache"

# fetch prints the path of a library from Maven Central.
fetch() { # GROUP:ARTIFACT:VERSION
  local name=${1#*:}
  local jar=$cache/${name/:/-}.jar
  if [ ! -s "$jar" ]; then
    mvn -B -q org.apache.maven.plugins:maven-dependency-plugin:3.8.1:copy \
      -Dartifact="$1" -DoutputDirectory="$cache" >&2 </dev/null || return
  fi
  echo "$jar"
}

# compile prints the folder with the classes of the client and of one program.
compile() { # SOURCE [CLASSPATH]
  local sources=("$tools"/../src/main/java/ticketing/*.java "$1") classes fresh
  classes=$cache/classes-$(cat "${sources[@]}" | cksum | tr ' ' -)
  if [ ! -d "$classes" ]; then
    fresh=$(mktemp -d "$cache/fresh.XXXXXX")
    javac -J-XX:TieredStopAtLevel=1 -Xlint:all --release 17 -encoding UTF-8 -cp "${2:-$fresh}" -d "$fresh" \
      "${sources[@]}" >&2 || return
    [ -d "$classes" ] || mv "$fresh" "$classes"
    rm -rf "$fresh"
  fi
  echo "$classes"
}
