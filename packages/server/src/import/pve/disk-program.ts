/**
 * The part of reader-program.ts that compares a disk with its copy. An open disk accepts these lines:
 * - `digests` responds with the digest of each chunk, as in assistant/copy/chunk-digests.ts.
 * - `patch OFFSET HASHES` has the hashes of the copy's blocks in base64. The response has one frame per block,
 *   which is `S` (same), `Z` (zeros) or `D` with the data, followed by the digest of the chunk.
 * - `changes SNAPSHOT` responds with two bitmaps of chunks, `written` and `freed`, or with `error`.
 */
import { chunkBytes } from '../../storage/copy/blocks/changed-chunks.ts';

/** The usual block size of a zvol. Hashes of this many bytes add 0.1% to the transfer of a chunk. */
export const patchBlockBytes = 16 * 1024;
export const blockHashBytes = 16;

export const comparisonProgram = String.raw`
sub chunk_bytes () { ${chunkBytes} }
sub is_zero { state %zeros; $_[0] eq ($zeros{ length $_[0] } //= "\0" x length $_[0]) }

# Proxmox VE depends on Net::SSLeay, which is several times as fast with the SHA instructions of the CPU.
sub sha256 {
  state $hash = eval { require Net::SSLeay; Net::SSLeay->can('SHA256') } // do { require Digest::SHA; \&Digest::SHA::sha256 };
  return $hash->($_[0]);
}

sub chunk_digest { is_zero($_[0]) ? "\0" x 32 : sha256($_[0]) }

sub read_chunk {
  my ($image, $offset, $data) = @_;
  my $length = min(chunk_bytes, $image->{size} - $offset);
  $image->{request}->($offset, $length);
  $image->{receive}->($data, $length);
}

sub send_digests {
  my ($image) = @_;
  my ($offset, $data) = (0, '');
  my $hash_until = sub {
    for (; $offset < $_[0]; $offset += chunk_bytes) {
      read_chunk($image, $offset, \$data);
      write_all($out, chunk_digest($data));
    }
  };
  each_hole($image, 0, $image->{size}, sub {
    my ($start, $end) = @_;
    $hash_until->($start);
    for (; $offset < $end && min($offset + chunk_bytes, $image->{size}) <= $end; $offset += chunk_bytes) {
      write_all($out, "\0" x 32);
    }
  });
  $hash_until->($image->{size});
}

sub send_patch {
  my ($image, $offset, $hashes) = @_;
  state $data = '';
  read_chunk($image, $offset, \$data);
  my @hashes = unpack('(a${blockHashBytes})*', decode_base64($hashes));
  my $frames = '';
  for my $index (0 .. $#hashes) {
    my $block = substr($data, $index * ${patchBlockBytes}, ${patchBlockBytes});
    $frames .= is_zero($block) ? 'Z' : substr(sha256($block), 0, ${blockHashBytes}) eq $hashes[$index] ? 'S' : "D$block";
  }
  write_all($out, $frames . chunk_digest($data));
}

# Only a snapshot can be sent while the zvol is open. Proxmox VE does not know this one, so release() removes it.
sub final_snapshot { "$_[0]{dataset}\@$_[1]-final" }

sub remove_final_snapshot {
  my $name = final_snapshot(@_);
  my $list = output_of(qw(zfs list -H -t snapshot -d 1 -o name), $_[0]{dataset});
  output_of(qw(zfs destroy), $name) if grep { $_ eq $name } split(/\n/, $list);
}

# Object 1 is the data of a zvol. Any record for it that is not understood makes the list unusable.
sub zfs_changes {
  my ($volume, $snapshot, $size, $mark) = @_;
  remove_final_snapshot($volume, $snapshot);
  output_of(qw(zfs snapshot), final_snapshot($volume, $snapshot));
  my @send = ("$volume->{dataset}\@$snapshot", final_snapshot($volume, $snapshot));
  open(my $dump, '-|', qw(bash -o pipefail -c), 'zfs send -i "$1" "$2" | zstream dump -v', 'bash', @send) or die "bash: $!\n";
  my ($writes, $total, $has_end) = (0, -1, 0);
  while (my $line = <$dump>) {
    $has_end = 1 if $line =~ /^END /;
    $total = $1 if $line =~ /^\s*Total DRR_WRITE records = (\d+)/;
    $writes++ if $line =~ /^WRITE object = /;
    my ($type) = $line =~ /^([A-Z_]+) object = 1 / or next;
    next if $type eq 'OBJECT';
    my ($offset, $length) = $line =~ / offset = (\d+) (?:logical_size|length) = (-1|\d+)\s/;
    defined $offset && $type =~ /^(?:WRITE|FREE)$/ or die "unexpected record of zstream: $line";
    $mark->($type eq 'FREE', $offset, $length < 0 ? $size : $length);
  }
  close($dump) && $has_end && $writes == $total or die "the output of zfs send is incomplete\n";
}

sub rbd_changes {
  my ($volume, $snapshot, $size, $mark) = @_;
  require PVE::CephConfig;
  my $storage = PVE::Storage::storage_config($storages, $volume->{storage});
  my $login = PVE::CephConfig::ceph_connect_option($storage, $volume->{storage});
  my %flags = (ceph_conf => '-c', mon_host => '-m', auth_supported => '--auth_supported', userid => '--id', keyring => '--keyring');
  my @login = map { $login->{$_} ? ($flags{$_}, $login->{$_}) : () } sort keys %flags;
  my $image = join('/', $storage->{pool} || 'rbd', $storage->{namespace} || (), $volume->{name});
  open(my $diff, '-|', qw(rbd diff --format json --from-snap), $snapshot, @login, $image) or die "rbd: $!\n";
  # The list can have millions of entries, so it is read one at a time.
  local $/ = '}';
  while (my $entry = <$diff>) {
    next if $entry =~ /^\[?\]\s*$/;
    my ($offset, $length, $exists) = $entry =~ /^[[,]\{"offset":(\d+),"length":(\d+),"exists":"?(true|false)"?\}$/
      or die "unexpected output of rbd diff\n";
    $mark->($exists eq 'false', $offset, $length);
  }
  close($diff) or die "rbd diff failed\n";
}

sub send_changes {
  my ($image, $volume, $snapshot) = @_;
  my @bitmaps = ('', '');
  my $mark = sub {
    my ($is_freed, $offset, $length) = @_;
    my $end = min($offset + $length, $image->{size});
    for (my $chunk = int($offset / chunk_bytes); $chunk * chunk_bytes < $end; $chunk++) {
      vec($bitmaps[$is_freed ? 1 : 0], $chunk, 1) = 1;
    }
  };
  my $list = { zfspool => \&zfs_changes, rbd => \&rbd_changes }->{ $volume->{type} } // sub { die "no snapshot\n" };
  return respond({ error => "$@" }) if !eval { $list->($volume, $snapshot, $image->{size}, $mark); 1 };
  respond({ written => encode_base64($bitmaps[0], ''), freed => encode_base64($bitmaps[1], '') });
}
`;
