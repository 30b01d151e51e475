#!/usr/bin/perl
# Limits the SSH key of a homelab autopilot to the commands at the end of this file. Written by: homelab autopilot deploy
# It parses each request without a shell, and executes exactly the words that it has checked.
#
# Arguments: none. sshd puts the request into SSH_ORIGINAL_COMMAND.
# Output: that of the command, or a refusal
# Runs: on a node, as the SSH user, which is usually root

use strict;
use warnings;
use JSON::PP;

my $policy = JSON::PP->new->decode(do { local $/; <DATA> });
my $request = $ENV{SSH_ORIGINAL_COMMAND} // '';
%ENV = (PATH => "$ENV{PATH}:/usr/sbin:/sbin", HOME => $ENV{HOME} // '/', LC_ALL => 'C');

sub refuse {
    print STDERR "$policy->{refusal}\n";
    exit $policy->{refusalExitCode};
}

sub matches {
    my ($word, $pattern) = @_;
    return defined $word && $word =~ /\A(?:$pattern)\z/a;
}

sub split_words {
    my ($line) = @_;
    my @words;
    while (1) {
        my $word;
        while ($line =~ m{\G(?:([\w@%+=:,./-]+)|'([^']*)'|\\(['\\]))}gca) {
            $word .= $1 // $2 // $3;
        }
        push @words, $word // refuse();
        return @words if pos($line) == length $line;
        $line =~ /\G /gc or refuse();
    }
}

# A guest that does not exist passes, so that the command reports that itself.
sub guest_has {
    my ($sudo, $word, $lines) = @_;
    my ($vmid) = $word =~ /(\d+)/a;
    my @files = map { "$policy->{configs}/$_/$vmid.conf" } qw(lxc qemu-server);
    my $print = 'for file do [ ! -e "$file" ] || exec cat "$file"; done; exit 3';
    open my $config, '-|', @$sudo, 'sh', '-c', $print, 'sh', @files or return 0;
    my $text = do { local $/; <$config> } // '';
    close $config or return $? >> 8 == 3;
    $text =~ s/^\[.*//ms;    # snapshots and pending changes
    return !grep { $text !~ /^(?:$_)$/ma } @$lines;
}

# Returns the options that would override the matching settings of a backup.
sub saved_options {
    my ($sudo, $volume, $keys) = @_;
    open my $config, '-|', @$sudo, 'pvesm', 'extractconfig', $volume or refuse();
    my $text = do { local $/; <$config> } // '';
    close $config or refuse();
    $text =~ s/^\[.*//ms;
    return map { "--$_" } $text =~ /^($keys)/mga;
}

sub allows {
    my ($rule, $sudo, @words) = @_;
    my @rest = @words;
    for my $expected (@{$rule->{words}}) {
        my $word = shift @rest // return 0;
        return 0 unless ref $expected ? matches($word, $expected->{pattern}) : $word eq $expected;
    }
    my $options = $rule->{rest} // [];
    my %given;
    while (ref $options and my ($option, $value) = splice @rest, 0, 2) {
        return 0 unless grep { matches($option, $_->[0]) && matches($value, $_->[1]) } @$options;
        $given{$option} = 1;
    }
    return 0 if grep { !$given{$_} } @{$rule->{required} // []};
    if (my $saved = $rule->{overrides}) {
        return 0 if grep { !$given{$_} } saved_options($sudo, $words[$saved->{word}], $saved->{keys});
    }
    my $guest = $rule->{guest} or return 1;
    return guest_has($sudo, $words[$guest->{word}], $guest->{lines});
}

# The autopilot marks the start of the output, and may wrap a command in a time limit and in sudo.
my $is_marked = $request =~ s/\Aecho \Q$policy->{mark}\E; //;
my @words = split_words($request);
my $is_limited = @words > 4 && join("\0", @words[0 .. 2]) eq "sh\0-c\0$policy->{timeLimit}" && matches($words[3], '\d+');
my @limit = $is_limited ? splice @words, 0, 4 : ();
my @sudo = $words[0] eq 'sudo' ? shift @words : ();
grep { allows($_, \@sudo, @words) } @{$policy->{rules}} or refuse();

syswrite STDOUT, "$policy->{mark}\n" if $is_marked;
my @command = (@limit, @sudo, @words);
exec { $command[0] } @command or exit 127;

__DATA__
