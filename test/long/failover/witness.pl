# Runs on a node of the failover test, and prints a line for each thing that the server has acknowledged.
# Any failed call ends it with a line that begins with "broken".
use strict;
use warnings;
use Fcntl qw(:DEFAULT :flock);
use IO::Handle;

my ($task, $path, $count) = @ARGV;
local $| = 1;
local $SIG{__DIE__} = sub { print "broken $task $path: @_"; exit 1 };

sub record { return sprintf("%07d\n", $_[0]) x 512 }
sub pause { return select undef, undef, undef, $_[0] }

sub opened {
    my ($name, $flags) = @_;
    sysopen my $file, $name, $flags or die "open $name: $!\n";
    return $file;
}

sub store {
    my ($file, $text) = @_;
    (syswrite($file, $text) // -1) == length $text or die "write: $!\n";
    $file->sync or die "fsync: $!\n";
    print "synced $path $task\n";
}

sub content {
    my $file = opened($_[0], O_RDONLY);
    local $/ = undef;
    return <$file> // '';
}

my %tasks = (
    # Keeps one file open for good, and makes calls that fail if they are executed twice.
    write => sub {
        mkdir $path or die "mkdir: $!\n";
        my $log = opened("$path/log", O_WRONLY | O_CREAT | O_EXCL);
        for (my $number = 0; ; $number++) {
            store($log, record($number));
            mkdir "$path/work" or die "mkdir: $!\n";
            my $file = opened("$path/work/new", O_WRONLY | O_CREAT | O_EXCL);
            store($file, "$number\n");
            close $file or die "close: $!\n";
            rename "$path/work/new", "$path/$number" or die "rename: $!\n";
            rmdir "$path/work" or die "rmdir: $!\n";
            print "wrote $path $number\n";
            pause(2);
        }
    },
    verify => sub {
        syswrite opened('/proc/sys/vm/drop_caches', O_WRONLY), "3\n" or die "drop_caches: $!\n";
        my $log = content("$path/log");
        for my $number (0 .. $count - 1) {
            substr($log, 4096 * $number, 4096) eq record($number) or die "record $number is lost\n";
            # Older files were read after earlier cuts.
            next if $number < $count - 100;
            content("$path/$number") eq "$number\n" or die "file $number is lost\n";
        }
        opendir my $directory, $path or die "opendir: $!\n";
        my %names = map { $_ => 1 } readdir $directory;
        $names{$_} or die "file $_ is missing\n" for 0 .. $count - 1;
    },
    hold => sub {
        my $file = opened($path, O_RDWR | O_CREAT);
        flock $file, LOCK_EX or die "flock: $!\n";
        print "holds $path\n";
        for (;;) { store($file, '.'); pause(5) }
    },
    # Tries for the lock that the other node holds.
    steal => sub {
        my $file = opened($path, O_RDWR);
        for (;;) {
            die "the lock is held twice\n" if flock $file, LOCK_EX | LOCK_NB;
            $!{EWOULDBLOCK} or die "flock: $!\n";
            print "refused $path\n";
            pause(2);
        }
    },
    # Both nodes increase one counter under a lock.
    count => sub {
        my $file = opened($path, O_RDWR | O_CREAT);
        for (;;) {
            flock $file, LOCK_EX or die "flock: $!\n";
            sysseek $file, 0, 0;
            defined sysread $file, my $last, 20 or die "read: $!\n";
            my $next = ($last || 0) + 1;
            sysseek $file, 0, 0;
            store($file, $next);
            print "counted $next\n";
            pause(1);
            flock $file, LOCK_UN or die "unlock: $!\n";
            pause(0.5);
        }
    },
);
$tasks{$task}->();
