# Once /run/enough exists, maps a file of the image and the given one, and prints the checksum of each. It then waits
# while the given file begins with a "y".
use strict;
use warnings;

use constant { MMAP => 9, PROT_READ => 1, MAP_SHARED => 1, MAP_PRIVATE => 2 };

sub mapped {
  my ($path, $size, $flags) = @_;
  open(my $file, '<', $path) or die "$path: $!";
  my $address = syscall(MMAP, 0, $size, PROT_READ, $flags, fileno($file), 0);
  die "mmap: $!" if $address == -1;
  return $address;
}

sub byte_at { return ord unpack('P1', pack('Q', shift)) }

sub sum_of_pages {
  my ($address, $size) = @_;
  my $sum = 0;
  $sum += byte_at($address + 4096 * $_) for 0 .. $size / 4096 - 1;
  return $sum;
}

$| = 1;
select(undef, undef, undef, 0.2) until -e '/run/enough';
my $program = '/usr/lib/farm/runtime/bin/node';
my ($code, $data) = (mapped($program, 16 << 20, MAP_PRIVATE), mapped($ARGV[0], 1 << 20, MAP_SHARED));
print sum_of_pages($code, 16 << 20), ' ', sum_of_pages($data, 1 << 20), "\n";
select(undef, undef, undef, 0.2) while byte_at($data) == ord 'y';
