#!/usr/bin/perl
# The worker of test-installed. It logs what happens to it, and needs 3 s to tidy up.
use strict;
use warnings;

sub note {
    open(my $log, '>>', '/run/worker/log') or die "opening the log: $!";
    print $log "@_\n";
}

my $stopping = 0;
$SIG{TERM} = sub { note('TERM'); $stopping = 1 };

# systemd ignores SIGPIPE for a service, so this write must only fail.
pipe(my $reader, my $writer) or die "making a pipe: $!";
close($reader);
syswrite($writer, 'x');

note('start');
sleep(1) until $stopping;
sleep(1) for 1 .. 3;
note('tidied');
