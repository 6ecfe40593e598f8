#!/usr/bin/env bash
# Prints what a program can reach in the C client, which is in the working directory.
set -euo pipefail

# gcc writes each prototype in one line, without the names of its parameters.
gcc -fsyntax-only -aux-info prototypes -x c ticketing.h
sed -n 's,^/\* .*ticketing[^ ]* \*/ extern ,,p' prototypes

gcc -E -dM -x c ticketing.h | sed -n '/^#define TICKETING_[A-Z_]* ./p'

# Compiled programs depend on the place of each field, and on the size of each struct that they allocate. A new field
# takes the place of reserved ones. Only the library allocates a ticketing_run, so that struct may grow.
print_layouts() {
  gcc -E -P -x c ticketing.h | perl -0ne '
    while (/typedef struct \{([^}]*)\} (ticketing_\w+);/g) {
      my ($fields, $type) = ($1, $2);
      print qq{printf("$type has %zu bytes\\n", sizeof($type));\n} unless $type eq "ticketing_run";
      for (split /;/, $fields) {
        my ($name) = /\(\*(\w+)\)/ ? $1 : /(\w+)(?:\[\d+\])?$/;
        next if !$name || $name eq "reserved";
        print qq{printf("$type.$name is at %zu\\n", offsetof($type, $name));\n};
      }
    }'
}

# The names that the preprocessor leaves are members of enums. Compiled programs depend on their values.
{
  printf '#include <stddef.h>\n#include <stdio.h>\n#include "ticketing.h"\nint main(void) {\n'
  gcc -E -P -x c ticketing.h | grep -o '\bTICKETING_\w*' | sed 's/.*/printf("& = %d\\n", &);/'
  print_layouts
  echo '}'
} | gcc -I. -x c -o enums -
./enums

make -s -B CFLAGS=-O0 libticketing.a >&2
nm -g --defined-only libticketing.a | awk '$3 ~ /^ticketing_/ {print "libticketing.a defines", $3}'
