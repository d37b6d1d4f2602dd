# What the Perl programs of this directory share: requests to the server, and the files
# of /run/farm-logins. It needs only perl-base.
use strict;
use warnings;
use Fcntl qw(:flock);
use Socket;

my $timeout_seconds = 30;

# Returns the one of five texts that is in the image's language: English, German, French, Spanish or Italian.
sub translated {
    my @texts = @_;
    open my $chosen, '-|', '/usr/lib/farm/choose-text', @texts or die "Cannot run choose-text: $!\n";
    return scalar(<$chosen>) =~ s/\n$//r;
}

sub logins_directory { return '/run/farm-logins' }

# A user's login: a line for each process that has authenticated the user, with its pid and start time.
sub login_path { return logins_directory() . "/$_[0].login" }

# The server's ticket for a new password, and a hash of the old one.
sub ticket_path { return logins_directory() . "/$_[0].ticket" }

sub open_private {
    my ($mode, $path) = @_;
    umask 077;
    mkdir logins_directory() or $!{EEXIST} or die 'Cannot create ' . logins_directory() . ": $!\n";
    open my $file, $mode, $path or die "Cannot open $path: $!\n";
    return $file;
}

# Returns the user's login file, locked, so that a login and a logout reach the server one after the other.
sub lock_login {
    my ($uid) = @_;
    while (1) {
        my $file = open_private('+>>', login_path($uid));
        flock $file, LOCK_EX or die "Cannot lock the login of uid $uid: $!\n";
        return $file if (stat $file)[3] > 0;    # otherwise a logout has just removed it
    }
}

# Returns nothing if the file cannot be read, as happens when a process ends.
sub text_of {
    my ($path) = @_;
    open my $file, '<', $path or return;
    local $/;
    return scalar <$file>;
}

# Returns the pid and start time (proc_pid_stat(5)), or nothing if there is no such process.
sub process_identity {
    my ($pid) = @_;
    my ($fields) = (text_of("/proc/$pid/stat") // '') =~ /.*\) ([^Z].*)/s or return;
    return "$pid " . (split ' ', $fields)[19];
}

# The password that pam_exec's expose_authtok passes.
sub exposed_password {
    local $/;
    return (<STDIN> // '') =~ s/\0.*//sr;
}

# Returns a sha512crypt hash with a new salt: crypt(5).
sub hash_of {
    my ($password) = @_;
    my @digits = ('.', '/', 0 .. 9, 'A' .. 'Z', 'a' .. 'z');
    open my $random, '<', '/dev/urandom' or die "Cannot open /dev/urandom: $!\n";
    sysread($random, my $bytes, 16) == 16 or die "Cannot read /dev/urandom: $!\n";
    return crypt $password, '$6$' . join '', map { $digits[$_ % 64] } unpack 'C*', $bytes;
}

# Returns true unless PAM's user is one of the farm's own.
sub is_from_directory { return !grep { $_ eq $ENV{PAM_USER} } split /\n/, text_of('/etc/farm/users') // '' }

# Sends PAM's user and a password, and returns a ticket. The step is `login` or `check`. The server counts guesses for
# each origin separately, so that guesses over SSH or in another user's session do not close a PC's login screen.
sub send_password {
    my ($step, $password) = @_;
    my $service = $ENV{PAM_SERVICE};
    my $origin =
        $service eq 'sshd' ? 'ssh'
      : $service =~ /^(?:login|lightdm|gdm-password|sddm|xdm|greetd)$/ ? 'console'
      : 'session';
    return post((is_from_directory() ? '/directory' : '/password') . "/$step", $ENV{PAM_USER}, $origin, $password);
}

# Sends the lines and returns the answer. Dies with a message for the user; an empty line stands for a wrong password.
sub post { return post_within($timeout_seconds, @_) }

sub post_within {
    my ($seconds, $path, @lines) = @_;
    my $body = join "\n", @lines;
    my ($host, $port) = (text_of('/run/farm/boot.env') // '') =~ /^FARM_SERVER=([\d.]+)(?::(\d+))?$/m
      or die "/run/farm/boot.env does not name the server.\n";
    local $SIG{ALRM} = sub { die "The server $host does not answer.\n" };
    local $SIG{PIPE} = 'IGNORE';
    alarm $seconds;
    my $response = eval {
        my $socket = connect_to($host, $port // 80);
        syswrite $socket, "POST $path HTTP/1.0\r\nHost: $host\r\nContent-Length: " . length($body) . "\r\n\r\n$body"
          or die "The server $host has closed the connection: $!.\n";
        local $/;
        <$socket> // '';
    };
    alarm 0;
    die $@ if !defined $response;
    my ($status, $answer) = $response =~ m{^HTTP/1\.\d (\d+) .*?\r\n\r\n(.*)}s
      or die "The server $host has closed the connection.\n";
    return $answer =~ s/\n$//r if $status == 200;
    die translated(
        ucfirst($answer =~ s/\n$//r),
        'Zu viele Versuche. Bitte kurz warten oder einen anderen PC benutzen.',
        'Trop de tentatives. Merci de patienter, ou de changer de PC.',
        'Demasiados intentos. Hay que esperar un poco, o usar otro PC.',
        'Troppi tentativi. Attendere un poco, o usare un altro PC.'
      ) . "\n"
      if $status == 429;
    die $status == 401 ? "\n" : ucfirst $answer;
}

# Root uses a privileged port, by which the server knows it.
sub connect_to {
    my ($host, $port) = @_;
    my $offset = int rand 200;
    for my $source ($> == 0 ? map { 700 + ($offset + $_) % 200 } 0 .. 199 : 0) {
        socket my $socket, PF_INET, SOCK_STREAM, 0 or die "Cannot create a socket: $!.\n";
        return $socket
          if bind($socket, pack_sockaddr_in($source, INADDR_ANY))
          && connect($socket, pack_sockaddr_in($port, inet_aton($host)));
        last if !$!{EADDRINUSE} && !$!{EADDRNOTAVAIL};
    }
    die "The server $host cannot be reached: $!.\n";
}

1;
