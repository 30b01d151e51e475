import type {NodeOperation} from '../../../../domain/shell/node-commands.js'
import {MARK} from '../../../core/programs/banner.js'
import {GATE_REFUSAL, LIMITED} from '../../../core/programs/program.js'

/**
 * A command pattern that the autopilot's SSH key may run on a node. Each regular expression must match an entire
 * argument or line.
 */
export interface GateRule extends Pick<NodeOperation, 'overrides' | 'required'> {
  /** Why the rule exists, for administrators who read the policy file on a node. */
  readonly purpose: string
  readonly words: readonly ({readonly pattern: string} | string)[]
  /**
   * The extra arguments that may follow the fixed part of an allowed SSH command. Either `any`, or a list of options,
   * each with a pattern for its value. By default, none are allowed.
   */
  readonly rest?: 'any' | readonly (readonly [option: string, value: string])[]
  /**
   * Restricts the SSH command to certain guests. `word` is the index of the argument that holds the VMID. `lines` are
   * patterns that the guest's config must match, such as `unprivileged: 1`.
   */
  readonly guest?: {readonly word: number; readonly lines: readonly string[]}
}

/**
 * The Perl script that restricts the autopilot's SSH key to the allowed commands. Perl is used because every Proxmox VE
 * node has it. The script parses each request without a shell, and executes exactly the arguments that it has checked.
 * It accepts only the quoting that `shellWord` produces.
 */
const PROGRAM = String.raw`#!/usr/bin/perl
# Limits the SSH key of a homelab autopilot to the commands at the end of this file. Written by: homelab autopilot deploy
use strict;
use warnings;
use JSON::PP;

my $policy = JSON::PP->new->decode(do { local $/; <DATA> });
my $request = $ENV{SSH_ORIGINAL_COMMAND} // '';
%ENV = (PATH => "$ENV{PATH}:/usr/sbin:/sbin", HOME => $ENV{HOME} // '/', LC_ALL => 'C');

sub refuse {
    print STDERR "$policy->{refusal}\n";
    exit ${GATE_REFUSAL.exitCode};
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
        while ($line =~ m{\G(?:([\w@%+=:,./-]+)|'([^']*)'|\\(['\\]))}gca) { $word .= $1 // $2 // $3 }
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
`

const REFUSAL =
  'the SSH key of the autopilot is not allowed to run this command. If the config file or the guest has changed, run: homelab autopilot deploy. ' +
  'To restore as root or from a backup copy, set deploy.restore_as_root or add --local'

/**
 * Returns the Perl script that limits the autopilot's SSH key to the commands that `rules` allow.
 * @param configs the folder that holds the guest configs
 */
export function gateProgram(rules: readonly GateRule[], configs = '/etc/pve'): string {
  const policy = {refusal: GATE_REFUSAL.prefix + REFUSAL, mark: MARK, timeLimit: LIMITED, configs, rules}
  return `${PROGRAM}${JSON.stringify(policy, undefined, 2)}\n`
}
