# Runs a command as a user with groups: perl groups.pl UID GID GROUPS COUNT VARIABLE... COMMAND...
# COUNT is the number of variables. The container has none of Perl's modules.
my ($uid, $gid, $groups, $count) = splice @ARGV, 0, 4;
for my $variable (splice @ARGV, 0, $count) {
    my ($name, $value) = split /=/, $variable, 2;
    $ENV{$name} = $value;
}
# The user needs to own the console in order to open /dev/stdout.
chown $uid, -1, \*STDOUT;
# The first number is the effective group, and the others are the supplementary groups.
$) = "$gid $gid $groups";
$( = $gid;
($<, $>) = ($uid, $uid);
die "cannot change to the user $uid:$gid: $!\n" if $< != $uid || $> != $uid || $( != $gid || $) != $gid;
exec { $ARGV[0] } @ARGV;
die "cannot run $ARGV[0]: $!\n";
